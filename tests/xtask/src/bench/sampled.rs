//! Reads the memory and the metrics of a node from outside.

use super::cluster::Node;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::thread::sleep;
use std::time::{Duration, Instant};
use steadfast_test_nodes::{bytes_in, metric, rss_kib};

const TIMEOUT: Duration = Duration::from_secs(5);
const MIB: u64 = 1 << 20;
const WAIT_LIMIT: Duration = Duration::from_secs(180);
const WAIT_INTERVAL: Duration = Duration::from_millis(100);
/// The leader's slowest loop looks for work once a second.
const IDLE_AFTER: Duration = Duration::from_millis(2_500);

/// The figures of a node at one moment.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Sample {
    /// Resident memory of the process, MiB.
    pub(super) rss_mib: u64,
    /// All files of the data directory, MiB.
    pub(super) disk_mib: u64,
    /// Workflows started, as far as this replica has applied them.
    pub(super) started: u64,
    /// Records put into and deleted from sled.
    pub(super) sled_writes: u64,
    /// Syncs of the log.
    pub(super) fsyncs: u64,
    /// Records in memory that no file holds yet, MiB.
    pub(super) overlay_mib: u64,
    /// Entries of the log in memory, MiB.
    pub(super) log_cache_mib: u64,
}

impl Sample {
    pub(super) fn of(node: &Node) -> Result<Sample, String> {
        let page = metrics(node)?;
        let count = |name: &str| metric(&page, name);
        Ok(Sample {
            rss_mib: rss_kib(node.pid).map_err(|error| error.to_string())? >> 10,
            disk_mib: bytes_in(&node.data_dir) / MIB,
            started: count("steadfast_mutations_total{kind=\"start_workflow_execution\"}"),
            sled_writes: count("steadfast_index_puts_total")
                + count("steadfast_index_deletes_total"),
            fsyncs: count("steadfast_log_fsyncs_total"),
            overlay_mib: count("steadfast_overlay_bytes") / MIB,
            log_cache_mib: count("steadfast_log_cached_bytes") / MIB,
        })
    }

    /// Samples all nodes at about the same moment.
    pub(super) fn of_all(nodes: &[Node]) -> Result<Vec<Sample>, String> {
        nodes.iter().map(Sample::of).collect()
    }
}

fn metrics(node: &Node) -> Result<String, String> {
    get(&node.http, "/metrics").map_err(|error| format!("http://{}/metrics: {error}", node.http))
}

/// Returns the sum of a metric over the nodes.
pub(super) fn sum(nodes: &[Node], name: &str) -> Result<u64, String> {
    let value = |node| metrics(node).map(|page| metric(&page, name));
    nodes.iter().map(value).sum()
}

/// Waits until a condition holds.
pub(super) fn wait_for(
    what: &str,
    mut holds: impl FnMut() -> Result<bool, String>,
) -> Result<(), String> {
    let begun = Instant::now();
    while !holds()? {
        if begun.elapsed() > WAIT_LIMIT {
            return Err(format!("waited {WAIT_LIMIT:?} in vain for {what}"));
        }
        sleep(WAIT_INTERVAL);
    }
    Ok(())
}

/// Waits until a node applies no more mutations.
pub(super) fn wait_until_idle(node: &Node) -> Result<(), String> {
    let (mut counts, mut changed) = (String::new(), Instant::now());
    wait_for("the end of the mutations", || {
        let page = metrics(node)?;
        let is_count = |line: &&str| line.starts_with("steadfast_mutations_total");
        let now: String = page.lines().filter(is_count).collect();
        if now != counts {
            (counts, changed) = (now, Instant::now());
        }
        Ok(changed.elapsed() >= IDLE_AFTER)
    })
}

/// Sends a GET request over a new connection, and returns the body.
pub(super) fn get(address: &str, path: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))?;
    let request = format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes())?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    match answer.split_once("\r\n\r\n") {
        Some((head, body)) if head.starts_with("HTTP/1.1 200") => Ok(body.to_string()),
        _ => Err(std::io::Error::other(
            answer.lines().next().unwrap_or("no answer"),
        )),
    }
}
