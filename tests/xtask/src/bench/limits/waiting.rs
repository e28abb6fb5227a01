//! Compares a cluster that has very many waiting runs with one that has a hundred.

use super::{Size, start};
use crate::bench::pairs::{Pairs, Turn, rounded};
use crate::bench::{Cluster, To, cluster, idle, sampled};
use crate::say;
use std::time::Duration;

/// The metric of the waiting runs of a rule.
const WAITING: &str = "steadfast_limit_waiting";
/// The small cluster has one waiting run for each key. `steadfast bench --numbered` needs more keys
/// than calls in flight.
const FEW_KEYS: u64 = 100;
/// The metrics follow the state after a moment.
const METRIC_LOOKS: usize = 100;
const METRIC_PAUSE: Duration = Duration::from_millis(200);

/// A cluster with one place for each key. Its open runs have the numbers `first..next`.
struct Line {
    cluster: Cluster,
    leader: String,
    keys: u64,
    first: u64,
    next: u64,
}

impl Line {
    fn fill(keys: u64, waiting: u64) -> Result<Line, String> {
        say(&format!("starting {waiting} runs that wait ..."));
        let cluster = start(&cluster::program(), &keys.to_string(), Some(1))?;
        let mut line = Line {
            leader: cluster.address(To::Leader)?,
            cluster,
            keys,
            first: 0,
            next: 0,
        };
        line.start(keys + waiting)?;
        line.check()?;
        Ok(line)
    }

    fn waiting(&self) -> u64 {
        self.next - self.first - self.keys
    }

    fn start(&mut self, count: u64) -> Result<Turn, String> {
        self.next += count;
        self.act("start", self.next - count, count)
    }

    /// Terminates runs that hold a place. Each admits the next run of its key.
    fn admit(&mut self, count: u64) -> Result<Turn, String> {
        self.first += count;
        self.act("terminate", self.first - count, count)
    }

    fn act(&self, action: &str, first: u64, count: u64) -> Result<Turn, String> {
        let command = format!(
            "bench --address={} --numbered={action} --first={first} --workflows={count} \
             --fairness-keys={}",
            self.leader, self.keys
        );
        let act = || self.cluster.output(&command.split(' ').collect::<Vec<_>>());
        let used = idle::cpu_during(&self.cluster.nodes()?, act)?;
        Ok(Turn {
            cpu_ms: 1_000.0 * used.as_secs_f64() / count as f64,
            ..Turn::default()
        })
    }

    /// Fails unless the runs really wait, because the figures would then mean something else.
    fn check(&self) -> Result<(), String> {
        let nodes = self.cluster.nodes()?;
        let shows = |page: String| {
            let mut lines = page.lines().filter(|line| line.starts_with(WAITING));
            lines.any(|line| line.ends_with(&format!(" {}", self.waiting())))
        };
        for _ in 0..METRIC_LOOKS {
            let pages = nodes
                .iter()
                .map(|node| sampled::get(&node.http, "/metrics"));
            if pages.flatten().any(shows) {
                return Ok(());
            }
            std::thread::sleep(METRIC_PAUSE);
        }
        Err(format!("no node shows {WAITING} {}", self.waiting()))
    }
}

/// Returns the table.
pub(super) fn measure(size: &Size) -> Result<String, String> {
    let many = Line::fill(size.waiting_keys, 10 * size.waiting_keys)?;
    let mut lines = [Line::fill(FEW_KEYS, FEW_KEYS)?, many];
    // The nodes still merge the files of the starts.
    std::thread::sleep(4 * size.settle);
    let mut nodes = lines[0].cluster.nodes()?;
    nodes.extend(lines[1].cluster.nodes()?);
    let idle = idle::measure(&nodes, size.idle)?;
    let (few, many) = idle.split_at(idle.len() / 2);
    let sums = |figure: fn(&idle::Idle) -> f64| {
        let [few, many] = [few, many].map(|nodes| nodes.iter().map(figure).sum::<f64>());
        [few, many, many / few].map(rounded).join(" | ")
    };

    let count = u64::from(size.turn_workflows);
    let (mut starts, mut admissions) = (Pairs::default(), Pairs::default());
    for _ in 0..size.pairs {
        starts.add(|side| lines[side].start(count))?;
        admissions.add(|side| lines[side].admit(count))?;
    }
    lines.iter().try_for_each(Line::check)?;
    let cpu = |pairs: &Pairs| {
        let [few, many] = [0, 1].map(|side| rounded(pairs.median(side, |turn| turn.cpu_ms)));
        format!("{few} | {many} | {}", pairs.ratios(|turn| turn.cpu_ms))
    };
    let heads = lines
        .each_ref()
        .map(|line| format!("{} runs wait, {} keys", line.waiting(), line.keys));
    Ok(format!(
        "| three nodes together | {} | ratio |\n|---|---|---|---|\n\
         | CPU of a start that waits, ms | {} |\n\
         | CPU of a termination that admits a run, ms | {} |\n\
         | idle CPU, % of a core | {} |\n| idle memory, MiB | {} |\n",
        heads.join(" | "),
        cpu(&starts),
        cpu(&admissions),
        sums(|node| node.percent_of_core),
        sums(|node| node.resident_mib),
    ))
}
