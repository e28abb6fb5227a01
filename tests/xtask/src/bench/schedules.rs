//! Creates very many schedules, and measures how fast a thousand of them act in the same second.

use super::To;
use super::cluster::{self, Cluster};
use crate::{document, say};

const SCHEDULES: &str = "100000";
/// Limit of the last start after the due time, in milliseconds.
const LAST_MS_MAX: i64 = 2_000;

pub(crate) fn run() -> Result<(), String> {
    cluster::build()?;
    let cluster = Cluster::start()?;
    let report = cluster.measure(To::Leader, &["--schedules", SCHEDULES])?;
    let last = report["start_last_ms"].as_i64().unwrap_or(i64::MAX);
    let memory: Vec<String> = report["rss_mib"]
        .as_array()
        .into_iter()
        .flatten()
        .map(ToString::to_string)
        .collect();
    let text = format!(
        "{}\nThree nodes of `steadfast dev`, default configuration, every write synced to \
         disk.\n\n| schedules | created per second | due in the same second | half started after ms \
         | all started after ms | CPU ms | memory MiB |\n|---|---|---|---|---|---|---|\n\
         | {SCHEDULES} | {:.0} | {} | {} | {last} | {:.0} | {} |\n",
        document::setting(&cluster::program()),
        report["created_per_second"].as_f64().unwrap_or_default(),
        report["due_together"],
        report["start_p50_ms"],
        report["cpu_ms"].as_f64().unwrap_or_default(),
        memory.join(" + "),
    );
    say(&text);
    document::replace(super::DOCUMENT, "bench --schedules", &text)?;
    if last > LAST_MS_MAX {
        return Err(format!(
            "the last workflow started {last} ms after its time, and the limit is {LAST_MS_MAX} ms"
        ));
    }
    Ok(())
}
