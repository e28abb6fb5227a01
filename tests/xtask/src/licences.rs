//! Checks that an Apache-2.0 project may use the licence of each dependency; `deny.toml` lists them.

use crate::jepsen::SKIPPED;
use crate::program::{run_command, run_in};
use crate::{root, say, sdks};
use serde_json::Value;
use std::process::Command;

/// Returns cargo's description of the workspace and its dependencies.
pub(crate) fn metadata() -> Result<Value, String> {
    let arguments = ["metadata", "--format-version", "1", "--locked"];
    let text = run_in(&root(), "cargo", &arguments)?;
    serde_json::from_str(&text).map_err(|error| format!("cargo metadata: {error}"))
}

/// Checks the licence and the source of each package.
pub(crate) fn check() -> Result<(), String> {
    let Some(program) = sdks::install_program("cargo-deny", "cargo-deny=0.19.0")? else {
        say(&format!(
            "{SKIPPED} licences: cargo-deny comes with micromamba, which is missing"
        ));
        return Ok(());
    };
    let mut command = Command::new(program);
    command.args(["--locked", "--workspace", "check", "licenses", "sources"]);
    command.current_dir(root());
    run_command(command, "deny.toml does not allow a dependency")
}
