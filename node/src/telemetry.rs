//! Counters and gauges, as `/metrics` shows them.

mod help;

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use steadfast_engine::Mutation;
use steadfast_raft::Watchdog;

/// Limits the pairs of method and code that are counted. Temporal's services have far fewer.
const RPC_KINDS: usize = 4_096;
/// Limits the namespaces with counters of their own. The others share the empty name.
const NAMESPACES: usize = 1_000;

/// The upper bounds of the duration buckets, in microseconds and as Prometheus shows them. The last
/// bucket takes all longer calls.
const BUCKETS: [(u64, &str); 13] = [
    (1_000, "0.001"),
    (2_500, "0.0025"),
    (5_000, "0.005"),
    (10_000, "0.01"),
    (25_000, "0.025"),
    (50_000, "0.05"),
    (100_000, "0.1"),
    (250_000, "0.25"),
    (500_000, "0.5"),
    (1_000_000, "1"),
    (2_500_000, "2.5"),
    (10_000_000, "10"),
    (u64::MAX, "+Inf"),
];

/// A number that only grows.
#[derive(Debug, Default)]
pub struct Counter(Arc<AtomicU64>);

impl Counter {
    pub fn add(&self, amount: u64) {
        self.0.fetch_add(amount, Ordering::Relaxed);
    }

    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// The counters of this node since its start.
#[derive(Debug, Default)]
pub struct Telemetry {
    /// Mutations proposed here.
    pub proposals: Counter,
    /// Log entries proposed here.
    pub entries: Counter,
    /// Proposals and large requests refused because too much was in progress.
    pub overloaded: Counter,
    /// Pauses of the proposer, because the overlay waited for the keeper.
    pub write_pauses: Counter,
    /// Proposals whose outcome stayed unknown.
    pub unknown: Counter,
    /// Linearizable reads.
    pub reads: Counter,
    /// Polls that got a task or a query.
    pub polls_answered: Counter,
    /// Polls that ended empty.
    pub polls_empty: Counter,
    /// Claims proposed for waiting polls.
    pub claims: Counter,
    /// Reservations sent with proposals.
    pub reservations: Counter,
    /// Tasks handed back because their poller left.
    pub returned: Counter,
    /// Mutations, calls, tasks and threads that panicked.
    pub panics: Counter,
    /// Times that nodes were found to hold different states.
    pub digest_mismatches: Counter,
    /// Times that this node's state was replaced by that of the majority.
    pub rebuilds: Counter,
    /// How late the last due item was proposed, in microseconds.
    pub due_lag_micros: AtomicU64,
    /// The most steps of work that one mutation has done.
    pub mutation_steps_max: AtomicU64,
    mutations: Mutex<BTreeMap<&'static str, u64>>,
    rpcs: Mutex<BTreeMap<(String, i32), Rpc>>,
    /// The number of calls by namespace and code.
    namespaces: Mutex<BTreeMap<String, BTreeMap<i32, u64>>>,
}

#[derive(Debug, Default, Clone, Copy)]
struct Rpc {
    count: u64,
    micros: u64,
    /// The number of calls in each of [`BUCKETS`]. A call counts only in the first bucket that fits.
    buckets: [u64; BUCKETS.len()],
}

impl Telemetry {
    /// Returns counters that include the panics which the watchdog sees.
    pub(crate) fn new(watchdog: &Watchdog) -> Self {
        Self {
            panics: Counter(watchdog.panics()),
            ..Self::default()
        }
    }

    /// Counts mutations of a batch, by kind.
    pub fn applied<'a>(&self, mutations: impl Iterator<Item = &'a Mutation>) {
        let mut counts = self.mutations.lock();
        for mutation in mutations {
            *counts.entry(mutation.name()).or_default() += 1;
        }
    }

    /// Counts a finished call: method, gRPC code, microseconds.
    pub fn rpc(&self, method: &str, code: i32, micros: u64) {
        let mut rpcs = self.rpcs.lock();
        let full = rpcs.len() >= RPC_KINDS;
        let key = (method.to_owned(), code);
        let rpc = match rpcs.get_mut(&key) {
            Some(rpc) => rpc,
            None if full => return,
            None => rpcs.entry(key).or_default(),
        };
        rpc.count += 1;
        rpc.micros = rpc.micros.saturating_add(micros);
        let bucket = BUCKETS.iter().position(|(most, _)| micros <= *most);
        rpc.buckets[bucket.unwrap_or(BUCKETS.len() - 1)] += 1;
    }

