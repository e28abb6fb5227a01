//! `cargo xtask torture`: builds and runs the program that cuts the power under the storage code.

use crate::jepsen::SKIPPED;
use crate::program::{Arguments, NO_BUILD, WHERE_POSSIBLE, build_with, run_command};
use crate::say;

/// Builds the program and runs it.
pub(crate) fn run(mut arguments: Arguments) -> Result<(), String> {
    let no_build = arguments.take_flag(NO_BUILD);
    let where_possible = arguments.take_flag(WHERE_POSSIBLE);
    if !no_build {
        build_with(&["torture"])?;
    }
    if arguments.explain(&[NO_BUILD, WHERE_POSSIBLE], "torture")? {
        return Ok(());
    }
    if where_possible && let Some(why) = find_obstacle()? {
        say(&format!("{SKIPPED} power cuts: {why}"));
        return Ok(());
    }
    let otherwise = match arguments.has("--plant") {
        false => "the storage code broke a promise, or the run has no result",
        true => "the planted bug was not found",
    };
    run_command(arguments.command("debug", "torture"), otherwise)
}

/// Returns why this machine cannot cut the power of a disk, if it cannot.
fn find_obstacle() -> Result<Option<String>, String> {
    let mut command = Arguments::default().command("debug", "torture");
    let output = command
        .arg("--list")
        .output()
        .map_err(|error| format!("{command:?}: {error}"))?;
    let text = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    match output.status.success() {
        true => Ok((text != "possible").then_some(text)),
        false => Err(format!(
            "cannot find out whether the power can be cut: {text}"
        )),
    }
}
