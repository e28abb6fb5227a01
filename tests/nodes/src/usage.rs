//! What a process uses, and the metrics of a node.

use std::io;
use std::path::Path;

/// `/proc` counts CPU time in hundredths of a second (`USER_HZ`).
const MS_PER_TICK: u64 = 10;

/// Returns the resident memory of a process.
pub fn rss_kib(pid: u32) -> io::Result<u64> {
    status_kib(pid, "VmRSS:")
}

/// Returns the most resident memory that a process has ever had.
pub fn peak_rss_kib(pid: u32) -> io::Result<u64> {
    status_kib(pid, "VmHWM:")
}

fn status_kib(pid: u32, name: &str) -> io::Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix(name));
    let kib = line.and_then(|line| line.split_whitespace().next()?.parse().ok());
    kib.ok_or_else(|| io::Error::other(format!("process {pid} has no {name}")))
}

/// Returns the CPU time that a process has used.
pub fn cpu_ms(pid: u32) -> io::Result<u64> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    Ok(cpu_ticks(&stat, 2) * MS_PER_TICK)
}

/// Returns the CPU time of a process and of all descendants for which their parents have waited.
pub fn cpu_with_children_ms(pid: u32) -> io::Result<u64> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    Ok(cpu_ticks(&stat, 4) * MS_PER_TICK)
}

/// Adds `count` times from field 14 on: user and system time, then those of the children. The
/// process name in parentheses may contain spaces.
fn cpu_ticks(stat: &str, count: usize) -> u64 {
    let fields = stat.rsplit_once(')').map_or("", |(_, fields)| fields);
    let ticks = fields.split_whitespace().skip(11).take(count);
    ticks.filter_map(|field| field.parse::<u64>().ok()).sum()
}

/// Returns the size of all files in a folder. Ignores files that disappear during the count.
#[must_use]
pub fn bytes_in(dir: &Path) -> u64 {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let bytes = entries.map(|entry| match entry.metadata() {
        Ok(found) if found.is_dir() => bytes_in(&entry.path()),
        Ok(found) => found.len(),
        Err(_) => 0,
    });
    bytes.sum()
}

/// Returns the metric with exactly this name and these labels, or 0 if a node's page lacks it.
#[must_use]
pub fn metric(page: &str, name: &str) -> u64 {
    let found = page.lines().find_map(|line| {
        let rest = line.strip_prefix(name)?.strip_prefix(' ')?;
        rest.trim().parse().ok()
    });
    found.unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_kernel_and_a_node_say_is_read() {
        let stat = "7 (a b) c) S 1 2 3 4 5 6 7 8 9 10 250 50 0 0 20 0 1 0 0 0 0";
        assert_eq!(cpu_ticks(stat, 2), 300);
        assert!(rss_kib(std::process::id()).expect("this process") > 0);
        let page = "# TYPE a counter\na{kind=\"x\"} 3\na{kind=\"y\"} 4\nab 9\nb 2\n";
        let values = ["a{kind=\"y\"}", "b", "c"].map(|name| metric(page, name));
        assert_eq!(values, [4, 2, 0]);
    }
}
