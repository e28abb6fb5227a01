//! The metrics of a node, as `/metrics` shows them.

mod calls;
mod catalog;
mod labels;
mod latencies;
mod page;
mod work;

pub(crate) use calls::{Answered, OTHER_METHOD};
pub(crate) use labels::LABELS_MAX;
pub(crate) use latencies::Latencies;
pub use page::Page;
pub(crate) use work::task_type;

use prometheus::core::Collector;
use prometheus::process_collector::ProcessCollector;
use prometheus::{Histogram, IntCounterVec, IntGaugeVec};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use steadfast_engine::Mutation;
use steadfast_raft::Watchdog;

/// Returns the memory of this process as `/metrics` shows it, or 0. Reads files of `/proc`.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the gauge holds a number of bytes"
)]
pub(crate) fn resident_memory_bytes() -> u64 {
    let families = ProcessCollector::for_self().collect();
    let mut all = families.iter();
    let memory = all.find(|family| family.name() == "process_resident_memory_bytes");
    let memory = memory.and_then(|family| family.get_metric().first());
    memory.map_or(0, |memory| memory.get_gauge().get_value() as u64)
}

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
    /// Attempts of outgoing calls that have an outcome.
    pub outgoing_calls: Counter,
    /// Those of them that have failed.
    pub outgoing_call_errors: Counter,
    pub(crate) notifications_sent: Counter,
    /// Attempts that a retry follows.
    pub(crate) notifications_failed: Counter,
    pub(crate) notifications_dropped: Counter,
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
    pub(crate) leader_changes: Counter,
    /// When this node last sent a whole backup, in seconds since 1970, or 0.
    pub(crate) last_backup: AtomicU64,
    /// When this node healed its files at its start, in seconds since 1970, or 0.
    pub(crate) last_healing: AtomicU64,
    pub(crate) calls: calls::Calls,
    pub(crate) work: work::Work,
    pub(crate) series: Series,
}

/// The metrics of the node itself that have labels or buckets.
#[derive(Debug)]
pub(crate) struct Series {
    mutations: IntCounterVec,
    pub(crate) log_syncs: Histogram,
    pub(crate) applies: Histogram,
    reload_errors: IntGaugeVec,
}

impl Default for Series {
    fn default() -> Self {
        Self {
            mutations: catalog::counters("steadfast_mutations_total"),
            log_syncs: catalog::histogram("steadfast_log_fsync_seconds"),
            applies: catalog::histogram("steadfast_apply_seconds"),
            reload_errors: catalog::gauges("steadfast_reload_errors"),
        }
    }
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
        for mutation in mutations {
            let kinds = &self.series.mutations;
            kinds.with_label_values(&[mutation.name()]).inc();
        }
    }

    /// Counts a finished call: method, gRPC code, microseconds. No client may choose the method.
    pub fn rpc(&self, method: &str, code: i32, micros: u64) {
        self.calls.rpc(method, code, Duration::from_micros(micros));
    }

    /// Counts a finished call of a namespace. `exists` is asked about a name that is new here,
    /// because callers must not choose the names on the metrics page.
    pub fn namespace_rpc(&self, name: &str, code: i32, exists: impl FnOnce(&str) -> bool) {
        self.calls.namespace_rpc(name, code, exists);
    }

    /// Notes whether the last reload of a kind of file has failed.
    pub fn reloaded(&self, file: &'static str, has_failed: bool) {
        let errors = self.series.reload_errors.with_label_values(&[file]);
        errors.set(has_failed.into());
    }

    /// Writes all counters into a page.
    pub fn render(&self, page: &mut Page) {
        let counters = [
            ("leader_changes_total", &self.leader_changes),
            ("proposals_total", &self.proposals),
            ("entries_total", &self.entries),
            ("overloaded_total", &self.overloaded),
            ("write_pauses_total", &self.write_pauses),
            ("unknown_total", &self.unknown),
            ("reads_total", &self.reads),
            ("polls_answered_total", &self.polls_answered),
            ("polls_empty_total", &self.polls_empty),
            ("outgoing_calls_total", &self.outgoing_calls),
            ("outgoing_call_errors_total", &self.outgoing_call_errors),
            ("notifications_sent_total", &self.notifications_sent),
            ("notifications_failed_total", &self.notifications_failed),
            ("notifications_dropped_total", &self.notifications_dropped),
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
        if let seconds @ 1.. = self.last_backup.load(Ordering::Relaxed) {
            page.gauge("last_backup_timestamp_seconds", seconds);
        }
        let healed = self.last_healing.load(Ordering::Relaxed);
        page.gauge("last_healing_timestamp_seconds", healed);
        let own = &self.series;
        page.collect(&[
            &own.mutations,
            &own.log_syncs,
            &own.applies,
            &own.reload_errors,
        ]);
        self.calls.render(page);
        self.work.render(page);
    }
}
