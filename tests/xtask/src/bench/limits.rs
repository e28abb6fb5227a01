//! Measures what a limit of workflows costs: for each workflow, and beside very many waiting runs.

mod waiting;

use super::against::SETTLED_AFTER;
use super::pairs::{self, Pairs, Turn};
use super::{Cluster, To, cluster};
use crate::{document, say, target_dir};
use std::path::Path;
use std::time::Duration;

/// The workflows take turns in this many fairness keys.
const KEYS: u32 = 16;
/// So many workflows run at once on each side, because the size of a batch changes the CPU.
const RUNNING: u32 = 64;

/// The size of the measurement.
struct Size {
    /// Clusters of each side. Two clusters of one program differ by some percent.
    clusters: usize,
    pairs: usize,
    turn_workflows: u32,
    /// The time that the nodes get before the first turn.
    settle: Duration,
    /// Keys with ten waiting runs each.
    waiting_keys: u64,
    idle: Duration,
}

const FULL: Size = Size {
    clusters: 3,
    pairs: 27,
    turn_workflows: 1_600,
    settle: SETTLED_AFTER,
    waiting_keys: 100_000,
    idle: Duration::from_secs(60),
};
const QUICK: Size = Size {
    clusters: 1,
    pairs: 2,
    turn_workflows: 200,
    settle: Duration::ZERO,
    waiting_keys: 200,
    idle: Duration::from_secs(2),
};

/// One side of a comparison.
#[derive(Clone, Copy)]
struct Side<'a> {
    program: &'a Path,
    /// The places of each key; `None` without a rule.
    places: Option<u32>,
    in_flight: u32,
}

pub(super) fn run(other: Option<&Path>, quick: bool) -> Result<(), String> {
    cluster::build()?;
    let size = if quick { &QUICK } else { &FULL };
    let program = cluster::program();
    let plain = Side {
        program: &program,
        places: None,
        in_flight: RUNNING,
    };
    if let Some(program) = other {
        let pairs = compare([Side { program, ..plain }, plain], size)?;
        let table = pairs::table([("no rule".to_owned(), &pairs)].into_iter());
        say(&format!("This program, divided by the other:\n\n{table}"));
    }
    let free = Side {
        places: Some(RUNNING),
        ..plain
    };
    let binding = Side {
        places: Some(RUNNING / KEYS),
        in_flight: 2 * RUNNING,
        ..plain
    };
    let rows = [
        ("no run waits", compare([plain, free], size)?),
        ("half of the runs wait", compare([plain, binding], size)?),
    ];
    let rules = pairs::table(rows.iter().map(|(name, pairs)| (name.to_string(), pairs)));
    let rules = format!("With a rule, divided by without:\n\n{rules}");
    say(&rules);
    let waiting = waiting::measure(size)?;
    say(&waiting);
    if quick {
        return Ok(());
    }
    let text = format!("{}\n\n{rules}\n{waiting}", document::setting(&program));
    document::replace(super::DOCUMENT, "bench --limits", &text)
}

/// Starts three nodes. With `places`, they have a rule for each fairness key.
fn start(program: &Path, name: &str, places: Option<u32>) -> Result<Cluster, String> {
    let option = places.map(|running| {
        let rules = serde_json::json!({ "bench": { "per": "fairnessKey", "running": running } });
        format!("--dynamic-config-value=steadfast.workflowLimits={rules}")
    });
    let dir = target_dir().join(format!("bench-limits-{name}"));
    let cluster = Cluster::with_options(program.to_owned(), dir, option.as_deref().as_slice())?;
    Ok(cluster.driven_by(cluster::program()))
}

fn compare(sides: [Side<'_>; 2], size: &Size) -> Result<Pairs, String> {
    let turn = |cluster: &Cluster, side: &Side<'_>| {
        let keys = format!("--fairness-keys={KEYS}");
        let in_flight = format!("--in-flight={}", side.in_flight);
        let workflows = format!("--workflows={}", size.turn_workflows);
        Turn::of(&cluster.measure(To::Leader, &["--warmup=20", &keys, &in_flight, &workflows])?)
    };
    let mut clusters = [Vec::new(), Vec::new()];
    for number in 0..size.clusters {
        for (index, side) in sides.iter().enumerate() {
            let cluster = start(side.program, &format!("{index}-{number}"), side.places)?;
            turn(&cluster, side)?;
            clusters[index].push(cluster);
        }
    }
    std::thread::sleep(size.settle);
    let mut pairs = Pairs::default();
    for number in 0..size.pairs {
        pairs.add(|index| turn(&clusters[index][number % size.clusters], &sides[index]))?;
    }
    Ok(pairs)
}
