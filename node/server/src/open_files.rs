//! Divides the limit of open files between the storage and the ports.
//!
//! A node ends when it cannot create a file, so connections must never take the last descriptor.

use crate::telemetry::Page;
use rustix::process::{Resource, getrlimit};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use steadfast_net::PortCounts;

/// Stands for "no limit". Linux allows a process this many files by default.
const FILES_MAX: u64 = 1 << 20;
/// The fewest and the most descriptors that ports may not use. The fewest cover 64 state files for
/// reads, about 35 for a merge, 70 segments of a log that is held for a peer, the index, the
/// runtimes and outgoing connections.
const KEPT_MIN: u64 = 256;
const KEPT_MAX: u64 = 8_192;
/// Six peers with three lanes each, and some lanes whose end is not noticed yet.
const RAFT_CONNECTIONS_MIN: u64 = 24;
/// The probes of six peers, of a proxy and of a monitor.
const HTTP_CONNECTIONS_MIN: u64 = 8;

/// Raises the soft limit of this process to its hard limit. The usual soft limit is only 1,024.
pub fn raise_limit() {
    let mut limits = getrlimit(Resource::Nofile);
    let wanted = limits.maximum.unwrap_or(FILES_MAX).min(FILES_MAX);
    if limit() < wanted {
        limits.current = Some(wanted);
        if let Err(error) = rustix::process::setrlimit(Resource::Nofile, limits) {
            tracing::warn!(%error, limit = limit(), "cannot raise the limit of open files");
        }
    }
}

/// Returns how many files this process may have open.
pub fn limit() -> u64 {
    getrlimit(Resource::Nofile).current.unwrap_or(FILES_MAX)
}

fn kept(files: u64) -> u64 {
    (files / 4).clamp(KEPT_MIN, KEPT_MAX).min(files / 2)
}

/// Limits the connections of Nexus calls and callbacks to an eighth of the files that are kept back.
pub(crate) fn outgoing_connections(files: u64) -> usize {
    usize::try_from(kept(files) / 8).map_or(usize::MAX, |share| share.max(1))
}

/// Limits the connections of each port. A full port does not close the others.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ConnectionLimits {
    pub(crate) grpc: u64,
    pub(crate) raft: u64,
    pub(crate) http: u64,
}

impl ConnectionLimits {
    /// Keeps about a quarter of the files back, and gives most of the rest to clients.
    pub(crate) fn of(files: u64) -> Self {
        let rest = files - kept(files);
        let raft = (rest / 32).max(RAFT_CONNECTIONS_MIN);
        let http = (rest / 8).max(HTTP_CONNECTIONS_MIN);
        let grpc = rest.saturating_sub(raft + http).max(1);
        Self { grpc, raft, http }
    }
}

/// The ports of a node, by their names on the metrics page.
pub(crate) type Ports = Vec<(&'static str, Arc<PortCounts>)>;

/// Writes the metrics of files and connections.
pub(crate) fn render(ports: &Ports, page: &mut Page) {
    if let Ok(open) = std::fs::read_dir("/proc/self/fd") {
        page.gauge("open_files", open.count() as u64);
    }
    page.gauge("open_files_limit", limit());
    let mut family = |name: &str, kind: &str, value: fn(&PortCounts) -> u64| {
        page.family(name, kind);
        for (port, counts) in ports {
            page.sample(name, &format!("port=\"{port}\""), value(counts));
        }
    };
    family("connections", "gauge", |port| port.open.load(Relaxed));
    family("connections_limit", "gauge", |port| port.limit);
    family("connections_refused_total", "counter", |port| {
        port.refused.load(Relaxed)
    });
    family("tls_handshake_errors_total", "counter", |port| {
        port.failed_handshakes.load(Relaxed)
    });
    family("accept_errors_total", "counter", |port| {
        port.failed_accepts.load(Relaxed)
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_ports_leave_descriptors_for_the_storage() {
        for (files, kept) in [(128, 64), (512, 256), (1_024, 256), (FILES_MAX, KEPT_MAX)] {
            let ConnectionLimits { grpc, raft, http } = ConnectionLimits::of(files);
            assert_eq!(files - grpc - raft - http, kept);
            assert!(grpc >= raft + http, "clients get most of {files} files");
        }
    }
}
