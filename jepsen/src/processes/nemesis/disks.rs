//! Injects faults of disks: power cuts, errors, full and slow disks, and damaged files.

use super::{Failure, FaultResult, Nemesis};
use crate::processes::TestMachineError;
use crate::processes::disk;
use crate::processes::io;
use rand::Rng;
use rand::seq::{IndexedRandom, SliceRandom};
use std::path::{Path, PathBuf};

/// The free space of a low disk. A node considers its disk low below 512 MiB.
const LOW_BYTES: u64 = 300 << 20;
/// The free space at which the cluster lets workers wait: less than half of that.
const FULL_BYTES: u64 = 200 << 20;
/// The writes per second of a slow disk.
const SLOW_WRITES: u32 = 10;

/// A kind of file in a node's data folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum File {
    /// A log segment, with entries and votes.
    Log,
    Base,
    Delta,
    Manifest,
    /// The files of sled.
    Index,
    Identity,
}

/// A kind of damage to a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Harm {
    /// Flips a bit.
    Flip,
    /// Cuts off the end.
    Truncate,
}

impl File {
    fn find(self, dir: &Path) -> Result<Vec<PathBuf>, TestMachineError> {
        let mut files = Vec::new();
        collect(dir, &mut files).map_err(io("files of a node"))?;
        files.retain(|file| self.is(dir, file));
        Ok(files)
    }

    fn is(self, dir: &Path, path: &Path) -> bool {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let below = path.strip_prefix(dir).unwrap_or(path).to_string_lossy();
        match self {
            File::Log => name.ends_with(".log"),
            File::Base => name.starts_with("base-"),
            File::Delta => name.starts_with("delta-"),
            File::Manifest => name == "MANIFEST",
            File::Index => below.contains("index-"),
            File::Identity => name == "IDENTITY",
        }
    }
}

impl Nemesis {
    /// Cuts the leader's power after a paused follower has missed some of its commits.
    pub(super) async fn pause_power_cut(&mut self) -> FaultResult {
        let (Some(follower), Some(leader)) = (self.follower(), self.leader()) else {
            return Ok(None);
        };
        self.cluster.hosts[follower].pause();
        let missed = self.millis(500, 3_000);
        self.watch_nodes(missed).await?;
        self.cut_power(vec![leader])?;
        self.cluster.hosts[follower].go_on();
        Ok(self.describe_fault("paused, then without power:", &[follower, leader]))
    }

    pub(super) fn disk_errors(&mut self) -> FaultResult {
        self.on_one("errors on the disk of", |host| {
            host.may_end = true;
            host.disk.fail()
        })
    }

    pub(super) fn full_disk(&mut self) -> FaultResult {
        self.on_one("no free disk space on", |host| {
            host.may_end = true;
            host.disk.fill(0)
        })
    }

    pub(super) fn low_disk(&mut self) -> FaultResult {
        self.on_one("300 MiB are free on", |host| host.disk.fill(LOW_BYTES))
    }

    pub(super) fn low_disks(&mut self) -> FaultResult {
        let free = *[LOW_BYTES, FULL_BYTES]
            .choose(&mut self.chance)
            .unwrap_or(&LOW_BYTES);
        let all = self.cluster.running();
        for at in &all {
            self.cluster.hosts[*at].disk.fill(free)?;
        }
        Ok(self.describe_fault(&format!("{} MiB are free on", free >> 20), &all))
    }

    pub(super) fn slow_disk(&mut self) -> FaultResult {
        self.on_one("ten writes a second on", |host| {
            host.limit_disk(Some(SLOW_WRITES))
        })
    }

    pub(super) fn on_one(
        &mut self,
        what: &str,
        act: impl FnOnce(&mut crate::processes::host::Host) -> Result<(), TestMachineError>,
    ) -> FaultResult {
        let Some(at) = self.anyone() else {
            return Ok(None);
        };
        act(&mut self.cluster.hosts[at])?;
        Ok(self.describe_fault(what, &[at]))
    }

