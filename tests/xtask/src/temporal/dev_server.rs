//! Starts the development server of Temporal's command line.

use crate::target_dir;
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use steadfast_test_nodes::{Process, free_ports, write_into};

/// A start takes a second or two. The limit is this long for busy machines.
const START_LIMIT: Duration = Duration::from_secs(120);

/// A running server on loopback. It ends when it is dropped.
pub(crate) struct DevServer {
    pub(crate) process: Process,
    /// `HOST:PORT` for clients.
    pub(crate) address: String,
}

impl DevServer {
    /// Starts the server, and waits until it prints its address. The name of its log begins with `name`.
    pub(crate) fn start(program: &Path, name: &str, options: &[String]) -> io::Result<DevServer> {
        let port = free_ports(1)?[0].to_string();
        let mut command = Command::new(program);
        command
            .args(["server", "start-dev", "--headless", "--log-level", "error"])
            .args(["--ip", "127.0.0.1", "--port", &port])
            .args(options)
            // Go's collector then takes less CPU time.
            .envs([("GOGC", "400"), ("GOMEMLIMIT", "2GiB")]);
        let logs = target_dir().join("xtask");
        fs::create_dir_all(&logs)?;
        let log = logs.join(format!("{name}_temporal.txt"));
        let mut process =
            Process::spawn("temporal", write_into(&mut command, File::create(&log)?)?)?;
        let serves = |text: &str| text.contains("Server:").then_some(());
        process.wait_for_file(&log, START_LIMIT, serves)?;
        let address = format!("127.0.0.1:{port}");
        Ok(DevServer { process, address })
    }
}
