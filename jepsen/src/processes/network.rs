//! The network namespace of a host. A file in the run's folder keeps it alive, because `ip netns` needs
//! a folder that only root may create.

use super::{TestMachineError, io, tool};
use std::path::Path;

#[derive(Debug)]
pub(super) struct Network {
    file: String,
    /// The option with which `nsenter` enters the namespace.
    pub(super) option: String,
}

impl Network {
    /// Creates a namespace with only loopback.
    pub(super) fn new(scratch: &Path, name: &str) -> Result<Network, TestMachineError> {
        let file = scratch.join(format!("{name}.net")).display().to_string();
        std::fs::write(&file, "").map_err(io(&file))?;
        let option = format!("--net={file}");
        let network = Network { file, option };
        tool(&["unshare", &network.option, "ip", "link", "set", "lo", "up"])?;
        Ok(network)
    }

    /// Moves a device into the namespace.
    pub(super) fn take(&self, device: &str) -> Result<(), TestMachineError> {
        tool(&["ip", "link", "set", device, "netns", &self.file]).map(drop)
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        // The end of the run removes what is left.
        tool(&["umount", "--lazy", &self.file]).ok();
        std::fs::remove_file(&self.file).ok();
    }
}
