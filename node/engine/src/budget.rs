//! A budget of work. It counts steps and not time, so all replicas stop at the same place.

use crate::tables::Record;
use std::cell::Cell;

/// The steps of one mutation: some tens of milliseconds.
pub const MUTATION_STEPS: u64 = 100_000;
/// Limits work that cannot continue later, such as the commands of a workflow task or a reset. A
/// mutation that needs more is refused.
pub const MUTATION_STEPS_MAX: u64 = 8_000_000;
/// The steps of one slice of a read: a few milliseconds.
pub const SLICE_STEPS: u64 = 20_000;
/// The key of the dynamic configuration that makes the budget smaller than [`MUTATION_STEPS`].
pub const BUDGET_KEY: &str = "history.mutationBudget";

// The prices decide where a mutation stops, so a change of them needs a new engine version.
const RECORD_STEPS: u64 = 10;
const EVENT_STEPS: u64 = 4;
const BYTES_PER_STEP: u64 = 256;

/// Returns the price of reading or writing a record with this many bytes.
pub(crate) const fn record_steps(bytes: u64) -> u64 {
    RECORD_STEPS + bytes / BYTES_PER_STEP
}

/// Reads a value of [`BUDGET_KEY`].
pub(crate) fn parse(json: &str) -> Option<u64> {
    let steps = serde_json::from_str(json).ok();
    steps.filter(|steps| (1..=MUTATION_STEPS).contains(steps))
}

/// Counts the work of one mutation or one read. A step takes about a quarter of a microsecond, as
/// the check of one calendar against one time does.
///
/// A loop does at least one piece of its work, so that it advances with any budget. When the budget
/// is spent, it stores where it stopped and continues later.
#[derive(Debug)]
pub struct Budget {
    steps: u64,
    used: Cell<u64>,
    /// The steps of reads by key. They make long work pause, but no mutation is refused for them:
    /// its caller cannot read less.
    read: Cell<u64>,
    /// The steps of such reads under older rules, which do not pause for them.
    unpaid: Cell<u64>,
}

impl Budget {
    #[must_use]
    pub const fn new(steps: u64) -> Self {
        Self {
            steps,
            used: Cell::new(0),
            read: Cell::new(0),
            unpaid: Cell::new(0),
        }
    }

    /// Scales the size of a slice of work down if this budget is smaller than the default.
    pub(crate) fn slice(&self, most: usize) -> usize {
        let scaled = most as u64 * self.steps / MUTATION_STEPS;
        usize::try_from(scaled).unwrap_or(most).max(1)
    }

    /// Pays for a record with this many bytes.
    pub(crate) fn spend_record(&self, bytes: u64) {
        self.spend(record_steps(bytes));
    }

    /// Counts a record with this many bytes that was read by its key.
    pub(crate) fn count_read(&self, bytes: u64, is_paid: bool) {
        let steps = if is_paid { &self.read } else { &self.unpaid };
        steps.set(steps.get().saturating_add(record_steps(bytes)));
    }

    /// Pays for a record that a scan has returned.
    pub(crate) fn spend_scanned(&self, record: &Record) {
        self.spend_record(record.encoded_bytes());
        if let Record::HistoryBatch(batch) = record {
            self.spend(EVENT_STEPS * u64::from(batch.count));
        }
    }

    pub fn spend(&self, steps: u64) {
        self.used.set(self.used.get().saturating_add(steps));
    }

    #[must_use]
    pub fn is_spent(&self) -> bool {
        self.used.get().saturating_add(self.read.get()) >= self.steps
    }

    /// Returns all steps so far, with the reads by key. Only metrics may depend on it.
    pub(crate) fn measured(&self) -> u64 {
        let reads = self.read.get().saturating_add(self.unpaid.get());
        self.used.get().saturating_add(reads)
    }

    /// Returns the steps so far. The last piece of work can exceed the budget.
    #[must_use]
    pub fn used(&self) -> u64 {
        self.used.get()
    }
}
