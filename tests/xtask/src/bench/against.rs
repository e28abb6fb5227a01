//! Compares two programs: their clusters run at once, and take the same load in turns.

use super::pairs::{self, Pairs, Turn};
use super::{Cluster, To, cluster};
use crate::{document, say, target_dir};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Workflows in flight, and number of workflows in one turn.
const LOADS: [(u32, u32); 5] = [(1, 150), (2, 200), (4, 250), (16, 500), (64, 800)];
const SECURITY_LOADS: [(u32, u32); 3] = [LOADS[0], LOADS[3], LOADS[4]];
/// The speed of a shared machine changes within seconds, so the turns are short and many.
const TURNS: usize = 27;
/// With one workflow in flight, two turns differ most.
const TURNS_OF_ONE: usize = 4 * TURNS;
/// Two clusters of one program differ by some percent, so each side has several.
const CLUSTERS: usize = 3;
/// After this time a new node has written its first mark, which changes how it reads.
pub(super) const SETTLED_AFTER: Duration = Duration::from_secs(40);

/// Measures the built program beside another one, and prints the medians and their ratios.
pub(crate) fn run(other: &Path) -> Result<(), String> {
    cluster::build()?;
    let this = cluster::program();
    let old = side("other", |dir| {
        Ok(Cluster::of(other.to_owned(), dir)?.driven_by(this.clone()))
    })?;
    let new = side("this", |dir| Cluster::of(this.clone(), dir))?;
    let table = compare([&old, &new], &LOADS)?;
    say(&format!("This program, divided by the other:\n\n{table}"));
    Ok(())
}

/// Measures what TLS and API keys cost, and writes the table.
pub(crate) fn security() -> Result<(), String> {
    cluster::build()?;
    let plain = side("plain", |dir| Cluster::of(cluster::program(), dir))?;
    let secured = side("secured", |dir| Cluster::secured(cluster::program(), dir))?;
    let table = compare([&plain, &secured], &SECURITY_LOADS)?;
    let text = format!("{}\n\n{table}", document::setting(&cluster::program()));
    say(&text);
    document::replace(super::DOCUMENT, "bench --security", &text)
}

/// Starts the clusters of one side.
fn side(
    name: &str,
    start: impl Fn(PathBuf) -> Result<Cluster, String>,
) -> Result<Vec<Cluster>, String> {
    let dir = |number| target_dir().join(format!("bench-{name}-{number}"));
    (0..CLUSTERS).map(dir).map(start).collect()
}

/// Returns a table of the ratios between neighbouring turns.
fn compare(sides: [&[Cluster]; 2], loads: &[(u32, u32)]) -> Result<String, String> {
    for cluster in sides.into_iter().flatten() {
        turn(cluster, (16, 2_000))?;
    }
    std::thread::sleep(SETTLED_AFTER);
    let mut measured = Vec::new();
    for &load in loads {
        let mut pairs = Pairs::default();
        let turn_count = if load.0 == 1 { TURNS_OF_ONE } else { TURNS };
        for number in 0..turn_count {
            pairs.add(|side| turn(&sides[side][number % CLUSTERS], load))?;
        }
        measured.push(pairs);
    }
    let names = loads.iter().map(|load| format!("{} in flight", load.0));
    Ok(pairs::table(names.zip(&measured)))
}

fn turn(cluster: &Cluster, (in_flight, workflows): (u32, u32)) -> Result<Turn, String> {
    let (in_flight, workflows) = (in_flight.to_string(), workflows.to_string());
    let options = [
        "--warmup=20",
        "--in-flight",
        &in_flight,
        "--workflows",
        &workflows,
    ];
    Turn::of(&cluster.measure(To::Leader, &options)?)
}
