//! A host for a node, with its addresses, its disk and its process.

use super::cluster::Plan;
use super::disk::Disk;
use super::group::{Controller, Group};
use super::network::Network;
use super::object_store::Access;
use super::{TestMachineError, io, tool};
use crate::workload::receiver;
use std::fs::File;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::{Duration, Instant};
use steadfast_engine::ENGINE_VERSION;
use steadfast_test_nodes::{Addresses, Process, Signal, server, write_into};

/// A node must end within this time after SIGTERM, even on a slow machine.
const STOPS: Duration = Duration::from_secs(20);

/// A host for one node.
#[derive(Debug)]
pub(super) struct Host {
    /// Counts from 1.
    pub(super) number: u8,
    pub(super) addresses: Addresses,
    /// The address in the switch, if there is one.
    pub(super) address: Ipv4Addr,
    namespace: Option<Network>,
    pub(super) disk: Disk,
    /// The id of the node whose data is on the disk.
    pub(super) node: Option<u64>,
    process: Option<Process>,
    /// Whether the process may end because of a fault.
    pub(super) may_end: bool,
    pub(super) paused: bool,
    /// The newest engine version that the node's program supports.
    pub(super) engine_version: u32,
    /// The file from which libfaketime reads the wall clock.
    clock: PathBuf,
    /// The file with the secret that signs notifications.
    secret: PathBuf,
    fake_time: Option<PathBuf>,
    block: Option<Group>,
    memory: Option<Group>,
    cpu: Option<Group>,
}

/// The parameters for starting a node, besides those of the host.
#[derive(Debug)]
pub(super) struct Start<'a> {
    pub(super) binary: &'a Path,
    pub(super) node: u64,
    /// `--initial-members …` or `--join …`.
    pub(super) members: [&'a str; 2],
    pub(super) log: &'a Path,
    pub(super) store: Option<&'a Access>,
}

impl Host {
    /// Creates a host with an empty disk.
    pub(super) fn new(
        number: u8,
        addresses: Addresses,
        plan: &Plan<'_>,
    ) -> Result<Host, TestMachineError> {
        let Plan {
            machine, scratch, ..
        } = *plan;
        let name = format!("host-{number}");
        let disk = match &machine.images {
            Ok(()) => Disk::image(scratch, &name, plan.disk_bytes)?,
            Err(_) => Disk::folder(scratch, &name)?,
        };
        let clock = scratch.join(format!("clock-{number}"));
        std::fs::write(&clock, "+0").map_err(io("a clock"))?;
        let secret = scratch.join(format!("secret-{number}"));
        std::fs::write(&secret, receiver::secret()).map_err(io("a secret"))?;
        let group = |able: &Result<(), String>, controller| match able {
            Ok(()) => Group::new(controller, &name).map(Some),
            Err(_) => Ok(None),
        };
        // The controller limits a block device, and a folder does not have its own.
        let limits_disks = match &machine.images {
            Ok(()) => &machine.block_group,
            Err(_) => &machine.images,
        };
        Ok(Host {
            number,
            addresses,
            address: address(number),
            namespace: match machine.switch {
                Ok(()) => Some(Network::new(scratch, &name)?),
                Err(_) => None,
            },
            disk,
            node: None,
            process: None,
            may_end: false,
            paused: false,
            engine_version: ENGINE_VERSION,
            clock,
            secret,
            fake_time: machine.fake_time.as_ref().ok().cloned(),
            block: group(limits_disks, Controller::Block)?,
            memory: group(&machine.memory_group, Controller::Memory)?,
            cpu: group(&machine.cpu_group, Controller::Cpu)?,
        })
    }

    /// Moves a device of the switch into the host's network namespace.
    pub(super) fn plug(&self, device: &str) -> Result<(), TestMachineError> {
        let Some(network) = &self.namespace else {
            return Ok(());
        };
        network.take(device)?;
        wire(&["nsenter", &network.option, "ip"], device, self.address)
    }

    /// Starts the node's process.
    pub(super) fn start(&mut self, start: &Start<'_>) -> Result<(), TestMachineError> {
        let log = File::options().create(true).append(true).open(start.log);
        let log = log.map_err(io(start.log.display().to_string()))?;
        let mut command = match &self.namespace {
            Some(network) => {
                let mut command = Command::new("nsenter");
                command.arg(&network.option).arg(start.binary);
                command
            }
            None => Command::new(start.binary),
        };
        let data_dir = self.disk.data_dir();
        server(
            &mut command,
            "jepsen",
            start.node,
            &self.addresses,
            &data_dir,
        )
        .args(["--test-engine-version", &self.engine_version.to_string()])
        .arg("--notification-secret-file")
        .arg(&self.secret)
        .args(crate::tls::node_option())
        .args(start.members);
        if let Some(store) = start.store {
            command.args(["--object-store", &store.url]);
            command.envs(store.variables.iter().cloned());
        }
        if super::sealed::inside().is_err() {
            // Without namespaces, the node must notice itself that this process has ended.
            command.args(["--dev-parent", &std::process::id().to_string()]);
        }
        if let Some(library) = &self.fake_time {
            command
                .env("LD_PRELOAD", library)
                .env("FAKETIME_TIMESTAMP_FILE", &self.clock)
                .env("FAKETIME_CACHE_DURATION", "1")
                .env("FAKETIME_DONT_FAKE_MONOTONIC", "1")
                .env("DONT_FAKE_MONOTONIC", "1")
                .env("FAKETIME_DISABLE_SHM", "1")
                .env("NO_FAKE_STAT", "1");
        }
        let command = write_into(&mut command, log).map_err(io("a log"))?;
        let process = Process::spawn("a node", command).map_err(io("steadfast server"))?;
        for group in [&self.block, &self.memory, &self.cpu].into_iter().flatten() {
            group.take(process.pid())?;
        }
        self.node = Some(start.node);
        self.process = Some(process);
        self.may_end = false;
        self.paused = false;
        Ok(())
    }

