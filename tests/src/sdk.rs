//! Official SDKs, installed by `cargo xtask sdks` into the build directory.

use crate::skipped::report_skipped;
use crate::{Error, io};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns the folder with the installed SDKs: `python` (a virtual environment), `typescript`, and
/// `go` (built programs).
///
/// # Errors
/// [`Error::Program`] when the SDKs were not installed.
pub fn folder() -> Result<PathBuf, Error> {
    let test = std::env::current_exe().map_err(io("own path"))?;
    let target = test.ancestors().nth(3).unwrap_or(Path::new("."));
    let folder = target.join("sdk");
    if folder.join("installed").exists() {
        return Ok(folder);
    }
    Err(Error::Program(format!(
        "install them first: cargo xtask sdks ({})",
        folder.display()
    )))
}

/// Returns a command for a Python program of `tests/sdk/python`.
///
/// # Errors
/// [`Error::Program`] when the SDK was not installed.
pub fn python(script: &str) -> Result<Command, Error> {
    let mut command = Command::new(folder()?.join("python/bin/python"));
    command.arg(sources().join("python").join(script));
    Ok(command)
}

/// Returns a command for a Node.js program of `tests/sdk/typescript`.
///
/// # Errors
/// [`Error::Program`] when the SDK was not installed.
pub fn typescript(script: &str) -> Result<Command, Error> {
    let mut command = Command::new("node");
    command.arg(folder()?.join("typescript").join(script));
    Ok(command)
}

/// Returns a command for a program built from `tests/sdk/go`.
///
/// # Errors
/// [`Error::Program`] when the SDK was not installed.
pub fn go(program: &str) -> Result<Command, Error> {
    Ok(Command::new(folder()?.join("go").join(program)))
}

/// Returns a command for a class of `tests/sdk/java`. Returns `None`, and reports the test as skipped,
/// when Java was left out.
///
/// # Errors
/// [`Error::Program`] when the SDKs were not installed.
pub fn java(class: &str) -> Result<Option<Command>, Error> {
    let folder = folder()?.join("java");
    if !folder.join("installed").exists() {
        report_skipped("the Java SDK needs a JDK and Maven, and one of them is missing");
        return Ok(None);
    }
    let class_path = format!(
        "{0}/target/classes:{0}/target/dependency/*",
        folder.display()
    );
    let mut command = Command::new("java");
    command
        // A short program starts faster with these.
        .args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"])
        .args(["-cp", &class_path, class]);
    Ok(Some(command))
}

fn sources() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("sdk")
}
