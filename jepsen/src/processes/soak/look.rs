//! Samples the resources and the metrics of a node's process.

use super::moment::Sample;
use crate::processes::host::Host;
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;
use steadfast_net::http_get;
use steadfast_test_nodes::{cpu_ms, metric, rss_kib};

const ANSWERS: Duration = Duration::from_secs(5);
/// The size of the blocks in file metadata.
const BLOCK_BYTES: u64 = 512;
/// Limits the depth of the search for files. Data folders are not deeper.
const DEPTH_MAX: u32 = 8;

/// The bytes written by each kind of thread of one process. Ended threads count, too.
#[derive(Debug, Clone, Default)]
pub(super) struct Threads {
    pid: u32,
    /// The kind and the written bytes of each running thread.
    alive: BTreeMap<u32, (Kind, u64)>,
    /// The written bytes of ended threads.
    gone: BTreeMap<Kind, u64>,
}

/// The component that a thread belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Sled,
    Log,
    Keeper,
    Other,
}

impl Kind {
    fn of(name: &str) -> Kind {
        match name.trim() {
            "log" => Kind::Log,
            "keeper" => Kind::Keeper,
            name if name.starts_with("sled") => Kind::Sled,
            _ => Kind::Other,
        }
    }
}

impl Threads {
    /// Reads the threads of a process. Starts from zero if the process is a new one.
    fn look(&mut self, pid: u32) {
        if self.pid != pid {
            *self = Threads {
                pid,
                ..Threads::default()
            };
        }
        let mut now = BTreeMap::new();
        let threads = fs::read_dir(format!("/proc/{pid}/task"));
        for thread in threads.into_iter().flatten().flatten() {
            let Ok(id) = thread.file_name().to_string_lossy().parse() else {
                continue;
            };
            // The thread may have ended already.
            let read = |file: &str| fs::read_to_string(thread.path().join(file)).ok();
            if let (Some(name), Some(io)) = (read("comm"), read("io")) {
                now.insert(id, (Kind::of(&name), field(&io, "wchar:")));
            }
        }
        self.take(now);
    }

    fn take(&mut self, now: BTreeMap<u32, (Kind, u64)>) {
        for (id, (kind, bytes)) in &self.alive {
            if !now.contains_key(id) {
                *self.gone.entry(*kind).or_default() += bytes;
            }
        }
        self.alive = now;
    }

    fn written(&self, kind: Kind) -> u64 {
        let alive = self.alive.values().filter(|(of, _)| *of == kind);
        let gone = self.gone.get(&kind).copied().unwrap_or_default();
        gone + alive.map(|(_, bytes)| bytes).sum::<u64>()
    }
}

/// Samples a node. Returns `None` if the node does not run or answer.
pub(super) async fn look(host: &Host, threads: &mut Threads) -> Option<Sample> {
    let (pid, node) = (host.pid()?, host.node?);
    let answer = http_get::get(&host.addresses.http, "/metrics", ANSWERS).await;
    let page = match answer {
        Ok((200, body)) => String::from_utf8_lossy(&body).into_owned(),
        Ok(_) | Err(_) => return None,
    };
    threads.look(pid);
    let files = fs::read_dir(format!("/proc/{pid}/fd"));
    let mut sample = counted(&page);
    sample.node = node;
    sample.rss_bytes = rss_kib(pid).unwrap_or(0) << 10;
    sample.cpu_ms_total = cpu_ms(pid).unwrap_or(0);
    sample.open_files = files.map_or(0, |files| files.count() as u64);
    let io = fs::read_to_string(format!("/proc/{pid}/io")).unwrap_or_default();
    let accounted = || field(&io, "write_bytes:");
    sample.disk_written_bytes_total = host.disk.written().unwrap_or_else(accounted);
    sample.sled_written_bytes_total = threads.written(Kind::Sled);
    sample.log_written_bytes_total = threads.written(Kind::Log);
    sample.keeper_written_bytes_total = threads.written(Kind::Keeper);
    let data = host.disk.data_dir();
    sample.log_files_bytes = bytes_under(&data.join("log"), "", DEPTH_MAX);
    sample.sled_files_bytes = bytes_under(&data.join("state"), "sled", DEPTH_MAX);
    let all = bytes_under(&data.join("state"), "", DEPTH_MAX);
    sample.state_files_bytes = all.saturating_sub(sample.sled_files_bytes);
    Some(sample)
}

