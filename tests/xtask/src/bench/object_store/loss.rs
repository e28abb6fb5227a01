//! Loses a cluster and its follower under load, and restores what the store has.

use super::super::cluster::{self, json_output};
use super::super::sampled;
use super::Finding;
use super::stage::{Stage, follow, known, known_at, text};
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, SystemTime};
use steadfast_test_nodes::{Addresses, Process, S3Server, restore, server};

const LOST_MAX: Duration = Duration::from_secs(2);
const LOAD: Duration = Duration::from_secs(2);
/// Each round loses the cluster this much later, so that the rounds cover the time between two pieces.
const ROUND_SHIFT: Duration = Duration::from_millis(200);
const START_LIMIT: Duration = Duration::from_secs(30);
const ACKNOWLEDGED: &str = "acknowledged ";
/// More workflows than a round starts.
const ENDLESS: &str = "--workflows 1000000";

pub(super) fn measure(stage: &Stage) -> Result<Finding, String> {
    let s3 = stage.s3()?;
    let rounds = (0..).take(stage.size(5, 1) as usize);
    let lost = rounds.map(|round| lose(stage, &s3, round));
    let mut lost = lost.collect::<Result<Vec<_>, _>>()?;
    lost.sort();
    let seconds = lost.iter().map(|it| format!("{:.2}", it.as_secs_f64()));
    Ok(Finding {
        what: "work lost with the whole cluster, under `--follow`".into(),
        target: "at most 2 s",
        measured: seconds.collect::<Vec<_>>().join(", ") + " s",
        is_met: lost.iter().all(|lost| *lost <= LOST_MAX),
        details: String::new(),
    })
}

/// Returns the time from the oldest acknowledged start that is missing afterwards to the loss.
fn lose(stage: &Stage, s3: &S3Server, round: u32) -> Result<Duration, String> {
    let (cluster, url) = (stage.plain("lost")?, s3.url(&format!("series-{round}")));
    let mut follower = follow(&cluster, s3, &url)?;
    let mut load = known(&cluster, "announce", ENDLESS)?;
    let mut load = Process::start("the load", &mut load).map_err(text)?;
    let begun = load.wait_for_line(ACKNOWLEDGED, START_LIMIT);
    begun.map_err(text)?;
    sleep(LOAD + ROUND_SHIFT * round);
    // A follower that outlives the cluster stores all that it has, so it dies first.
    follower.kill().map_err(text)?;
    let lost_at = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    load.kill().map_err(text)?;
    drop(cluster);
    let lines = load.lines_to_end();
    let times = lines.iter().filter_map(|it| it.strip_prefix(ACKNOWLEDGED));
    let mut times = times.filter_map(|millis| millis.parse().ok().map(Duration::from_millis));
    let first_missing = times.nth(count_restored(stage, s3, &url)?);
    Ok(first_missing.map_or(Duration::ZERO, |at| lost_at.saturating_sub(at)))
}

/// Restores one node from the series, and returns how many of the starts it has.
fn count_restored(stage: &Stage, s3: &S3Server, url: &str) -> Result<usize, String> {
    let addresses = Addresses::on_loopback(1).map_err(text)?.remove(0);
    let (out, program) = (stage.path("restored"), cluster::program());
    let mut command = Command::new(&program);
    command.args(restore("bench", url.as_ref(), &out, &[(1, &addresses)]));
    json_output(command.arg("--output=json").envs(s3.variables()))?;
    let mut command = Command::new(&program);
    server(&mut command, "bench", 1, &addresses, &out.join("node-1"));
    let mut node = Process::start("the restored node", &mut command).map_err(text)?;
    sampled::wait_for("the restored node", || {
        Ok(sampled::get(&addresses.http, "/health/ready").is_ok())
    })?;
    let counted = json_output(&mut known_at(&addresses.grpc, "count", ENDLESS))?;
    node.kill().map_err(text)?;
    std::fs::remove_dir_all(&out).map_err(text)?;
    let count = counted["completed"].as_u64().map(|count| count as usize);
    count.ok_or_else(|| format!("no count in {counted}"))
}
