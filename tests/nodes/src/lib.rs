//! Starts and stops real nodes and other programs, for tests and measurements. It depends on no crate
//! of the server, so that `cargo xtask` stays quick to build.

mod options;
mod ports;
mod process;
mod s3;
mod usage;

pub use options::{Addresses, dev, members, proxy, restore, restore_from_data_dir, server};
pub use ports::free_ports;
pub use process::{Process, write_into};
pub use rustix::process::Signal;
pub use s3::S3Server;
pub use usage::{bytes_in, cpu_ms, cpu_with_children_ms, metric, peak_rss_kib, rss_kib};

use std::io;
use std::path::PathBuf;
use std::process::Command;

/// Returns the program under test: `STEADFAST_BIN`, or the one that cargo built beside this program.
pub fn steadfast() -> io::Result<PathBuf> {
    std::env::var_os("STEADFAST_BIN").map_or_else(|| built("steadfast"), |path| Ok(path.into()))
}

/// Returns a program that cargo built beside this one, or above the folder of this test.
pub fn built(name: &str) -> io::Result<PathBuf> {
    let own = std::env::current_exe()?;
    let mut places = own.ancestors().skip(1).take(2);
    let found = places.find_map(|folder| Some(folder.join(name)).filter(|path| path.exists()));
    let why = || format!("{name} was not built; run `cargo xtask build-tests`");
    found.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, why()))
}

/// Returns a command that ignores the `STEADFAST_` variables of this process.
#[must_use]
pub fn without_settings(program: &str) -> Command {
    let mut command = Command::new(program);
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("STEADFAST_") {
            command.env_remove(name);
        }
    }
    command
}
