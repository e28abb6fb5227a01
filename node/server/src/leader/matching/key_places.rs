//! Knows which fairness keys of a list have no free place, so that the leader claims only activities
//! that may start. The engine decides; a wrong guess only costs a claim.

use std::collections::BTreeMap;
use std::sync::Arc;
use steadfast_engine::Fault;

/// What a choice reads from the state. All answers of one look come from the same view.
pub(super) trait ListState {
    /// Returns whether the task with this number is still in its list.
    fn is_waiting(&self, number: u64) -> Result<bool, Fault>;

    /// Returns the number of attempts that hold a place of this key.
    fn running(&self, key: &str) -> Result<u64, Fault>;
}

/// The places of the fairness keys of one list.
#[derive(Debug, Default)]
pub(super) struct KeyPlaces {
    /// The tasks whose claims the state does not show yet, by key.
    claimed: BTreeMap<Arc<str>, Vec<u64>>,
    /// The priorities in which a key is passed over until it has a free place.
    full: BTreeMap<Arc<str>, Vec<i32>>,
}

impl KeyPlaces {
    /// Returns whether a key has reached `limit`. Its lane of this priority then waits here.
    pub(super) fn holds_back(
        &mut self,
        (priority_key, key): (i32, &Arc<str>),
        limit: u64,
        state: &impl ListState,
    ) -> Result<bool, Fault> {
        let claimed = self.claimed.get(key).map_or(0, Vec::len);
        let is_full = state.running(key)? + claimed as u64 >= limit;
        if is_full {
            let lanes = self.full.entry(Arc::clone(key)).or_default();
            lanes.push(priority_key);
        }
        Ok(is_full)
    }

    pub(super) fn claim(&mut self, key: Arc<str>, number: u64) {
        self.claimed.entry(key).or_default().push(number);
    }

    /// Forgets the claims that were applied, and returns their keys. A claim of an outdated task has
    /// taken no place.
    pub(super) fn end_claims(&mut self, state: &impl ListState) -> Result<Vec<Arc<str>>, Fault> {
        let mut ended = Vec::new();
        for (key, numbers) in std::mem::take(&mut self.claimed) {
            for number in numbers {
                match state.is_waiting(number)? {
                    true => self.claim(Arc::clone(&key), number),
                    false => ended.push(Arc::clone(&key)),
                }
            }
        }
        Ok(ended)
    }

    /// Returns the lanes of a key that were held back.
    pub(super) fn reopen(&mut self, key: &str) -> Option<(Arc<str>, Vec<i32>)> {
        self.full.remove_entry(key)
    }
}
