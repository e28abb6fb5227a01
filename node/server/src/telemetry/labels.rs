//! Limits the values of a label that users choose.

use parking_lot::RwLock;
use std::borrow::Borrow;
use std::collections::BTreeMap;

/// Limits the namespaces, task queues and workflow types that have series of their own.
pub(crate) const LABELS_MAX: usize = 1_000;
/// Temporal's word for all values beyond the limit.
pub(super) const OMITTED: &str = "__omitted__";

/// The first [`LABELS_MAX`] keys since the start of the node, each with a value.
#[derive(Debug)]
pub(super) struct Admitted<K, V>(RwLock<BTreeMap<K, V>>);

impl<K, V> Default for Admitted<K, V> {
    fn default() -> Self {
        Self(RwLock::default())
    }
}

impl<K: Ord + Clone, V: Clone> Admitted<K, V> {
    pub(super) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        self.0.read().get(key).cloned()
    }

    /// Returns the value of a key, or `None` for a new key beyond the limit.
    pub(super) fn admit<Q>(&self, key: &Q, new: impl FnOnce() -> V) -> Option<V>
    where
        K: Borrow<Q>,
        Q: Ord + ToOwned<Owned = K> + ?Sized,
    {
        self.get(key).or_else(|| {
            let mut all = self.0.write();
            let has_room = all.len() < LABELS_MAX;
            has_room.then(|| all.entry(key.to_owned()).or_insert_with(new).clone())
        })
    }

    pub(super) fn keys(&self) -> Vec<K> {
        self.0.read().keys().cloned().collect()
    }
}
