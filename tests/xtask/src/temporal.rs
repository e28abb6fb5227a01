//! `cargo xtask temporal`: runs the portable programs and the client's schedules on a real Temporal
//! server. This proves that the Rust SDK needs nothing that only Steadfast has.

mod dev_server;

pub(crate) use dev_server::DevServer;

use crate::program::run_build;
use crate::{nextest, say, sdks};
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

/// The namespaces that `tests/tests/portable_histories.rs` uses.
const NAMESPACES: [&str; 4] = ["default", "rust", "python", "typescript"];

/// Builds the server from its Go modules, starts it, and runs the tests on it.
pub(crate) fn run() -> Result<(), String> {
    sdks::install()?;
    let mut tests =
        nextest::command("binary(cluster) & test(/^(portable_histories|schedules)::/)")?;
    say("building a Temporal server; the first time takes minutes ...");
    let program = sdks::temporal_server()?;
    let mut server = Command::new(&program)
        .args(NAMESPACES)
        // The server ends when this pipe is closed.
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .map_err(|error| format!("{}: {error}", program.display()))?;
    let mut address = String::new();
    if let Some(lines) = server.stdout.take() {
        let read = BufReader::new(lines).read_line(&mut address);
        read.map_err(|error| error.to_string())?;
    }
    let address = address.trim();
    say(&format!("a Temporal server serves at {address}"));
    tests.env("XTASK_REAL_SERVER", address);
    let tested = match address.is_empty() {
        true => Err("the Temporal server does not serve".into()),
        false => run_build(tests).map_err(|_| "a test failed".into()),
    };
    drop(server.stdin.take());
    let ended = server.wait().map_err(|error| error.to_string());
    tested.and(ended.map(drop))
}
