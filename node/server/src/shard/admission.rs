//! Limits work in progress by bytes and by count, so that memory is bounded.

use super::Class;
use parking_lot::Mutex;
use std::sync::Arc;

/// Limit of mutations that are not applied yet.
pub(super) const MUTATIONS_MAX: usize = 4_096;
/// [`Class::Fills`] may use this many quarters of both limits. The rest is for [`Class::Drains`].
const FILLS_QUARTERS: usize = 3;

/// Counts admitted work: the mutations that are not applied yet, or the large requests.
#[derive(Debug, Clone)]
pub(crate) struct Admission {
    limit: Load,
    load: Arc<Mutex<Load>>,
}

#[derive(Debug, Default, Clone, Copy)]
struct Load {
    bytes: usize,
    count: usize,
}

/// Admitted work. Frees its room when dropped.
#[derive(Debug)]
pub(crate) struct Admitted {
    load: Arc<Mutex<Load>>,
    bytes: usize,
}

impl Admission {
    pub(crate) fn new(bytes: usize, count: usize) -> Self {
        Self {
            limit: Load { bytes, count },
            load: Arc::default(),
        }
    }

    /// Admits work, or returns `None` when a limit is reached.
    pub(crate) fn enter(&self, class: Class, bytes: usize) -> Option<Admitted> {
        let share = |limit: usize| match class {
            Class::Drains => limit,
            Class::Fills => limit / 4 * FILLS_QUARTERS,
        };
        let mut load = self.load.lock();
        let is_full =
            load.bytes + bytes > share(self.limit.bytes) || load.count >= share(self.limit.count);
        // Work above the limit would never be admitted otherwise.
        if is_full && load.count > 0 {
            return None;
        }
        load.bytes += bytes;
        load.count += 1;
        Some(Admitted {
            load: self.load.clone(),
            bytes,
        })
    }

    /// Returns the bytes and the count of the admitted work.
    pub(super) fn load(&self) -> (usize, usize) {
        let load = self.load.lock();
        (load.bytes, load.count)
    }
}

impl Drop for Admitted {
    fn drop(&mut self) {
        let mut load = self.load.lock();
        load.bytes -= self.bytes;
        load.count -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_fills_leaves_a_quarter_for_what_drains() {
        let admission = Admission::new(32 << 20, MUTATIONS_MAX);
        let fills: Vec<_> = std::iter::from_fn(|| admission.enter(Class::Fills, 1)).collect();
        assert_eq!(fills.len(), MUTATIONS_MAX / 4 * 3);
        let drains: Vec<_> = std::iter::from_fn(|| admission.enter(Class::Drains, 1)).collect();
        assert_eq!(drains.len(), MUTATIONS_MAX / 4);
        drop(drains);
        assert!(admission.enter(Class::Fills, 1).is_none());
        drop(fills);
        assert_eq!(admission.load(), (0, 0));
    }

    #[test]
    fn work_above_the_limit_is_admitted_only_alone() {
        let admission = Admission::new(100, MUTATIONS_MAX);
        let alone = admission.enter(Class::Drains, 101);
        assert!(alone.is_some() && admission.enter(Class::Drains, 1).is_none());
        drop(alone);
        let _small = admission.enter(Class::Drains, 1);
        assert!(admission.enter(Class::Drains, 101).is_none());
    }

    #[test]
    fn bytes_are_bounded_too() {
        let admission = Admission::new(32 << 20, MUTATIONS_MAX);
        let big = 4 << 20;
        let fills: Vec<_> = std::iter::from_fn(|| admission.enter(Class::Fills, big)).collect();
        assert_eq!(fills.len(), 6);
        assert!(admission.enter(Class::Drains, big).is_some());
    }
}
