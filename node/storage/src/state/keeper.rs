//! The keeper writes frozen overlays to disk, outside the apply thread.
//!
//! For each frozen overlay, in order, the keeper writes a delta file and adds it to the manifest,
//! which makes the mark durable. Then it drops the overlay and updates the index. In between, it
//! fills the index and merges layers. Merges run at a limited rate, and only while the disk has room
//! for them. An idle keeper checks the files.

use super::delta::Delta;
use super::fault::StateError;
use super::file_check::{CHECK_STEP_BYTES, SlowCheck};
use super::files::PinnedManifest;
use super::fronts::FrontWriter;
use super::merge::{FileMerge, found_no_room, temporary_path};
use super::merge_plan::{MergePlanner, Situation, is_behind};
use super::record::Record;
use super::room::Room;
use super::shared::Shared;
use super::stored::Stored;
use super::table_writer::remove_file;
use crate::damage::CHECK_INTERVAL_MIN;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Limits the bytes that a step of a merge reads. The pause after a step is proportional to its
/// bytes.
const MERGE_STEP_BYTES: u64 = 256 * 1024;
/// While overlays wait, one step of this many goes to the merges.
const MERGE_STEP_INTERVAL: u64 = 4;
/// While merges are behind, only one step of this many goes to the overlays. So the writer slows down.
const BEHIND_STEP_INTERVAL: u64 = 16;
/// Limits the merges that have begun a file. A merge of newer layers interrupts the one before.
const MERGES_MAX: usize = 3;
/// The check of all files reads at this share of a merge's rate.
const CHECK_RATE_DIVISOR: u64 = 4;
/// An idle keeper looks this often whether a waiting merge has room, or a replaced file is free.
const ROOM_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Does the background work of a [`StateStore`](super::StateStore). Each store needs exactly one
/// running keeper, because nothing becomes durable without it.
#[derive(Debug)]
pub struct Keeper<R> {
    shared: Arc<Shared<R>>,
    delta: Option<Box<Delta<R>>>,
    /// Only the last one advances. It has the newest layers, so the places of the others stay.
    merges: Vec<FileMerge>,
    planner: MergePlanner,
    fronts: FrontWriter,
    check: SlowCheck,
    files_are_pinned: bool,
    generation: u64,
    steps: u64,
}

/// The result of a keeper's step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeeperStep {
    /// The keeper has worked, and there may be more work.
    Worked,
    /// The keeper has done a part of a merge. The next part is due after this pause. Other work
    /// need not wait.
    Rest(Duration),
    /// There is no work until the keeper is woken.
    Idle,
    Stopped,
}

impl<R: Record> Keeper<R> {
    pub(crate) fn new(shared: Arc<Shared<R>>) -> Self {
        let generation = shared.current().generation;
        Self {
            shared,
            delta: None,
            merges: Vec::new(),
            planner: MergePlanner::default(),
            fronts: FrontWriter::default(),
            check: SlowCheck::default(),
            files_are_pinned: false,
            generation,
            steps: 0,
        }
    }

    /// Works until the store is stopped or all its handles are dropped. Blocks, so it needs its own
    /// thread.
    ///
    /// # Errors
    /// [`StateError`]. The node must then stop, because nothing more becomes durable.
    pub fn run(mut self) -> Result<(), StateError> {
        loop {
            match self.timed_step()? {
                KeeperStep::Worked => {}
                KeeperStep::Rest(pause) => self.shared.wake.wait(Some(pause)),
                KeeperStep::Idle => self.shared.wake.wait(Some(CHECK_INTERVAL_MIN)),
                KeeperStep::Stopped => return Ok(()),
            }
        }
    }

    /// Does the same as [`Keeper::run`], on a task that yields between steps. For simulations.
    pub async fn run_on_task(mut self) -> Result<(), StateError> {
        loop {
            match self.timed_step()? {
                KeeperStep::Worked => tokio::task::yield_now().await,
                KeeperStep::Rest(pause) => {
                    tokio::select! {
                        () = tokio::time::sleep(pause) => {}
                        () = self.shared.wake.woken() => {}
                    }
                }
                KeeperStep::Idle => self.shared.wake.woken().await,
                KeeperStep::Stopped => return Ok(()),
            }
        }
    }