/// Reads a node's metrics.
fn counted(page: &str) -> Sample {
    let value = |name: &str| metric(page, name);
    Sample {
        leads: value("steadfast_leader") == 1,
        sled_records_total: value("steadfast_index_puts_total")
            + value("steadfast_index_deletes_total"),
        sled_put_bytes_total: value("steadfast_index_bytes_total"),
        log_entries: value("steadfast_last_log_index")
            .saturating_sub(value("steadfast_purged_index")),
        overlay_bytes: value("steadfast_overlay_bytes"),
        started_total: value("steadfast_mutations_total{kind=\"start_workflow_execution\"}"),
        ..Sample::default()
    }
}

/// Returns the first number after a word at the start of a line.
fn field(text: &str, word: &str) -> u64 {
    let line = text.lines().find_map(|line| line.strip_prefix(word));
    line.and_then(|rest| rest.split_whitespace().next()?.parse().ok())
        .unwrap_or(0)
}

/// Returns the size of all files in folders with this name, including subfolders. An empty name means
/// all folders. Files that disappear during the search do not count.
fn bytes_under(dir: &Path, name: &str, depth: u32) -> u64 {
    let mut bytes = 0;
    if depth == 0 {
        return bytes;
    }
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let Ok(known) = entry.metadata() else {
            continue;
        };
        if known.is_dir() {
            let inner = if entry.file_name() == name { "" } else { name };
            bytes += bytes_under(&entry.path(), inner, depth - 1);
        } else if name.is_empty() {
            bytes += known.blocks() * BLOCK_BYTES;
        }
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_kernel_and_a_node_say_is_read() {
        assert_eq!(field("Name:\tx\nVmRSS:\t  2048 kB\n", "VmRSS:"), 2048);
        let page = "# TYPE x counter\nsteadfast_index_puts_total 3\n\
                    steadfast_index_deletes_total 4\nsteadfast_last_log_index 90\n\
                    steadfast_purged_index 50\nsteadfast_leader 1\n";
        let sample = counted(page);
        assert_eq!((sample.sled_records_total, sample.log_entries), (7, 40));
        assert!(sample.leads);
    }

    #[test]
    fn what_a_thread_wrote_counts_after_its_end_too() {
        let mut threads = Threads::default();
        threads.take(BTreeMap::from([(1, (Kind::Sled, 10)), (2, (Kind::Log, 5))]));
        threads.take(BTreeMap::from([(2, (Kind::Log, 6)), (3, (Kind::Sled, 1))]));
        assert_eq!(threads.written(Kind::Sled), 11);
        assert_eq!(threads.written(Kind::Log), 6);
        assert_eq!(Kind::of("sled-io-3\n"), Kind::Sled);
        assert_eq!(Kind::of("keeper\n"), Kind::Keeper);
    }

    #[test]
    fn own_threads_and_folders_are_found() {
        let mut threads = Threads::default();
        threads.look(std::process::id());
        assert!(!threads.alive.is_empty());
        let folder = tempfile::tempdir().unwrap();
        let inner = folder.path().join("index-0/sled");
        fs::create_dir_all(&inner).unwrap();
        fs::write(inner.join("db"), vec![1; 100_000]).unwrap();
        fs::write(folder.path().join("base"), vec![1; 10_000]).unwrap();
        let sled = bytes_under(folder.path(), "sled", DEPTH_MAX);
        assert!(sled >= 100_000, "{sled}");
        assert!(bytes_under(folder.path(), "", DEPTH_MAX) >= sled + 10_000);
    }
}
