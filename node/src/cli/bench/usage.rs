//! Reads the CPU time and memory of processes from `/proc`, and the counters of nodes from `/metrics`.

use crate::cli::dev::file::DevFile;
use crate::cli::remote;
use std::time::Duration;
use steadfast_sdk::client::ConnectOptions;

/// `/proc` shows CPU time in hundredths of a second (`USER_HZ`), whatever the kernel's own clock is.
const MS_PER_TICK: f64 = 10.0;

/// The CPU time and memory of a process; zero when the process has ended.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Usage {
    /// User and system time in milliseconds.
    pub(super) cpu_ms: f64,
    /// Resident memory in KiB.
    pub(super) rss_kib: u64,
}

impl Usage {
    pub(super) fn of(pid: u32) -> Usage {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
        Usage {
            cpu_ms: cpu_ticks(&stat) * MS_PER_TICK,
            rss_kib: rss_kib(&status),
        }
    }
}

/// Returns the resident memory of each node in MiB.
pub(super) fn rss_mib(dev: Option<&DevFile>) -> Vec<u64> {
    let nodes = dev.into_iter().flat_map(|dev| &dev.nodes);
    nodes
        .map(|node| Usage::of(node.pid).rss_kib >> 10)
        .collect()
}

/// Waits until no node is busy, such as with merges after a load, but at most ten minutes.
pub(super) async fn wait_until_idle(dev: Option<&DevFile>) {
    const PERIOD: Duration = Duration::from_secs(2);
    const PERIODS_MAX: usize = 300;
    /// A twentieth of a core.
    const IDLE_MS_MAX: f64 = 100.0;
    let Some(dev) = dev else { return };
    for _ in 0..PERIODS_MAX {
        let cpu_ms = |pid| Usage::of(pid).cpu_ms;
        let before: Vec<_> = dev
            .nodes
            .iter()
            .map(|node| (node.pid, cpu_ms(node.pid)))
            .collect();
        tokio::time::sleep(PERIOD).await;
        if before
            .iter()
            .all(|(pid, before)| cpu_ms(*pid) - before <= IDLE_MS_MAX)
        {
            return;
        }
    }
}

fn cpu_ticks(stat: &str) -> f64 {
    // The name in parentheses may hold spaces; user and system time are fields 14 and 15.
    let Some((_, fields)) = stat.rsplit_once(')') else {
        return 0.0;
    };
    let ticks = fields.split_whitespace().skip(11).take(2);
    ticks.filter_map(|field| field.parse::<f64>().ok()).sum()
}

fn rss_kib(status: &str) -> u64 {
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    line.and_then(|line| line.split_whitespace().next()?.parse().ok())
        .unwrap_or(0)
}

/// The counters of a node since its start.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Counters {
    pub(super) mutations: f64,
    pub(super) sled_writes: f64,
    pub(super) fsyncs: f64,
}

impl Counters {
    /// Returns zeroes when the node does not answer.
    pub(super) async fn of(options: &ConnectOptions, http: &str) -> Counters {
        let limit = Duration::from_secs(5);
        let page = async {
            remote::http(options, http, limit)
                .await?
                .get("/metrics", limit)
                .await
        };
        match page.await {
            Ok((200, body)) => Counters::parse(&String::from_utf8_lossy(&body)),
            Ok(_) | Err(_) => Counters::default(),
        }
    }

    fn parse(text: &str) -> Counters {
        Counters {
            mutations: sum(text, "steadfast_mutations_total"),
            sled_writes: sum(text, "steadfast_index_puts_total")
                + sum(text, "steadfast_index_deletes_total"),
            fsyncs: sum(text, "steadfast_log_fsyncs_total"),
        }
    }
}

/// Returns the sum of all samples of a metric, with any labels.
fn sum(text: &str, name: &str) -> f64 {
    let samples = text.lines().filter_map(|line| {
        let rest = line.strip_prefix(name)?;
        let after_labels = match rest.as_bytes().first()? {
            b'{' => rest.rsplit_once('}')?.1,
            b' ' => rest,
            _ => return None,
        };
        after_labels.trim().parse::<f64>().ok()
    });
    samples.sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_and_metrics_are_read() {
        let stat = "7 (a b) c) S 1 2 3 4 5 6 7 8 9 10 250 50 0 0 20 0 1 0 0 0 0";
        assert!((cpu_ticks(stat) - 300.0).abs() < f64::EPSILON);
        assert_eq!(rss_kib("Name:\tx\nVmRSS:\t  2048 kB\n"), 2048);
        assert!(Usage::of(std::process::id()).rss_kib > 0);

        let text = "# HELP x\nsteadfast_log_fsyncs_total{file=\"log\"} 3\n\
                    steadfast_log_fsyncs_total{file=\"delta\"} 2\nsteadfast_log_fsyncs_total_other 9\n\
                    steadfast_mutations_total 12\n";
        let counters = Counters::parse(text);
        assert!((counters.fsyncs - 5.0).abs() < f64::EPSILON);
        assert!((counters.mutations - 12.0).abs() < f64::EPSILON);
    }
}
