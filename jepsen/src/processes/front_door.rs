//! Runs `steadfast proxy` in front of all hosts.

use super::{TestMachineError, io};
use std::fs::File;
use std::path::Path;
use std::process::Command;
use steadfast_test_nodes::{Addresses, Process, proxy, write_into};

/// A running proxy. Dropping the handle stops the proxy.
#[derive(Debug)]
pub(super) struct FrontDoor {
    pub(super) address: String,
    _process: Process,
}

impl FrontDoor {
    pub(super) fn open(
        binary: &Path,
        logs: &Path,
        nodes: &[&Addresses],
    ) -> Result<FrontDoor, TestMachineError> {
        let log = File::create(logs.join("proxy.log")).map_err(io("a log"))?;
        let mut command = Command::new(binary);
        let address = proxy(&mut command, nodes.iter().copied()).map_err(io("a free port"))?;
        command.args(crate::tls::client_option());
        let command = write_into(&mut command, log).map_err(io("a log"))?;
        let process = Process::spawn("the proxy", command).map_err(io("steadfast proxy"))?;
        Ok(FrontDoor {
            address,
            _process: process,
        })
    }
}
