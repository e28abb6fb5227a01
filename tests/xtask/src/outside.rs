//! Uses the repository as people elsewhere do: installs the program from git, and builds a package that
//! depends on the SDK by a git URL. Both happen outside of the checkout, so that its settings for cargo
//! have no effect.

use crate::program::{run_command, run_in};
use crate::{root, say};
use std::fs;
use std::path::Path;
use std::process::Command;

/// The document whose first program the package runs.
const DOCUMENT: &str = "sdk/testing/README.md";

/// Sets tokio's flag, as the manual's command does.
const FLAG: &str = r#"build.rustflags=["--cfg","tokio_unstable"]"#;

/// Only a program without the flag contains this text.
const WARNING: &str = "built without tokio's flag";

/// Installs the program, and runs the package.
pub(crate) fn run() -> Result<(), String> {
    let commit = run_in(&root(), "git", &["rev-parse", "HEAD"])?;
    let source = format!("file://{}", root().display());
    let temporary = tempfile::tempdir().map_err(|error| format!("temporary folder: {error}"))?;
    let folder = temporary.path();
    say("installing the program from git, which takes long ...");
    let install = [
        "install",
        "--locked",
        "--profile",
        "dist",
        "steadfast",
        "--root",
        ".",
    ];
    let revision = ["--git", &source, "--rev", commit.trim(), "--config", FLAG];
    cargo(folder, &[&install[..], &revision].concat())?;
    check_program(folder)?;
    say("building a package that depends on the SDK by a git URL ...");
    write_package(folder, &source, commit.trim())?;
    cargo(folder, &["run", "--quiet"])
}

/// Requires the program that an installation from a clone gives.
fn check_program(folder: &Path) -> Result<(), String> {
    let installed = folder.join("bin/steadfast");
    let version = run_in(folder, &installed.to_string_lossy(), &["--version"])?;
    say(version.trim());
    let bytes = fs::read(&installed).map_err(|error| format!("the installed program: {error}"))?;
    let has = |text: &str| {
        bytes
            .windows(text.len())
            .any(|part| part == text.as_bytes())
    };
    if has(WARNING) {
        return Err("the installed program lacks tokio's flag".to_owned());
    }
    if !folder.join("target/dist/deps").exists() {
        return Err("the installed program was not built with the profile `dist`".to_owned());
    }
    Ok(())
}

fn cargo(folder: &Path, args: &[&str]) -> Result<(), String> {
    let mut command = Command::new("cargo");
    command
        .args(args)
        .env("CARGO_TARGET_DIR", folder.join("target"))
        .current_dir(folder);
    run_command(command, &format!("cargo {} fails", args[0]))
}

fn write_package(folder: &Path, source: &str, commit: &str) -> Result<(), String> {
    let dependency = format!("{{ git = \"{source}\", rev = \"{commit}\" }}");
    let manifest = format!(
        "[package]\nname = \"outside\"\nedition = \"2024\"\n\n[dependencies]\n\
         steadfast-sdk = {dependency}\nsteadfast-testing = {dependency}\n\
         tokio = {{ version = \"1\", features = [\"macros\", \"rt\"] }}\n"
    );
    let text = |error| format!("{}: {error}", folder.display());
    let document = fs::read_to_string(root().join(DOCUMENT)).map_err(text)?;
    let program = document.split("```rust\n").nth(1);
    let program = program.and_then(|rest| rest.split("```").next());
    let program = program.ok_or_else(|| format!("{DOCUMENT} has no program"))?;
    fs::create_dir_all(folder.join("src")).map_err(text)?;
    fs::write(folder.join("Cargo.toml"), manifest).map_err(text)?;
    fs::write(folder.join("src/main.rs"), program).map_err(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_has_the_flag_and_the_node_the_warning() {
        assert!(include_str!("../../../docs/start/install.md").contains(FLAG));
        assert!(include_str!("../../../node/src/cli/server.rs").contains(WARNING));
    }
}
