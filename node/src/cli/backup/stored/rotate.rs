//! Deletes the backups that do not stay, and what only they need.

use super::chunks::{self, Chunk};
use super::lease::{DELETES, Lease};
use super::{StoredBackup, StoredSeries};
use crate::cli::Failure;
use crate::cli::backup::series::Keep;
use futures::{StreamExt, TryStreamExt, stream};
use std::collections::BTreeSet;
use steadfast_objects::{StoreError, list_all};
use steadfast_sdk::client::ClientProfile;

/// The name of each piece of the log begins with an index that none of its entries exceeds.
pub(super) const LOG: &str = "log";
const INDEX_DIGITS: usize = 20;
/// Limits the deletions that are on their way. A day of the log has up to 100,000 pieces.
const DELETIONS_MAX: usize = 16;
const PAGE_NAMES: usize = 1_000;

impl StoredSeries {
    /// Deletes the backups that do not stay beside a new one.
    pub(in crate::cli::backup) async fn rotate(
        &self,
        new: StoredBackup,
        keep: Keep,
        profile: &ClientProfile,
    ) -> Result<(), Failure> {
        let deleted = Box::pin(self.delete_old(new, keep, profile)).await;
        deleted.map_err(|why| {
            let url = new.url_in(self);
            Failure::failed(format!(
                "the backup {url} is complete, but old ones cannot be deleted: {why}"
            ))
        })
    }

    async fn delete_old(
        &self,
        new: StoredBackup,
        keep: Keep,
        profile: &ClientProfile,
    ) -> Result<(), Failure> {
        let all: BTreeSet<StoredBackup> = self.backups().await?.into_iter().collect();
        // Each command keeps the newest that it sees, so two commands never delete all.
        let kept = keep.among(&all, |backup| backup.time);
        let old = all.difference(&kept).filter(|old| **old != new);
        self.delete(old.map(|old| old.object()).collect()).await?;
        if let Some(oldest) = all.iter().rev().take(keep.last()).next_back() {
            self.delete_log_until(oldest.index).await?;
        }
        let lease = Lease::take(&self.store, DELETES).await?;
        lease.during(self.release_unused(&lease, profile)).await
    }

    async fn delete(&self, names: Vec<String>) -> Result<(), StoreError> {
        let deletions: Vec<_> = names.iter().map(|name| self.store.delete(name)).collect();
        let deletions = stream::iter(deletions).buffered(DELETIONS_MAX);
        deletions.try_collect().await
    }

    async fn delete_log_until(&self, index: u64) -> Result<(), StoreError> {
        let index_of = |name: &str| {
            let digits = name.get(LOG.len() + 1..)?.get(..INDEX_DIGITS)?;
            digits.parse::<u64>().ok()
        };
        let mut after = None;
        loop {
            let page = self.store.list(LOG, after.as_deref(), PAGE_NAMES).await?;
            let mut names: Vec<String> = page.into_iter().map(|object| object.name).collect();
            after = names.get(PAGE_NAMES - 1).cloned();
            let is_last = after.is_none() || names.iter().any(|name| index_of(name) > Some(index));
            names.retain(|name| index_of(name).is_some_and(|end| end <= index));
            self.delete(names).await?;
            if is_last {
                return Ok(());
            }
        }
    }

    /// Deletes the files that no backup names, and releases the packs that none needs.
    async fn release_unused(&self, lease: &Lease, profile: &ClientProfile) -> Result<(), Failure> {
        if !lease.others().await?.is_empty() {
            tracing::info!("another backup may be running, so unused files stay until the next");
            return Ok(());
        }
        let (mut used, mut begun) = (BTreeSet::new(), Vec::new());
        for backup in self.backups().await? {
            let record = match self.record(backup).await {
                Err(StoreError::NotFound(_)) => continue,
                Err(StoreError::Damaged(why)) => {
                    tracing::warn!("{why}; unused files stay as long as that backup");
                    return Ok(());
                }
                record => record?,
            };
            used.extend(record.manifest.files().map(|file| file.name.clone()));
            begun.extend(record.origin.begun_unix_ms);
        }
        let Some(since) = begun.into_iter().min() else {
            return Ok(());
        };
        lease.check()?;
        self.hold().move_to(profile, since).await;
        let objects = list_all(&*self.store, chunks::FOLDER).await?;
        let mut unused: Vec<String> = objects.into_iter().map(|object| object.name).collect();
        unused.retain(|name| Chunk::parse(name).is_some_and(|chunk| !used.contains(&chunk.file)));
        for names in unused.chunks(DELETIONS_MAX) {
            lease.check()?;
            self.delete(names.to_vec()).await?;
        }
        Ok(())
    }
}