    /// Counts a finished call of a namespace. `exists` is asked about a name that is new here,
    /// because callers must not choose the names on the metrics page.
    pub fn namespace_rpc(&self, name: &str, code: i32, exists: impl FnOnce(&str) -> bool) {
        if !name.is_empty()
            && let Some(codes) = self.namespaces.lock().get_mut(name)
        {
            *codes.entry(code).or_default() += 1;
            return;
        }
        if !exists(name) {
            return;
        }
        let mut namespaces = self.namespaces.lock();
        let name = if namespaces.len() < NAMESPACES {
            name
        } else {
            ""
        };
        let codes = namespaces.entry(name.to_owned()).or_default();
        *codes.entry(code).or_default() += 1;
    }

    /// Writes all counters into a page.
    pub fn render(&self, page: &mut Page) {
        let counters: [(&str, &Counter); 14] = [
            ("proposals_total", &self.proposals),
            ("entries_total", &self.entries),
            ("overloaded_total", &self.overloaded),
            ("write_pauses_total", &self.write_pauses),
            ("unknown_total", &self.unknown),
            ("reads_total", &self.reads),
            ("polls_answered_total", &self.polls_answered),
            ("polls_empty_total", &self.polls_empty),
            ("claims_total", &self.claims),
            ("reservations_total", &self.reservations),
            ("tasks_returned_total", &self.returned),
            ("panics_total", &self.panics),
            ("digest_mismatches_total", &self.digest_mismatches),
            ("rebuilds_total", &self.rebuilds),
        ];
        for (name, counter) in counters {
            page.counter(name, counter.get());
        }
        page.gauge(
            "due_lag_microseconds",
            self.due_lag_micros.load(Ordering::Relaxed),
        );
        page.gauge(
            "mutation_steps_max",
            self.mutation_steps_max.load(Ordering::Relaxed),
        );
        let mutations = self.mutations.lock().clone();
        page.family("mutations_total", "counter");
        for (kind, count) in mutations {
            page.sample("mutations_total", &format!("kind=\"{kind}\""), count);
        }
        let rpcs = self.rpcs.lock().clone();
        page.family("rpcs_total", "counter");
        for ((method, code), rpc) in &rpcs {
            page.sample(
                "rpcs_total",
                &format!("method=\"{method}\",code=\"{code}\""),
                rpc.count,
            );
        }
        page.family("rpc_microseconds_total", "counter");
        for ((method, code), rpc) in &rpcs {
            page.sample(
                "rpc_microseconds_total",
                &format!("method=\"{method}\",code=\"{code}\""),
                rpc.micros,
            );
        }
        render_durations(&rpcs, page);
        page.family("namespace_rpcs_total", "counter");
        for (namespace, codes) in self.namespaces.lock().iter() {
            let namespace = escaped(namespace);
            for (code, count) in codes {
                let labels = format!("namespace=\"{namespace}\",code=\"{code}\"");
                page.sample("namespace_rpcs_total", &labels, *count);
            }
        }
    }
}

/// Escapes a text for the label of a Prometheus metric.
fn escaped(text: &str) -> String {
    let text = text.replace('\\', "\\\\");
    text.replace('"', "\\\"").replace('\n', "\\n")
}

/// Writes a histogram for each method, with all its codes.
fn render_durations(rpcs: &BTreeMap<(String, i32), Rpc>, page: &mut Page) {
    let mut methods: BTreeMap<&str, Rpc> = BTreeMap::new();
    for ((method, _), rpc) in rpcs {
        let whole = methods.entry(method).or_default();
        whole.count += rpc.count;
        whole.micros = whole.micros.saturating_add(rpc.micros);
        for (sum, count) in whole.buckets.iter_mut().zip(rpc.buckets) {
            *sum += count;
        }
    }
    page.family("rpc_duration_seconds", "histogram");
    for (method, rpc) in methods {
        let label = format!("method=\"{method}\"");
        let mut so_far = 0;
        for ((_, most), count) in BUCKETS.iter().zip(rpc.buckets) {
            so_far += count;
            let labels = format!("{label},le=\"{most}\"");
            page.sample("rpc_duration_seconds_bucket", &labels, so_far);
        }
        let (whole, rest) = (rpc.micros / 1_000_000, rpc.micros % 1_000_000);
        page.line(format_args!(
            "steadfast_rpc_duration_seconds_sum{{{label}}} {whole}.{rest:06}"
        ));
        page.sample("rpc_duration_seconds_count", &label, rpc.count);
    }
}

