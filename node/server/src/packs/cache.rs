//! Keeps decoded parts of packs, for the next page of a history and for the next search.

use parking_lot::Mutex;
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// What an item takes beside its value: its name twice, and its places in two maps.
const ITEM_BYTES: usize = 512;

/// An object and an offset in it. Objects never change, so no item becomes stale.
pub(super) type Place = (String, u64);
type Value = Arc<dyn Any + Send + Sync>;

#[derive(Debug)]
struct Item {
    value: Value,
    bytes: usize,
    last_use: Use,
}

/// The time of a use, and its number.
type Use = (Instant, u64);

#[derive(Debug, Default)]
struct Items {
    all: BTreeMap<Place, Item>,
    by_use: BTreeMap<Use, Place>,
    bytes: usize,
    uses: u64,
}

impl Items {
    fn remove(&mut self, place: &Place) -> Option<Item> {
        let item = self.all.remove(place)?;
        self.by_use.remove(&item.last_use);
        self.bytes -= item.bytes;
        Some(item)
    }

    fn insert(&mut self, place: Place, value: Value, bytes: usize) {
        self.uses += 1;
        self.bytes += bytes;
        let last_use = (Instant::now(), self.uses);
        self.by_use.insert(last_use, place.clone());
        let item = Item {
            value,
            bytes,
            last_use,
        };
        self.all.insert(place, item);
    }

    fn remove_oldest_while(&mut self, goes: impl Fn(&Self, Instant) -> bool) {
        while let Some(((used_at, _), place)) = self.by_use.first_key_value()
            && goes(self, *used_at)
        {
            self.remove(&place.clone());
        }
    }
}

/// Drops the items that were unused for the longest time. The newest item stays, whatever its size.
#[derive(Debug)]
pub(super) struct Cache {
    pub(super) bytes_max: usize,
    items: Mutex<Items>,
}

impl Cache {
    pub(super) fn new(bytes_max: usize) -> Self {
        let items = Mutex::default();
        Self { bytes_max, items }
    }

    pub(super) fn get<T: Any + Send + Sync>(&self, place: &Place) -> Option<Arc<T>> {
        let mut items = self.items.lock();
        let item = items.remove(place)?;
        items.insert(place.clone(), item.value.clone(), item.bytes);
        item.value.downcast().ok()
    }

    pub(super) fn insert(&self, place: Place, value: Value, bytes: usize) {
        let mut items = self.items.lock();
        items.remove(&place);
        items.insert(place, value, bytes + ITEM_BYTES);
        items.remove_oldest_while(|items, _| items.bytes > self.bytes_max && items.all.len() > 1);
    }

    pub(super) fn drop_unused(&self, unused: Duration) {
        let mut items = self.items.lock();
        items.remove_oldest_while(|_, used_at| used_at.elapsed() >= unused);
    }
}
