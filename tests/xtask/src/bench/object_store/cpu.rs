//! Two clusters take the same load in turns. One of them moves its closed runs and has a follower.

use super::super::To;
use super::super::cluster::Cluster;
use super::super::pairs::{self, Pairs, Turn};
use super::Finding;
use super::stage::{Stage, follow, move_rest, text};
use steadfast_test_nodes::cpu_ms;

const RATIO_MAX: f64 = 1.15;

pub(super) fn measure(stage: &Stage) -> Result<Finding, String> {
    let (turns, workflows) = (stage.size(20, 2), stage.size(1_250, 200));
    let s3 = stage.s3()?;
    let clusters = [stage.plain("off")?, stage.moving("on", 3, &s3)?];
    let mut follower = follow(&clusters[1], &s3, &s3.url("series"))?;
    let count = format!("--workflows={workflows}");
    let turn = |side: usize| {
        let load = ["--warmup=0", "--in-flight=64", &count];
        Turn::of(&clusters[side].measure(To::Leader, &load)?)
    };
    let used = || -> Result<[f64; 3], String> {
        let of_follower = cpu_ms(follower.pid()).map_err(text)? as f64;
        Ok([
            nodes_ms(&clusters[0])?,
            nodes_ms(&clusters[1])?,
            of_follower,
        ])
    };
    // Packs and merges come between the turns too. So the CPU counts from the first turn until the
    // last run has moved, for both clusters over the same time.
    let before = used()?;
    let mut pairs = Pairs::default();
    for _ in 0..turns {
        pairs.add(turn)?;
    }
    let runs = turns * workflows;
    move_rest(&clusters[1], runs)?;
    let after = used()?;
    if follower.ended().map_err(text)?.is_some() || !follower.lines_with("gap:").is_empty() {
        return Err(format!("the follower failed: {:?}", follower.lines()));
    }
    let [off, on, of_follower] = [0, 1, 2].map(|at| (after[at] - before[at]) / runs as f64);
    let ratios = pairs::table([("1 activity, 64 in flight".to_owned(), &pairs)].into_iter());
    Ok(Finding {
        what: "server CPU per workflow with moving and following on".into(),
        target: "within 15 %",
        measured: format!(
            "{:+.1} % ({on:.3} ms beside {off:.3} ms); the follower's process adds \
             {of_follower:.3} ms",
            (on / off - 1.0) * 100.0
        ),
        // The start and the idle time outweigh the few workflows of a quick run.
        is_met: stage.quick || on / off <= RATIO_MAX,
        details: format!(
            "With moving and following, divided by without, in {turns} pairs of turns:\n\n{ratios}\n"
        ),
    })
}

fn nodes_ms(cluster: &Cluster) -> Result<f64, String> {
    let nodes = cluster.nodes()?;
    let ms: Result<u64, _> = nodes.iter().map(|node| cpu_ms(node.pid)).sum();
    Ok(ms.map_err(text)? as f64)
}
