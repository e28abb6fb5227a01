//! The cgroups of nodes: limits that can change while a node runs. Version 1 has a tree for each
//! controller, and version 2 has one tree for all.

use super::sealed::RUN_NUMBER;
use super::{TestMachineError, io};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use steadfast_test_nodes::Process;

const MOUNT: &str = "/sys/fs/cgroup";

/// A controller of cgroups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Controller {
    Block,
    Memory,
    Cpu,
}

const ALL: [Controller; 3] = [Controller::Block, Controller::Memory, Controller::Cpu];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Version {
    One,
    Two,
}

impl Controller {
    /// Returns the controller's name, and the file that holds its limit.
    fn names(self, version: Version) -> (&'static str, &'static str) {
        match (self, version) {
            (Controller::Block, Version::One) => ("blkio", "blkio.throttle.write_iops_device"),
            (Controller::Block, Version::Two) => ("io", "io.max"),
            (Controller::Memory, Version::One) => ("memory", "memory.limit_in_bytes"),
            (Controller::Memory, Version::Two) => ("memory", "memory.max"),
            (Controller::Cpu, Version::One) => ("cpu", "cpu.cfs_quota_us"),
            (Controller::Cpu, Version::Two) => ("cpu", "cpu.max"),
        }
    }

    /// Returns the folder in which this process creates groups.
    fn parent(self) -> (Version, PathBuf) {
        let mount = Path::new(MOUNT);
        if !mount.join("cgroup.controllers").exists() {
            return (Version::One, mount.join(self.names(Version::One).0));
        }
        let own = std::fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let may_write = |group: &Path| {
            rustix::fs::access(group.join("cgroup.procs"), rustix::fs::Access::WRITE_OK).is_ok()
        };
        (Version::Two, delegated(&own, may_write))
    }
}

/// Returns the highest group above this process in which it may move processes. That is the top of the
/// tree for root, and the group of systemd's user manager for other users.
fn delegated(own: &str, may_write: impl Fn(&Path) -> bool) -> PathBuf {
    let own = own.lines().find_map(|line| line.strip_prefix("0::/"));
    let own = Path::new(MOUNT).join(own.unwrap_or_default());
    let groups = own.ancestors().take_while(|group| group.starts_with(MOUNT));
    let highest = groups.filter(|group| may_write(group)).last();
    highest.unwrap_or(Path::new(MOUNT)).to_owned()
}

/// Returns the number of this run, which is unique on the machine.
fn run_number() -> String {
    std::env::var(RUN_NUMBER).unwrap_or_else(|_| std::process::id().to_string())
}

/// Checks whether a process can be put into a new group. Fails with the reason.
pub(super) fn probe(controller: Controller) -> Result<(), String> {
    let tried = Group::new(controller, "probe").and_then(|group| {
        let process = Process::spawn("sleep", Command::new("sleep").arg("60"));
        let process = process.map_err(io("sleep"))?;
        group.take(process.pid())
    });
    tried.map_err(|trouble| format!("needs root or a delegated cgroup ({trouble})"))
}

/// A killed process leaves its group within this time.
const EMPTY_WITHIN: Duration = Duration::from_secs(5);

/// Removes all groups of a run. The groups are empty after the run's processes have ended.
pub(super) fn remove_all(number: &str) {
    let until = Instant::now() + EMPTY_WITHIN;
    while !remove_empty(number) && Instant::now() < until {
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Removes the empty groups of a run. Returns whether none is left.
fn remove_empty(number: &str) -> bool {
    let mut none = true;
    for controller in ALL {
        let entries = std::fs::read_dir(controller.parent().1);
        for entry in entries.into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.starts_with(&format!("steadfast-{number}-")) {
                none &= std::fs::remove_dir(entry.path()).is_ok();
            }
        }
    }
    none
}

/// The cgroup of one node for one controller. With version 2, a node's groups are the same folder.
#[derive(Debug)]
pub(super) struct Group {
    version: Version,
    folder: PathBuf,
    limit: PathBuf,
}

impl Group {
    pub(super) fn new(controller: Controller, name: &str) -> Result<Group, TestMachineError> {
        let (version, parent) = controller.parent();
        let folder = parent.join(format!("steadfast-{}-{name}", run_number()));
        if !folder.exists() {
            std::fs::create_dir(&folder).map_err(io(parent.display().to_string()))?;
        }
        let (controller, limit) = controller.names(version);
        let limit = folder.join(limit);
        if version == Version::Two && !limit.exists() {
            write(
                &parent.join("cgroup.subtree_control"),
                &format!("+{controller}"),
            )?;
        }
        std::fs::metadata(&limit).map_err(io(limit.display().to_string()))?;
        Ok(Group {
            version,
            folder,
            limit,
        })
    }

    /// Adds a process to the group.
    pub(super) fn take(&self, pid: u32) -> Result<(), TestMachineError> {
        write(&self.folder.join("cgroup.procs"), &pid.to_string())
    }

    /// Limits the bytes of memory, or the microseconds of CPU time in 100 ms. `None` removes the limit.
    pub(super) fn limit(&self, most: Option<u64>) -> Result<(), TestMachineError> {
        let value = match (most, self.version) {
            (Some(most), _) => most.to_string(),
            (None, Version::One) => "-1".to_owned(),
            (None, Version::Two) => "max".to_owned(),
        };
        write(&self.limit, &value)
    }

    /// Limits the writes per second to a block device. `None` removes the limit.
    pub(super) fn limit_writes(
        &self,
        device: &str,
        most: Option<u32>,
    ) -> Result<(), TestMachineError> {
        let value = match (most, self.version) {
            (most, Version::One) => format!("{device} {}", most.unwrap_or(0)),
            (Some(most), Version::Two) => format!("{device} wiops={most}"),
            (None, Version::Two) => format!("{device} wiops=max"),
        };
        write(&self.limit, &value)
    }

    /// Returns the memory in use, in bytes.
    pub(super) fn memory_used(&self) -> Result<u64, TestMachineError> {
        let path = self.folder.join(match self.version {
            Version::One => "memory.usage_in_bytes",
            Version::Two => "memory.current",
        });
        let text = std::fs::read_to_string(&path).map_err(io(path.display().to_string()))?;
        Ok(text.trim().parse().unwrap_or_default())
    }
}

fn write(path: &Path, value: &str) -> Result<(), TestMachineError> {
    std::fs::write(path, value).map_err(io(format!("{value} to {}", path.display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_created_in_the_highest_group_that_the_user_may_change() {
        let own = "1:net_cls:/\n0::/user.slice/user@1000.service/app.slice/terminal.scope\n";
        let manager = Path::new(MOUNT).join("user.slice/user@1000.service");
        assert_eq!(delegated(own, |group| group.starts_with(&manager)), manager);
        assert_eq!(delegated(own, |_| true), Path::new(MOUNT));
        assert_eq!(delegated("", |_| false), Path::new(MOUNT));
    }
}
