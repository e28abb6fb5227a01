//! Finds out which features for faults the test machine has.

use super::group::{self, Controller};
use super::network::Network;
use super::{TestMachineError, sealed, tool};
use std::path::{Path, PathBuf};
use steadfast_engine::ENGINE_VERSION;
use tappers::{Interface, Tun};

/// The next engine version. Test builds support this version.
pub(super) const NEXT_VERSION: u32 = ENGINE_VERSION + 1;

/// The features that faults need. Each missing feature has a reason.
#[derive(Debug, Clone)]
pub struct Machine {
    /// Namespaces that end with this process.
    pub sealed: Result<(), String>,
    /// Network namespaces joined by TUN devices.
    pub switch: Result<(), String>,
    /// ext4 images that can be mounted and shut down.
    pub images: Result<(), String>,
    /// The block controller of cgroups.
    pub block_group: Result<(), String>,
    /// The memory controller.
    pub memory_group: Result<(), String>,
    /// The CPU controller.
    pub cpu_group: Result<(), String>,
    /// The path of libfaketime.
    pub fake_time: Result<PathBuf, String>,
    pub prlimit: Result<(), String>,
    /// Whether the program under test supports the next engine version.
    pub next_version: Result<(), String>,
}

impl Machine {
    /// Prepares the namespaces, if there are any, and tries all features with the program under test.
    /// Removes everything that the tries created.
    ///
    /// # Errors
    /// Fails if the namespaces cannot be prepared.
    pub fn probe(scratch: &Path, binary: &Path) -> Result<Machine, TestMachineError> {
        let sealed = sealed::inside();
        if sealed.is_ok() {
            sealed::prepare()?;
        }
        let within = |needs: &str, tried: Result<(), TestMachineError>| match &sealed {
            Ok(()) => tried.map_err(|trouble| format!("needs {needs} ({trouble})")),
            Err(why) => Err(why.clone()),
        };
        Ok(Machine {
            switch: within("access to /dev/net/tun", switch(scratch)),
            images: within("root, e2fsprogs and Python", images(scratch)),
            block_group: group::probe(Controller::Block),
            memory_group: group::probe(Controller::Memory),
            cpu_group: group::probe(Controller::Cpu),
            fake_time: fake_time(),
            prlimit: tool(&["prlimit", "--version"])
                .map(drop)
                .map_err(|trouble| trouble.to_string()),
            next_version: next_version(binary),
            sealed,
        })
    }

    /// Checks only whether disks with power cuts are possible.
    ///
    /// # Errors
    /// Returns the reason if they are not possible.
    pub fn disks(scratch: &Path) -> Result<(), String> {
        images(scratch).map_err(|trouble| trouble.to_string())
    }

    /// Returns a machine with all features, for tests.
    #[must_use]
    pub fn able() -> Machine {
        Machine {
            sealed: Ok(()),
            switch: Ok(()),
            images: Ok(()),
            block_group: Ok(()),
            memory_group: Ok(()),
            cpu_group: Ok(()),
            fake_time: Ok(PathBuf::new()),
            prlimit: Ok(()),
            next_version: Ok(()),
        }
    }
}

/// Checks whether the program supports the next engine version. The other arguments contradict each
/// other, so the program ends at once in any case.
fn next_version(binary: &Path) -> Result<(), String> {
    let version = NEXT_VERSION.to_string();
    let output = std::process::Command::new(binary)
        .args(["server", "--node-id", "1", "--join", "nowhere:1"])
        .args(["--initial-members", "1=nowhere:1"])
        .args(["--test-engine-version", &version])
        .output()
        .map_err(|error| format!("{}: {error}", binary.display()))?;
    let words = String::from_utf8_lossy(&output.stderr);
    match words.contains("exclude each other") {
        true => Ok(()),
        false => Err(format!(
            "this program does not know engine version {version}"
        )),
    }
}

fn switch(scratch: &Path) -> Result<(), TestMachineError> {
    sealed::inside().map_err(TestMachineError::Tool)?;
    let device = Interface::new("probe0").and_then(Tun::new_named);
    device.map_err(super::io("a TUN device"))?;
    let network = Network::new(scratch, "probe")?;
    tool(&["nsenter", &network.option, "true"]).map(drop)
}

fn images(scratch: &Path) -> Result<(), TestMachineError> {
    sealed::inside().map_err(TestMachineError::Tool)?;
    let mut disk = super::disk::Disk::image(scratch, "probe", 64 << 20)?;
    let tried = disk.cut_power().and_then(|()| disk.mount_again());
    disk.remove();
    tried
}

/// Looks for libfaketime in the usual folders.
fn fake_time() -> Result<PathBuf, String> {
    let folders = [
        "/usr/lib/x86_64-linux-gnu",
        "/usr/lib/aarch64-linux-gnu",
        "/usr/lib",
        "/usr/lib64",
    ];
    let paths = folders.map(|folder| Path::new(folder).join("faketime/libfaketime.so.1"));
    let found = paths.into_iter().find(|path| path.exists());
    found.ok_or_else(|| "libfaketime is not installed".to_owned())
}
