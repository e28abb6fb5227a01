//! `cargo xtask soak` and `cargo xtask adversity`: build a program of `jepsen`, run it, and put its
//! figures into a document.

use crate::program::{Arguments, NO_BUILD, OwnFlag, RELEASE, build_with, cargo};
use crate::{document, say, target_dir};
use std::path::PathBuf;

const DIST: OwnFlag = ("--dist", "Use the build for packages, as the document does");
const FLAGS: [OwnFlag; 3] = [NO_BUILD, RELEASE, DIST];

/// A shorter soak shows too little for the document.
const SOAK_WRITTEN_FROM_MINUTES: u64 = 30;

/// Keeps a cluster under load for long, and writes docs/internals/soak.md.
pub(crate) fn soak(arguments: Arguments) -> Result<(), String> {
    let minutes = arguments.value("--minutes").map(str::parse::<u64>);
    let is_short = matches!(minutes, Some(Ok(minutes)) if minutes < SOAK_WRITTEN_FROM_MINUTES);
    run("soak", arguments, !is_short)
}

/// Measures a cluster in which something is broken, and writes docs/internals/adversity.md.
pub(crate) fn adversity(arguments: Arguments) -> Result<(), String> {
    let is_whole = !arguments.has("--states");
    run("adversity", arguments, is_whole)
}

/// Runs the program `name`, which leaves its figures as `NAME.md` in its folder.
fn run(name: &str, mut arguments: Arguments, is_written: bool) -> Result<(), String> {
    let [no_build, release, dist] = FLAGS.map(|flag| arguments.take_flag(flag));
    if !no_build {
        build_with(&[name])?;
    }
    if arguments.explain(&FLAGS, name)? {
        return Ok(());
    }
    let profile = match (dist, release) {
        (true, _) => "dist",
        (false, true) => "release",
        (false, false) => "debug",
    };
    if (dist || release) && !no_build {
        cargo(&format!("build --profile {profile} --locked -p steadfast"))?;
    }
    let binary = target_dir().join(profile).join("steadfast");
    arguments.set_default("--binary", binary.display().to_string());
    arguments.set_default("--out", target_dir().join(name).display().to_string());
    let figures = PathBuf::from(arguments.value("--out").unwrap_or_default());
    let figures = figures.join(format!("{name}.md"));
    let load_before = document::load_average();
    let about = document::setting(arguments.value("--binary").unwrap_or_default().as_ref());
    let mut command = arguments.command("debug", name);
    let status = command
        .status()
        .map_err(|error| format!("{command:?}: {error}"))?;
    let failed = |error: std::io::Error| format!("{}: {error}", figures.display());
    let table = std::fs::read_to_string(&figures).map_err(failed)?;
    // The next run must not read the old figures.
    std::fs::remove_file(&figures).map_err(failed)?;
    let text = format!(
        "{about}\nLoad average {load_before:.1} before and {:.1} \
         after.\n\n{table}",
        document::load_average(),
    );
    say(&text);
    if is_written {
        document::replace(&format!("docs/internals/{name}.md"), name, &text)?;
    }
    match status.success() {
        true => Ok(()),
        false => Err("the run broke a rule, or has no result".into()),
    }
}