    /// Returns whether the process exists. A paused process counts.
    pub(super) fn runs(&self) -> bool {
        self.process.is_some()
    }

    /// Returns the process id.
    pub(super) fn pid(&self) -> Option<u32> {
        self.process.as_ref().map(Process::pid)
    }

    /// Returns the exit status if the process has ended since the last call.
    pub(super) fn ended(&mut self) -> Option<ExitStatus> {
        let status = self.process.as_mut()?.ended().ok().flatten()?;
        self.process = None;
        Some(status)
    }

    fn signal(&mut self, signal: Signal) {
        if let Some(process) = &mut self.process {
            // The process may have ended already.
            process.signal(signal).ok();
        }
    }

    /// Sends SIGKILL and waits for the end.
    pub(super) fn kill(&mut self) -> Result<(), TestMachineError> {
        if let Some(mut process) = self.process.take() {
            process.kill().map_err(io("kill a node"))?;
        }
        self.paused = false;
        Ok(())
    }

    /// Sends SIGSTOP.
    pub(super) fn pause(&mut self) {
        self.signal(Signal::STOP);
        self.paused = true;
    }

    /// Sends SIGCONT.
    pub(super) fn go_on(&mut self) {
        if std::mem::take(&mut self.paused) {
            self.signal(Signal::CONT);
        }
    }

    /// Sends SIGTERM and waits for the end. Returns `None` if the process had to be killed.
    pub(super) async fn stop(&mut self) -> Result<Option<ExitStatus>, TestMachineError> {
        self.signal(Signal::TERM);
        let until = Instant::now() + STOPS;
        while self.runs() && Instant::now() < until {
            if let Some(status) = self.ended() {
                return Ok(Some(status));
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        self.kill()?;
        Ok(None)
    }

    /// Sets the wall clock, in libfaketime's format.
    pub(super) fn set_clock(&self, words: &str) -> Result<(), TestMachineError> {
        std::fs::write(&self.clock, words).map_err(io("a clock"))
    }

    /// Limits the disk's writes per second. `None` removes the limit.
    pub(super) fn limit_disk(&self, writes: Option<u32>) -> Result<(), TestMachineError> {
        match &self.block {
            Some(group) => group.limit_writes(&self.disk.device()?, writes),
            None => Ok(()),
        }
    }

    /// Limits the memory to the current use and `more` bytes. `None` removes the limit.
    pub(super) fn limit_memory(&self, more: Option<u64>) -> Result<(), TestMachineError> {
        match (&self.memory, more) {
            (Some(group), Some(more)) => group.limit(Some(group.memory_used()? + more)),
            (Some(group), None) => group.limit(None),
            (None, _) => Ok(()),
        }
    }

    /// Limits the CPU time, in percent of one CPU. `None` removes the limit.
    pub(super) fn limit_cpu(&self, percent: Option<u32>) -> Result<(), TestMachineError> {
        // The quota is in microseconds of a period of 100 ms.
        let quota = percent.map(|percent| u64::from(percent) * 1_000);
        self.cpu.as_ref().map_or(Ok(()), |group| group.limit(quota))
    }

    /// Limits the file descriptors to the open ones and `more`.
    pub(super) fn limit_files(&self, more: usize) -> Result<(), TestMachineError> {
        let Some(pid) = self.pid() else {
            return Ok(());
        };
        let open = std::fs::read_dir(format!("/proc/{pid}/fd")).map_err(io("open files"))?;
        let most = open.count() + more;
        let limit = format!("--nofile={most}:");
        tool(&["prlimit", "--pid", &pid.to_string(), &limit]).map(drop)
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        // Leaves no process and no disk behind, even after an error.
        self.kill().ok();
        self.disk.remove();
    }
}

/// Returns the address of a host in the switch.
pub(super) fn address(number: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 77, 0, number)
}

/// Sets the address of a device and enables the device.
pub(super) fn wire(ip: &[&str], device: &str, address: Ipv4Addr) -> Result<(), TestMachineError> {
    let network = format!("{address}/24");
    let mtu = super::switch::MTU.to_string();
    tool(&[ip, &["addr", "add", &network, "dev", device]].concat())?;
    tool(&[ip, &["link", "set", device, "mtu", &mtu, "up"]].concat()).map(drop)
}
