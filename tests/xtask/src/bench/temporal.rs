//! Compares three nodes with Temporal's development server, which has one replica.

use super::To;
use super::cluster::{self, Cluster};
use super::pairs::{self, Pairs, Turn};
use super::plot::{self, Point};
use crate::program::run_in;
use crate::temporal::DevServer;
use crate::{document, root, say, sdks, target_dir};
use std::path::Path;
use std::process::Command;
use steadfast_test_nodes::cpu_ms;
use tempfile::TempDir;

const NAMES: [&str; 2] = ["Temporal, one replica", "Steadfast, three replicas"];
const PAIRS: usize = 3;
/// Workflows in flight, and workflows in a turn of each side. Each turn takes some seconds.
const LOADS: [(u32, [u32; 2]); 5] = [
    (1, [30, 300]),
    (4, [48, 800]),
    (16, [64, 1_500]),
    (64, [128, 2_500]),
    (256, [384, 2_500]),
];
const WARM_UP: u32 = 8;
/// Temporal's limits of rates, and of open polls. No load comes near the value that they get.
const LIMITS: [&str; 9] = [
    "frontend.rps",
    "frontend.namespaceRPS",
    "frontend.namespaceCount",
    "frontend.persistenceMaxQPS",
    "history.rps",
    "history.persistenceMaxQPS",
    "matching.rps",
    "matching.persistenceMaxQPS",
    "admin.matchingNamespaceToPartitionDispatchRate",
];
const RAISED_LIMIT: u32 = 1_000_000;
/// SQLite is faster with a write-ahead log than with its default journal. It still syncs each commit.
const PRAGMAS: [&str; 2] = ["journal_mode=wal", "synchronous=full"];
/// The name of the plot, which lies beside the document.
const PLOT: &str = "latency.svg";

/// Measures both servers, and writes the table and the plot.
pub(super) fn run(quick: bool) -> Result<(), String> {
    let (pair_count, divisor) = if quick { (1, 10) } else { (PAIRS, 1) };
    let program = sdks::temporal_command()?;
    let version = run_in(&root(), &program.to_string_lossy(), &["--version"])?;
    cluster::build()?;
    let temporal = Temporal::start(&program)?;
    let cluster = Cluster::start()?;
    let turn = |side: usize, (in_flight, counts): (u32, [u32; 2])| {
        let count = counts[side] / divisor;
        let options = format!("--warmup={WARM_UP} --in-flight={in_flight} --workflows={count}");
        let options: Vec<&str> = options.split(' ').collect();
        match side {
            0 => temporal.turn(&options, WARM_UP + count),
            _ => Turn::of(&cluster.measure(To::Leader, &options)?),
        }
    };
    // The first pair fills the caches, and does not count.
    Pairs::default().add(|side| turn(side, LOADS[2]))?;
    let mut measured = LOADS.map(|_| Pairs::default());
    for round in 1..=pair_count {
        say(&format!("round {round} of {pair_count} ..."));
        for (load, pairs) in LOADS.into_iter().zip(&mut measured) {
            pairs.add(|side| turn(side, load))?;
        }
    }
    let names = LOADS.map(|(in_flight, _)| format!("{in_flight} in flight"));
    let text = format!(
        "{}\nThe other program: {}, with one replica.\n\
         Each cell shows Steadfast's figure divided by Temporal's.\n\n{}\n\
         ![Latency over throughput of Temporal and Steadfast]({PLOT})",
        document::setting(&cluster::program()),
        version.trim(),
        pairs::table(names.into_iter().zip(&measured)),
    );
    say(&text);
    let folder = if quick {
        target_dir()
    } else {
        root().join("docs/internals")
    };
    let svg = plot::draw([0, 1].map(|side| (NAMES[side], points(&measured, side))));
    std::fs::write(folder.join(PLOT), svg).map_err(|error| format!("{PLOT}: {error}"))?;
    say(&format!("the plot is {}", folder.join(PLOT).display()));
    if quick {
        return Ok(());
    }
    document::replace(super::DOCUMENT, "bench --temporal", &text)
}

fn points(measured: &[Pairs], side: usize) -> Vec<Point> {
    let point = |((in_flight, _), pairs): ((u32, _), &Pairs)| Point {
        in_flight,
        per_second: pairs.median(side, |turn| turn.per_second),
        p50_ms: pairs.median(side, |turn| turn.p50_ms),
        p99_ms: pairs.median(side, |turn| turn.p99_ms),
    };
    LOADS.into_iter().zip(measured).map(point).collect()
}

/// Temporal's server with a database on the disk of the nodes.
struct Temporal {
    server: DevServer,
    /// Is removed after the server has ended.
    _data: TempDir,
}

impl Temporal {
    fn start(program: &Path) -> Result<Temporal, String> {
        let failed = |error| format!("the Temporal server: {error}");
        let data = TempDir::with_prefix_in("bench-temporal-", target_dir()).map_err(failed)?;
        let raise = |key| format!("--dynamic-config-value={key}={RAISED_LIMIT}");
        let mut options = LIMITS.map(raise).to_vec();
        options.extend(PRAGMAS.map(|pragma| format!("--sqlite-pragma={pragma}")));
        let database = data.path().join("temporal.db");
        options.push(format!("--db-filename={}", database.display()));
        let server = DevServer::start(program, "bench", &options).map_err(failed)?;
        Ok(Temporal {
            server,
            _data: data,
        })
    }

    /// Runs the driver. The server's CPU time is divided by all workflows, with the warm-up.
    fn turn(&self, options: &[&str], workflows: u32) -> Result<Turn, String> {
        let used_ms = || {
            cpu_ms(self.server.process.pid()).map_err(|error| format!("Temporal's CPU: {error}"))
        };
        let before = used_ms()?;
        let mut driver = Command::new(cluster::program());
        driver.args(["bench", "--output=json", "--address", &self.server.address]);
        let report = cluster::json_output(driver.args(options))?;
        Turn::with_cpu(&report, (used_ms()? - before) as f64 / f64::from(workflows))
    }
}
