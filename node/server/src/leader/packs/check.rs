//! Keeps new packs out of a wrong store. A mistyped prefix, or the empty folder of a disk that is not
//! mounted, takes any object, and the nodes would then drop their copies.

use super::Jobs;
use crate::packs::PackError;
use crate::readers::Lane;
use std::time::Duration;
use steadfast_engine::packs::sample_in_use;
use steadfast_objects::StoreError;

/// The store is wrong if it lacks this many packs. One lost pack must not stop the others.
const LOOKS_MAX: usize = 8;
const LOOK_LIMIT: Duration = Duration::from_secs(30);

impl Jobs<'_> {
    /// Fails if the cluster has packs, and the store has none of them.
    pub(super) async fn check_store(&mut self) -> Result<(), PackError> {
        let (store, view) = (&self.attached.store, self.core.view());
        // The URL is fixed while the node runs, but a folder can lose its disk.
        if self.has_found_pack && !store.url().starts_with("file:") {
            return Ok(());
        }
        let sample = move || sample_in_use(&view, LOOKS_MAX);
        let names = self.core.readers.slice(Lane::Long, sample).await??;
        for name in &names {
            match store.get(name, 0..1, LOOK_LIMIT).await {
                Ok(_) | Err(StoreError::TooShort(_)) => {
                    self.has_found_pack = true;
                    return Ok(());
                }
                Err(StoreError::NotFound(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        names.first().map_or(Ok(()), |name| {
            Err(PackError::Unavailable(format!(
                "{} lacks the packs of this cluster, such as {name}; check --object-store, and that \
                 a folder is mounted. If the packs are lost for good, store an empty object under \
                 that name",
                store.url()
            )))
        })
    }
}