    /// Does a step. Instead of idling, checks files, or rests while it waits for something that
    /// wakes nobody.
    fn timed_step(&mut self) -> Result<KeeperStep, StateError> {
        let step = self.step()?;
        if step != KeeperStep::Idle {
            return Ok(step);
        }
        let checked = self.check.step(&self.shared.stored());
        if checked.inspect_err(|error| self.fail(error))? {
            return Ok(self.rest(CHECK_STEP_BYTES * CHECK_RATE_DIVISOR));
        }
        Ok(
            match self.planner.lacking_bytes > 0 || self.files_are_pinned {
                true => KeeperStep::Rest(ROOM_CHECK_INTERVAL),
                false => KeeperStep::Idle,
            },
        )
    }

    /// Does all remaining work without pauses, except for checks. For tests and tools.
    pub fn settle(&mut self) -> Result<(), StateError> {
        loop {
            match self.step()? {
                KeeperStep::Worked | KeeperStep::Rest(_) => {}
                KeeperStep::Idle | KeeperStep::Stopped => return Ok(()),
            }
        }
    }

    /// Checks all files at once. For tests and tools.
    pub fn check_files(&mut self) -> Result<(), StateError> {
        PinnedManifest(self.shared.stored()).check()
    }

    /// Does a limited part of the work.
    ///
    /// # Errors
    /// The same as [`Keeper::run`]. After an error, the keeper must be dropped.
    pub fn step(&mut self) -> Result<KeeperStep, StateError> {
        self.try_step().inspect_err(|error| self.fail(error))
    }

    fn fail(&self, error: &StateError) {
        self.shared.stored().cache.note(error);
        self.shared.stop();
    }

    fn try_step(&mut self) -> Result<KeeperStep, StateError> {
        if self.shared.is_stopping() {
            return Ok(KeeperStep::Stopped);
        }
        let (generation, stored, frozen) = {
            let current = self.shared.current();
            let frozen = current.frozen.last().cloned();
            (current.generation, current.stored.clone(), frozen)
        };
        stored.cache.take_fault()?;
        // Unfinished work belongs to the state that an install has replaced.
        if std::mem::replace(&mut self.generation, generation) != generation {
            (self.delta, self.planner) = (None, MergePlanner::default());
            self.drop_merges()?;
        }
        if let Some(frozen) = frozen.filter(|_| self.delta.is_none()) {
            self.delta = Some(Box::new(Delta::start(
                &self.shared,
                frozen,
                stored.clone(),
            )?));
        }
        self.steps += 1;
        let oldest = self.merges.first().map(|merge| &merge.plan);
        let is_behind = is_behind(&stored.manifest, &self.shared.options, oldest);
        let is_merge_turn = match is_behind {
            true => !self.steps.is_multiple_of(BEHIND_STEP_INTERVAL),
            false => self.steps.is_multiple_of(MERGE_STEP_INTERVAL),
        };
        if let Some(mut delta) = self.delta.take_if(|_| !is_merge_turn) {
            match delta.step()? {
                true => self.delta = Some(delta),
                false => self.publish_delta(*delta)?,
            }
            return Ok(KeeperStep::Worked);
        }
        let state = (generation, stored.manifest.mark);
        if self.delta.is_none() && self.fronts.step(&self.shared, state, &stored)? {
            return Ok(KeeperStep::Worked);
        }
        let step = match self.merge_step(&stored) {
            Err(error) if found_no_room(&error) => self.give_up(&stored)?,
            step => step?,
        };
        let hurries = self.delta.is_some() || is_behind && step != KeeperStep::Idle;
        Ok(if hurries { KeeperStep::Worked } else { step })
    }

    /// Adds the delta file to the manifest, which makes the mark durable.
    fn publish_delta(&mut self, mut delta: Delta<R>) -> Result<(), StateError> {
        let shared = &self.shared;
        let mut files = shared.files();
        let Some(manifest) = shared.manifest_of(self.generation) else {
            return Ok(());
        };
        // The overlay is freed at the end, outside the locks.
        let (frozen, indexed) = (delta.frozen.clone(), std::mem::take(&mut delta.indexed));
        let stored = Arc::new(delta.finish(&mut files, manifest)?);
        files.save(&stored)?;
        let layer = stored.manifest.layers.last();
        let bytes = layer.map_or(0, |layer| layer.file_bytes());
        shared.counts.deltas_written.fetch_add(1, Ordering::Relaxed);
        let delta_bytes = &shared.counts.delta_bytes;
        delta_bytes.fetch_add(bytes, Ordering::Relaxed);
        {
            let mut current = shared.current();
            Arc::make_mut(&mut current).drop_oldest_frozen(stored.clone());
            shared.frozen.send_replace(current.frozen.len());
            shared.room.notify_all();
        }
        shared.announce(&stored.manifest);
        drop(files);
        shared
            .leftovers
            .lock()
            .count_mark(&*shared.disk, &shared.dir)?;
        self.fronts
            .follow(shared, (self.generation, frozen.mark), indexed);
        Ok(())
    }

