//! Measures the memory and the CPU time of nodes that have no work.

use super::cluster::Node;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::time::{Duration, Instant};
use steadfast_test_nodes::rss_kib;

/// The nanoseconds that each thread of a process has run, by thread id.
type ThreadTimes = BTreeMap<OsString, u64>;

/// What an idle node costs.
#[derive(Debug, Clone, Copy)]
pub(super) struct Idle {
    pub(super) resident_mib: f64,
    pub(super) percent_of_core: f64,
}

/// Watches all nodes during the same period.
pub(super) fn measure(nodes: &[Node], period: Duration) -> Result<Vec<Idle>, String> {
    let times = nodes.iter().map(|node| thread_times(node.pid));
    let before = times.collect::<Result<Vec<_>, _>>()?;
    let begun = Instant::now();
    std::thread::sleep(period);
    let idle = |(node, before): (&Node, &ThreadTimes)| {
        let used = used_between(before, &thread_times(node.pid)?);
        let kib = rss_kib(node.pid).map_err(|error| format!("process {}: {error}", node.pid))?;
        Ok(Idle {
            resident_mib: kib as f64 / 1024.0,
            percent_of_core: 100.0 * used.div_duration_f64(begun.elapsed()),
        })
    };
    nodes.iter().zip(&before).map(idle).collect()
}

/// Returns the CPU time of all nodes together while some work is done.
pub(super) fn cpu_during<T>(
    nodes: &[Node],
    work: impl FnOnce() -> Result<T, String>,
) -> Result<Duration, String> {
    let times = nodes.iter().map(|node| thread_times(node.pid));
    let before = times.collect::<Result<Vec<_>, _>>()?;
    work()?;
    let used = |(node, before): (&Node, _)| Ok(used_between(before, &thread_times(node.pid)?));
    nodes.iter().zip(&before).map(used).sum()
}

/// Reads the scheduler's times, because the ticks of a process are too coarse for an idle one.
fn thread_times(pid: u32) -> Result<ThreadTimes, String> {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task"));
    let times = threads
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(|thread| {
            let text = std::fs::read_to_string(thread.path().join("schedstat")).ok()?;
            Some((thread.file_name(), text.split(' ').next()?.parse().ok()?))
        });
    let times: ThreadTimes = times.collect();
    match times.is_empty() {
        true => Err(format!("the kernel shows no schedstat of process {pid}")),
        false => Ok(times),
    }
}

/// Compares each thread with itself, because the time of a thread disappears when the thread ends.
fn used_between(before: &ThreadTimes, after: &ThreadTimes) -> Duration {
    let used = |(id, now): (&OsString, &u64)| now.saturating_sub(*before.get(id).unwrap_or(&0));
    Duration::from_nanos(after.iter().map(used).sum())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_that_ends_takes_nothing_from_the_others() {
        let before = [("1".into(), 100), ("2".into(), 9_000)].into();
        let after = [("1".into(), 130), ("3".into(), 5)].into();
        assert_eq!(used_between(&before, &after), Duration::from_nanos(35));
        assert!(thread_times(u32::MAX).is_err());
    }
}
