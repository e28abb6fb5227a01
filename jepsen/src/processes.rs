//! Runs real node processes under real faults. Each node has its own network namespace, joined by a
//! switch in this process, and its own disk, which can fill up, break, or lose power.
//!
//! [`sealed`] runs everything in namespaces that end with it, so nothing stays behind. [`machine`] finds
//! out which faults this machine can produce; the verdict names the others. Clients, workers, journal
//! and checkers are shared with the simulator.

pub mod adversity;
mod caller_faults;
mod cluster;
pub(crate) mod disk;
pub mod fault;
mod final_state;
mod front_door;
mod group;
mod host;
pub mod machine;
mod nemesis;
mod network;
mod object_store;
mod record;
mod run;
pub mod sealed;
pub mod soak;
mod switch;
mod timeline;
mod watch;

pub use run::{RunOptions, run};

use std::io;
use std::process::Command;

/// An error of the test machine, not of the nodes, that ends a run.
#[derive(Debug, thiserror::Error)]
pub enum TestMachineError {
    /// A system call failed.
    #[error("{0}: {1}")]
    Io(String, #[source] io::Error),
    /// A command-line tool failed.
    #[error("{0}")]
    Tool(String),
}

fn io(what: impl Into<String>) -> impl FnOnce(io::Error) -> TestMachineError {
    let what = what.into();
    move |error| TestMachineError::Io(what, error)
}

/// Runs a command-line tool and returns its trimmed output.
fn tool(words: &[&str]) -> Result<String, TestMachineError> {
    let (program, arguments) = words.split_first().unwrap_or((&"true", &[]));
    output_of(Command::new(program).args(arguments))
}

/// Runs a command and returns its trimmed output.
fn output_of(command: &mut Command) -> Result<String, TestMachineError> {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    let words: Vec<_> = words.map(|word| word.display().to_string()).collect();
    let output = command.output();
    let output = output.map_err(io(words.join(" ")))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned());
    }
    let why = String::from_utf8_lossy(&output.stderr).replace('\n', " ");
    Err(TestMachineError::Tool(format!(
        "{}: {}",
        words.join(" "),
        why.trim()
    )))
}