    fn merge_step(&mut self, stored: &Stored) -> Result<KeeperStep, StateError> {
        self.start_merge(stored)?;
        let Some(merge) = self.merges.last_mut() else {
            return Ok(KeeperStep::Idle);
        };
        if Room::measure(&self.shared).beyond(merge.plan.reserve) == 0 {
            return self.give_up(stored);
        }
        let (bytes, needs_more) = merge.step(MERGE_STEP_BYTES)?;
        if let Some(merge) = self.merges.pop_if(|_| !needs_more) {
            self.publish_merged(merge)?;
        }
        Ok(self.rest(bytes))
    }

    /// Removes replaced files, and begins the next file of a merge if one is due.
    fn start_merge(&mut self, stored: &Stored) -> Result<(), StateError> {
        let busy_layers = self.merges.last().map_or(0, |merge| merge.plan.inputs.end);
        // Any further merge has two layers or more.
        let has_few_layers = busy_layers > 0 && stored.layers.len() < busy_layers + 2;
        if self.merges.len() == MERGES_MAX || has_few_layers {
            return Ok(());
        }
        let shared = &self.shared;
        self.check.release_replaced(stored);
        self.files_are_pinned = shared.files().sweep()? > stored.tables().count();
        let situation = Situation {
            busy_layers,
            room: Room::measure(shared),
            files_are_pinned: self.files_are_pinned,
        };
        let plan = self
            .planner
            .next(&stored.manifest, &shared.options, situation);
        let lacking = &shared.counts.merge_lacking_bytes;
        lacking.store(self.planner.lacking_bytes, Ordering::Relaxed);
        if let Some(plan) = plan {
            let path = temporary_path(&shared.dir, self.merges.len());
            self.merges
                .push(FileMerge::start(stored, plan, path, shared.options)?);
        }
        Ok(())
    }

    /// Adds a merged file to the manifest, and drops the files that it replaces.
    fn publish_merged(&mut self, merge: FileMerge) -> Result<(), StateError> {
        let shared = &self.shared;
        let mut files = shared.files();
        let Some(manifest) = shared.manifest_of(self.generation) else {
            return Ok(());
        };
        let is_last = merge.is_last();
        let (stored, bytes) = merge.finish(&mut files, manifest, &shared.options)?;
        let stored = Arc::new(stored);
        files.save(&stored)?;
        if is_last && stored.layers.len() == 1 {
            self.planner = MergePlanner::default();
        }
        Arc::make_mut(&mut shared.current()).stored = stored;
        let counts = &shared.counts;
        counts.merges.fetch_add(is_last.into(), Ordering::Relaxed);
        counts.merge_bytes.fetch_add(bytes, Ordering::Relaxed);
        Ok(())
    }

    fn give_up(&mut self, stored: &Stored) -> Result<KeeperStep, StateError> {
        tracing::warn!("a rewrite of the state ran out of disk space; the node tries again later");
        self.planner.give_up(stored.manifest.mark);
        self.drop_merges().map(|()| KeeperStep::Worked)
    }

    /// Drops the unfinished files of all merges. Their finished files stay.
    fn drop_merges(&mut self) -> Result<(), StateError> {
        self.merges.clear();
        let mut paths = (0..MERGES_MAX).map(|number| temporary_path(&self.shared.dir, number));
        paths.try_for_each(|path| remove_file(&*self.shared.disk, &path))
    }

    /// Returns the pause that keeps the reading of these bytes within the rate of merges.
    fn rest(&self, bytes: u64) -> KeeperStep {
        let rate = self.shared.options.merge_bytes_per_second.max(1);
        KeeperStep::Rest(Duration::from_micros(
            bytes.saturating_mul(1_000_000) / rate,
        ))
    }
}
