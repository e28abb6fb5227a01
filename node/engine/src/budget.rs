//! A budget of work. It counts steps and not time, so all replicas stop at the same place.

use std::cell::Cell;

/// The steps of one mutation: some tens of milliseconds.
pub const MUTATION_STEPS: u64 = 100_000;

/// Counts the work of one mutation or one read. A step takes about a quarter of a microsecond, as
/// the check of one calendar against one time does.
///
/// A loop does at least one piece of its work, so that it advances with any budget. When the budget
/// is spent, it stores where it stopped and continues later.
#[derive(Debug)]
pub struct Budget {
    steps: u64,
    used: Cell<u64>,
}

impl Budget {
    #[must_use]
    pub const fn new(steps: u64) -> Self {
        Self {
            steps,
            used: Cell::new(0),
        }
    }

    pub fn spend(&self, steps: u64) {
        self.used.set(self.used.get().saturating_add(steps));
    }

    #[must_use]
    pub fn is_spent(&self) -> bool {
        self.used.get() >= self.steps
    }

    /// Returns the steps so far. The last piece of work can exceed the budget.
    #[must_use]
    pub fn used(&self) -> u64 {
        self.used.get()
    }
}
