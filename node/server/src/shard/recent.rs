//! Remembers when the latest keys were added.

use std::collections::{BTreeMap, VecDeque};
use tokio::time::Instant;

/// Holds up to `MAX` keys. One more replaces the oldest, which matters least.
#[derive(Debug)]
pub(super) struct Recent<K, const MAX: usize> {
    added: BTreeMap<K, Instant>,
    order: VecDeque<(K, Instant)>,
}

impl<K, const MAX: usize> Default for Recent<K, MAX> {
    fn default() -> Self {
        Self {
            added: BTreeMap::new(),
            order: VecDeque::new(),
        }
    }
}

impl<K: Ord + Clone, const MAX: usize> Recent<K, MAX> {
    pub(super) fn add(&mut self, key: K) {
        if self.order.len() >= MAX
            && let Some((oldest, at)) = self.order.pop_front()
            && self.added_at(&oldest) == Some(at)
        {
            self.added.remove(&oldest);
        }
        let now = Instant::now();
        self.added.insert(key.clone(), now);
        self.order.push_back((key, now));
    }

    pub(super) fn added_at(&self, key: &K) -> Option<Instant> {
        self.added.get(key).copied()
    }

    /// Returns whether the key was there.
    pub(super) fn remove(&mut self, key: &K) -> bool {
        self.added.remove(key).is_some()
    }
}