    /// Cuts the power of all disks before killing the processes, so that the power fails while they
    /// still write.
    pub(super) fn cut_power(&mut self, places: Vec<usize>) -> FaultResult {
        let hosts = self.cluster.hosts.iter_mut().enumerate();
        let mut disks = Vec::new();
        for (at, host) in hosts {
            if places.contains(&at) {
                host.may_end = true;
                disks.push(&mut host.disk);
            }
        }
        disk::cut_power(&mut disks)?;
        self.kill_these(places.clone())?;
        Ok(self.describe_fault("without power:", &places))
    }

    /// Kills the greatest minority, and damages one file of each node, or several of sled's.
    pub(super) fn spoil(&mut self, kind: File, harm: Harm) -> FaultResult {
        let mut places = self.cluster.running();
        places.shuffle(&mut self.chance);
        let mut damages = Vec::new();
        for at in places.into_iter().take(self.minority()) {
            damages.extend(self.spoil_one(at, kind, harm)?);
        }
        Ok((!damages.is_empty()).then(|| damages.join("; ")))
    }

    fn spoil_one(&mut self, at: usize, kind: File, harm: Harm) -> FaultResult {
        let dir = self.cluster.hosts[at].disk.data_dir();
        if kind.find(&dir)?.is_empty() {
            return Ok(None);
        }
        self.kill_these([at])?;
        // The node may have merged or purged files until its end.
        let files = kind.find(&dir)?;
        let count = if kind == File::Index {
            files.len()
        } else {
            files.len().min(1)
        };
        let mut damages = Vec::new();
        for _ in 0..count {
            let file = files.choose(&mut self.chance).cloned().unwrap_or_default();
            let how = match harm {
                Harm::Truncate => self.truncate(&file)?,
                Harm::Flip => self.flip(&file)?,
            };
            damages.push(format!(
                "{} {how}",
                file.strip_prefix(&dir).unwrap_or(&file).display()
            ));
        }
        damages.truncate(3);
        // A node never reads the files that sled had before its start, so it must run as before.
        if kind != File::Index {
            let node = self.cluster.hosts[at].node.unwrap_or_default();
            self.cluster.watch.may_forget(node);
        }
        let what = format!("damaged {} of", damages.join(", "));
        Ok(self.describe_fault(&what, &[at]))
    }

    /// Flips a bit of a byte that is not zero, because segments end in unused zeros.
    fn flip(&mut self, path: &Path) -> Result<String, Failure> {
        let mut bytes = std::fs::read(path).map_err(io(path.display().to_string()))?;
        let used: Vec<usize> = (0..bytes.len()).filter(|at| bytes[*at] != 0).collect();
        let Some(at) = used.choose(&mut self.chance).copied() else {
            return Ok("empty".into());
        };
        bytes[at] ^= 1 << self.chance.random_range(0..8);
        std::fs::write(path, &bytes).map_err(io(path.display().to_string()))?;
        Ok(format!("at {at} of {}", bytes.len()))
    }

    fn truncate(&mut self, path: &Path) -> Result<String, Failure> {
        let bytes = std::fs::read(path).map_err(io(path.display().to_string()))?;
        let used = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0);
        let length = self.chance.random_range(0..=used);
        std::fs::write(path, &bytes[..length]).map_err(io(path.display().to_string()))?;
        Ok(format!("to {length} of {}", bytes.len()))
    }
}

fn collect(dir: &Path, found: &mut Vec<PathBuf>) -> std::io::Result<()> {
    let mut entries: Vec<PathBuf> = std::fs::read_dir(dir)?
        .map(|entry| entry.map(|entry| entry.path()))
        .collect::<Result<_, _>>()?;
    entries.sort();
    for path in entries {
        match path.is_dir() {
            true => collect(&path, found)?,
            false => found.push(path),
        }
    }
    Ok(())
}