/// A page of metrics in Prometheus' text format.
#[derive(Debug, Default)]
pub struct Page(String);

impl Page {
    /// Begins a family of samples. Names get the prefix `steadfast_`.
    pub fn family(&mut self, name: &str, kind: &str) {
        if let Some(help) = help::of(name) {
            self.line(format_args!("# HELP steadfast_{name} {help}"));
        }
        self.line(format_args!("# TYPE steadfast_{name} {kind}"));
    }

    /// Adds one sample with labels.
    pub fn sample(&mut self, name: &str, labels: &str, value: u64) {
        self.line(format_args!("steadfast_{name}{{{labels}}} {value}"));
    }

    /// Adds a number that only grows.
    pub fn counter(&mut self, name: &str, value: u64) {
        self.family(name, "counter");
        self.line(format_args!("steadfast_{name} {value}"));
    }

    /// Adds a number that can also fall.
    pub fn gauge(&mut self, name: &str, value: u64) {
        self.family(name, "gauge");
        self.line(format_args!("steadfast_{name} {value}"));
    }

    #[must_use]
    pub fn done(self) -> String {
        self.0
    }

    fn line(&mut self, line: std::fmt::Arguments<'_>) {
        // Writing into a String cannot fail.
        let written = writeln!(self.0, "{line}");
        assert!(written.is_ok(), "a string takes all text");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_calls_of_namespaces_that_exist_are_counted() {
        let telemetry = Telemetry::default();
        for (name, code) in [("a", 0), ("a", 5), ("a", 0), ("a\"\\\n", 0), ("none", 5)] {
            telemetry.namespace_rpc(name, code, |name| name != "none");
        }
        let mut page = Page::default();
        telemetry.render(&mut page);
        let page = page.done();
        let counted = page
            .lines()
            .filter_map(|line| line.strip_prefix("steadfast_namespace_"));
        let counted: Vec<&str> = counted.collect();
        assert_eq!(
            counted,
            [
                r#"rpcs_total{namespace="a",code="0"} 2"#,
                r#"rpcs_total{namespace="a",code="5"} 1"#,
                r#"rpcs_total{namespace="a\"\\\n",code="0"} 1"#,
            ]
        );
    }

    #[test]
    fn durations_are_a_histogram_over_all_codes() {
        let telemetry = Telemetry::default();
        for (code, micros) in [(0, 900), (0, 1_000), (14, 3_000_000), (0, 60_000_000)] {
            telemetry.rpc("Start", code, micros);
        }
        let mut page = Page::default();
        telemetry.render(&mut page);
        let page = page.done();
        for line in [
            "# HELP steadfast_rpc_duration_seconds Duration of calls by method",
            "steadfast_rpc_duration_seconds_bucket{method=\"Start\",le=\"0.001\"} 2",
            "steadfast_rpc_duration_seconds_bucket{method=\"Start\",le=\"2.5\"} 2",
            "steadfast_rpc_duration_seconds_bucket{method=\"Start\",le=\"10\"} 3",
            "steadfast_rpc_duration_seconds_bucket{method=\"Start\",le=\"+Inf\"} 4",
            "steadfast_rpc_duration_seconds_sum{method=\"Start\"} 63.001900",
            "steadfast_rpc_duration_seconds_count{method=\"Start\"} 4",
        ] {
            assert!(page.lines().any(|found| found == line), "{line} in\n{page}");
        }
        let families = page.matches("# TYPE").count();
        assert_eq!(page.matches("# HELP").count(), families, "{page}");
    }

    #[test]
    fn namespaces_beyond_the_limit_are_counted_together() {
        let telemetry = Telemetry::default();
        for number in 0..NAMESPACES + 2 {
            telemetry.namespace_rpc(&number.to_string(), 0, |_| true);
        }
        let namespaces = telemetry.namespaces.lock();
        assert_eq!((namespaces.len(), namespaces[""][&0]), (NAMESPACES + 1, 2));
    }
}
