//! Measures the threads that all workflows pass. Each can use one core, whatever the machine has, so
//! the busiest one sets the ceiling of a cluster.

use super::cluster::{Cluster, Node};
use super::{To, sampled};
use crate::say;
use std::fs::read_to_string;

/// The names of the threads in a node's process.
const THREADS: [&str; 3] = ["apply", "raft", "log"];
const WORKFLOWS: u32 = 20_000;
/// These rules delete each run a second after its end.
const SHORT_RETENTION: [(&str, &str); 2] = [
    ("system.namespaceMinRetentionLocal", r#""1s""#),
    ("steadfast.retention", r#"{"status": {"Completed": "1s"}}"#),
];

/// Returns a table of the leader's CPU time for a workflow, without and with its deletion.
pub(super) fn table(divisor: u32) -> Result<String, String> {
    let mut table = String::from(
        "The leader's CPU for a workflow of one activity, with 256 in flight:\n\n\
         | life of the workflow | apply thread ms | Raft's thread ms | log thread ms | \
         workflows a second that fill the busiest thread |\n|---|---|---|---|---|\n",
    );
    let lives: [(&str, &[(&str, &str)]); 2] = [
        ("until its end", &[]),
        ("until its deletion after the retention", &SHORT_RETENTION),
    ];
    for (name, settings) in lives {
        say(&format!("threads, {name} ..."));
        let cluster = Cluster::start()?;
        for (key, value) in settings {
            cluster.set_config(key, value)?;
        }
        table += &row(name, measure(&cluster, WORKFLOWS / divisor)?);
    }
    Ok(table)
}

fn measure(cluster: &Cluster, workflows: u32) -> Result<[f64; 3], String> {
    let leader = cluster.leader()?;
    let before = cpu_ms(&leader)?;
    let count = format!("--workflows={workflows}");
    let report = cluster.measure(To::Leader, &["--warmup=0", "--in-flight=256", &count])?;
    sampled::wait_until_idle(&leader)?;
    let after = cpu_ms(&leader)?;
    if cluster.leader()?.pid != leader.pid {
        return Err("the leader has changed during the measurement".into());
    }
    let completed = report["completed"].as_f64();
    let completed = completed.ok_or("the report lacks the number of workflows")?;
    Ok([0, 1, 2].map(|thread| (after[thread] - before[thread]) / completed))
}

/// Returns the CPU time that each of the [`THREADS`] has used.
fn cpu_ms(node: &Node) -> Result<[f64; 3], String> {
    let folder = format!("/proc/{}/task", node.pid);
    let tasks = std::fs::read_dir(&folder).map_err(|error| format!("{folder}: {error}"))?;
    let mut used = [0.0; 3];
    for task in tasks.flatten() {
        // A thread of a pool may have ended meanwhile.
        let read = |file| read_to_string(task.path().join(file)).unwrap_or_default();
        let name = read("comm");
        if let Some(thread) = THREADS.iter().position(|known| *known == name.trim()) {
            let times = read("schedstat");
            let nanos = times.split(' ').next().and_then(|it| it.parse().ok());
            used[thread] += nanos.unwrap_or(0.0) / 1e6;
        }
    }
    match THREADS.iter().zip(used).find(|(_, ms)| *ms <= 0.0) {
        Some((name, _)) => Err(format!("{folder} has no CPU time of a thread `{name}`")),
        None => Ok(used),
    }
}

fn row(name: &str, [apply, raft, log]: [f64; 3]) -> String {
    let ceiling = 1_000.0 / apply.max(raft).max(log);
    format!("| {name} | {apply:.3} | {raft:.3} | {log:.3} | {ceiling:.0} |\n")
}
