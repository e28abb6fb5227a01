//! Deletes objects: those that the state has retired, and those that no mutation has named.
//!
//! Each decision reads the newest state, because a leader may have lost its office without knowing.

use super::{Did, Jobs, propose};
use crate::packs::PackError;
use crate::readers::Lane;
use crate::shard::View;
use futures::future::join_all;
use std::time::{Duration, SystemTime};
use steadfast_engine::Fault;
use steadfast_engine::packs::{self, PackStep, Retired};
use steadfast_engine::read::namespace::meta;
use tokio::time::Instant;

/// Limits the deletions in progress.
const AT_ONCE: usize = 16;
/// The objects of one request for a list, which is S3's limit.
const LISTED_MAX: usize = 1_000;
/// The first sweep of an office begins after this time, so that short offices sweep too.
const FIRST_SWEEP_AFTER: Duration = Duration::from_secs(600);

/// The walk through all objects of this cluster.
#[derive(Debug)]
pub(super) struct Sweep {
    next_at: Instant,
    /// The last object of the previous page.
    after: Option<String>,
}

impl Sweep {
    pub(super) fn new(every: Duration) -> Self {
        Self {
            next_at: Instant::now() + every.min(FIRST_SWEEP_AFTER),
            after: None,
        }
    }
}

/// Returns the only folder in which this cluster writes and deletes packs.
pub(super) fn folder(view: &View) -> Result<String, Fault> {
    Ok(format!("packs/{}/", meta(view)?.cluster_id))
}

impl Jobs<'_> {
    /// Deletes some of the objects that neither the state nor a backup needs any more.
    pub(super) async fn delete_retired(&self) -> Result<Did, PackError> {
        let (core, store) = (self.core, &self.attached.store);
        if packs::deletable(&core.view(), core.time.now(), 1)?.is_empty() {
            return Ok(Did::Nothing);
        }
        let view = core.read().await?;
        let retired = packs::deletable(&view, core.time.now(), core.sizes.batch(AT_ONCE))?;
        let folder = &folder(&view)?;
        drop(view);
        let delete = |retired: Retired| async move {
            if retired.is_own && retired.object.starts_with(folder) {
                store.delete(&retired.object).await?;
            }
            Ok::<_, PackError>(retired.object)
        };
        let (mut deleted, mut result) = (Vec::new(), Ok(Did::Something));
        for outcome in join_all(retired.into_iter().map(delete)).await {
            match outcome {
                Ok(name) => deleted.push(name),
                Err(error) => result = Err(error),
            }
        }
        if !deleted.is_empty() {
            propose(core, self.office, PackStep::Deleted(deleted)).await?;
        }
        result
    }

    /// Deletes what a failed attempt of this office has left, or looks at one page of all objects.
    pub(super) async fn sweep(&mut self) -> Result<Did, PackError> {
        if !self.doubtful.is_empty() {
            let names: Vec<_> = self.doubtful.iter().take(AT_ONCE).cloned().collect();
            let count = names.len();
            self.delete_unnamed(names).await?;
            self.doubtful.drain(..count);
            return Ok(Did::Something);
        }
        if Instant::now() < self.sweep.next_at {
            return Ok(Did::Nothing);
        }
        let (folder, sizes) = (folder(&self.core.view())?, self.attached.sizes);
        let (after, limit) = (self.sweep.after.clone(), self.core.sizes.batch(LISTED_MAX));
        let listed = self.attached.store.list(&folder, after.as_deref(), limit);
        let listed = listed.await?;
        let last = listed.get(limit - 1).map(|last| last.name.clone());
        let now = Duration::from_nanos(self.core.time.now().0.max(0).cast_unsigned());
        let old_at = SystemTime::UNIX_EPOCH + now.saturating_sub(sizes.unnamed_age);
        let old = listed.into_iter().filter(|it| it.written_at <= old_at);
        let names = old.map(|it| it.name);
        let own = names.filter(|name| name.starts_with(&folder) && name.ends_with(".pack"));
        self.delete_unnamed(own.collect()).await?;
        if last.is_none() {
            self.sweep.next_at = Instant::now() + sizes.sweep_every;
        }
        self.sweep.after = last;
        Ok(Did::Something)
    }

    /// Deletes those of these objects that the state does not know.
    async fn delete_unnamed(&self, names: Vec<String>) -> Result<(), PackError> {
        if names.is_empty() {
            return Ok(());
        }
        // A proposal with an unknown outcome may still name an object, but only before this empty step.
        propose(self.core, self.office, PackStep::Deleted(Vec::new())).await?;
        let view = self.core.view();
        let find = move || {
            let mut unnamed = Vec::new();
            for name in names {
                if !packs::is_named(&view, &name)? {
                    unnamed.push(name);
                }
            }
            Ok::<_, Fault>(unnamed)
        };
        let unnamed = self.core.readers.slice(Lane::Long, find).await??;
        for some in unnamed.chunks(AT_ONCE) {
            let deletions = some.iter().map(|name| self.attached.store.delete(name));
            for outcome in join_all(deletions).await {
                outcome?;
            }
        }
        Ok(())
    }
}
