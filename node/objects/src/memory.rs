//! A store in memory, for tests and the simulator.

use crate::store::{check_name, check_put, prefix_of, slice};
use crate::{Answer, Listed, Store, StoreError};
use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::{Bound, Range};
use std::sync::Arc;
use std::time::SystemTime;

type Objects = BTreeMap<String, (Bytes, SystemTime)>;

/// A store in memory. Clones share the objects. A call does all its work when it is first polled.
#[derive(Clone)]
pub struct MemoryStore {
    /// The objects, and the number of requests.
    state: Arc<Mutex<(Objects, u64)>>,
    clock: Arc<dyn Fn() -> SystemTime + Send + Sync>,
}

impl MemoryStore {
    #[must_use]
    pub fn new() -> Self {
        Self::with_clock(SystemTime::now)
    }

    /// Takes [`Listed::written_at`] from a clock.
    pub fn with_clock(clock: impl Fn() -> SystemTime + Send + Sync + 'static) -> Self {
        Self {
            state: Arc::default(),
            clock: Arc::new(clock),
        }
    }

    /// Returns all objects. This counts as no request.
    #[must_use]
    pub fn objects(&self) -> BTreeMap<String, Bytes> {
        let state = self.state.lock();
        let objects = state.0.iter();
        objects
            .map(|(name, (bytes, _))| (name.clone(), bytes.clone()))
            .collect()
    }

    /// Returns the number of calls so far.
    #[must_use]
    pub fn requests(&self) -> u64 {
        self.state.lock().1
    }

    fn request<T>(
        &self,
        name: &str,
        work: impl FnOnce(&mut Objects, String) -> Result<T, StoreError> + Send + 'static,
    ) -> Answer<T> {
        let (state, name) = (self.state.clone(), name.to_owned());
        Box::pin(async move {
            let mut state = state.lock();
            state.1 += 1;
            work(&mut state.0, name)
        })
    }
}

impl Default for MemoryStore {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for MemoryStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MemoryStore")
    }
}

impl Store for MemoryStore {
    fn url(&self) -> &str {
        "memory://store"
    }

    fn put(&self, name: &str, bytes: Bytes) -> Answer<()> {
        let clock = self.clock.clone();
        self.request(name, move |objects, name| {
            check_put(&name, &bytes)?;
            objects.insert(name, (bytes, clock()));
            Ok(())
        })
    }

    fn create(&self, name: &str, bytes: Bytes) -> Answer<()> {
        let clock = self.clock.clone();
        self.request(name, move |objects, name| {
            check_put(&name, &bytes)?;
            if objects.contains_key(&name) {
                return Err(StoreError::Exists(name));
            }
            objects.insert(name, (bytes, clock()));
            Ok(())
        })
    }

    fn get(&self, name: &str, range: Option<Range<u64>>) -> Answer<Bytes> {
        self.request(name, |objects, name| {
            check_name(&name)?;
            match objects.get(&name) {
                Some((bytes, _)) => slice(&name, bytes.clone(), range),
                None => Err(StoreError::NotFound(name)),
            }
        })
    }

    fn list(&self, folder: &str, after: Option<&str>, limit: usize) -> Answer<Vec<Listed>> {
        let after = after.unwrap_or_default().to_owned();
        self.request(folder, move |objects, folder| {
            let prefix = prefix_of(&folder)?;
            let from = Bound::Excluded(after.max(prefix.clone()));
            let below = objects
                .range((from, Bound::Unbounded))
                .take_while(|(name, _)| name.starts_with(&prefix));
            let listed = below.map(|(name, (bytes, written_at))| Listed {
                name: name.clone(),
                bytes: bytes.len() as u64,
                written_at: *written_at,
            });
            Ok(listed.take(limit).collect())
        })
    }

    fn delete(&self, name: &str) -> Answer<()> {
        self.request(name, |objects, name| {
            check_name(&name)?;
            objects.remove(&name);
            Ok(())
        })
    }
}
