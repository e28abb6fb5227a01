//! The keeper writes frozen overlays to disk, outside the apply thread.
//!
//! For each frozen overlay, in order, the keeper writes a delta file and adds it to the manifest,
//! which makes the mark durable. Then it updates the index and drops the overlay. In between, the
//! keeper merges several deltas into one, or all files into a new base when the deltas have grown.
//! After a large deletion it replaces the index. Merges run at a limited rate, and only while the
//! disk has room for them.

use super::block::Block;
use super::digest::MarkDigest;
use super::fault::StateError;
use super::feed::Feeder;
use super::files::PinnedManifest;
use super::merge::{FileMerge, MergedFile, finish_file};
use super::merge_plan::MergePlanner;
use super::open::index_dir;
use super::overlay::Frozen;
use super::packed::{IndexProgress, Packed};
use super::record::{Key, Record};
use super::record_file::{FileHeader, FileKind, RecordReader, RecordWriter};
use super::renewal::Renewal;
use super::room::{Reserve, Room};
use super::shared::{Durable, Shared};
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use steadfast_planted::{Bug, planted};

/// Limits the records that a step writes to the delta file.
const WRITE_RECORDS: usize = 512;
/// Limits the bytes that a step of a merge reads. The pause after a step is proportional to its
/// bytes.
const MERGE_STEP_BYTES: u64 = 256 * 1024;
/// While overlays wait, every fourth step goes to the merge.
const MERGE_STEP_INTERVAL: u64 = 4;
/// An idle keeper looks this often whether a waiting merge has room.
const ROOM_CHECK_INTERVAL: Duration = Duration::from_secs(5);
const DELTA_TEMPORARY: &str = "delta.tmp";

/// Does the background work of a [`StateStore`](super::StateStore). Each store needs exactly one
/// running keeper, because nothing becomes durable without it.
#[derive(Debug)]
pub struct Keeper<R> {
    shared: Arc<Shared<R>>,
    job: Option<Job<R>>,
    merge: Option<FileMerge>,
    planner: MergePlanner,
    renewal: Option<Renewal>,
    /// Size of the last index that replaced a larger one.
    renewed_bytes: u64,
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

#[derive(Debug)]
enum Job<R> {
    Write(Box<WriteDelta<R>>),
    Feed {
        frozen: Arc<Frozen<R>>,
        feeder: Box<Feeder>,
    },
}

#[derive(Debug)]
struct WriteDelta<R> {
    frozen: Arc<Frozen<R>>,
    writer: RecordWriter,
    cursor: Option<Key>,
    probe: Probe,
}

impl<R: Record> Keeper<R> {
    pub(crate) fn new(shared: Arc<Shared<R>>) -> Self {
        let generation = shared.layers().generation;
        Self {
            shared,
            job: None,
            merge: None,
            planner: MergePlanner::default(),
            renewal: None,
            renewed_bytes: 0,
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
                KeeperStep::Idle => self.shared.wake.wait(None),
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

    /// Does a step, and rests instead of idling while a merge waits: free space wakes nobody.
    fn timed_step(&mut self) -> Result<KeeperStep, StateError> {
        let step = self.step()?;
        if step == KeeperStep::Idle && self.planner.lacking_bytes > 0 {
            return Ok(KeeperStep::Rest(ROOM_CHECK_INTERVAL));
        }
        Ok(step)
    }

    /// Does all remaining work without pauses. For tests and tools.
    pub fn settle(&mut self) -> Result<(), StateError> {
        loop {
            match self.step()? {
                KeeperStep::Worked | KeeperStep::Rest(_) => {}
                KeeperStep::Idle | KeeperStep::Stopped => return Ok(()),
            }
        }
    }

    /// Does a limited part of the work.
    ///
    /// # Errors
    /// The same as [`Keeper::run`]. After an error, the keeper must be dropped.
    pub fn step(&mut self) -> Result<KeeperStep, StateError> {
        let done = self.try_step();
        if done.is_err() {
            self.shared.stop();
        }
        done
    }

    fn try_step(&mut self) -> Result<KeeperStep, StateError> {
        if self.shared.is_stopping() {
            let packed = self.shared.layers().packed.clone();
            packed.index().flush()?;
            return Ok(KeeperStep::Stopped);
        }
        self.forget_replaced_state()?;
        self.keep_reserve()?;
        self.steps += 1;
        if self.job.is_none() {
            self.job = self.next_job()?;
        }
        let merge_turn = self.merge.is_some() && self.steps.is_multiple_of(MERGE_STEP_INTERVAL);
        match self.job.take() {
            Some(job) if !merge_turn => {
                self.job = self.advance(job)?;
                Ok(KeeperStep::Worked)
            }
            job => {
                let busy = job.is_some();
                self.job = job;
                let step = match self.merge_step() {
                    Err(error) if FileMerge::found_no_room(&error) => {
                        self.give_up()?;
                        KeeperStep::Worked
                    }
                    step => step?,
                };
                Ok(if busy { KeeperStep::Worked } else { step })
            }
        }
    }

    /// Drops unfinished work after an install, because it belongs to the replaced state.
    fn forget_replaced_state(&mut self) -> Result<(), StateError> {
        let generation = self.shared.layers().generation;
        if self.generation != generation {
            self.generation = generation;
            self.job = None;
            self.planner = MergePlanner::default();
            self.drop_rewrites()?;
        }
        Ok(())
    }

    /// Gives up a merge or a new index that has reached its reserve of free space.
    fn keep_reserve(&mut self) -> Result<(), StateError> {
        let reserve = self.merge.as_ref().map(|merge| merge.reserve);
        if let Some(reserve) = reserve.or(self.renewal.as_ref().map(|_| Reserve::ToRun))
            && Room::measure(&self.shared).beyond(reserve) == 0
        {
            self.give_up()?;
        }
        Ok(())
    }

    fn give_up(&mut self) -> Result<(), StateError> {
        tracing::warn!("a rewrite of the state ran out of disk space; the node tries again later");
        self.planner.give_up(self.shared.durable.borrow().mark);
        self.drop_rewrites()?;
        self.sweep()
    }

    /// Drops an unfinished merge and an unfinished index.
    fn drop_rewrites(&mut self) -> Result<(), StateError> {
        self.merge = None;
        self.drop_renewal();
        FileMerge::remove_file(&*self.shared.disk, &self.shared.dir)
    }

    fn next_job(&self) -> Result<Option<Job<R>>, StateError> {
        let (frozen, packed) = {
            let layers = self.shared.layers();
            let Some(frozen) = layers.frozen.last().cloned() else {
                return Ok(None);
            };
            (frozen, layers.packed.clone())
        };
        let header = FileHeader {
            kind: FileKind::Delta,
            mark: frozen.mark,
            position: frozen.position,
        };
        let path = self.shared.dir.join(DELTA_TEMPORARY);
        let writer = RecordWriter::create(&*self.shared.disk, path, &header)?;
        let probe = Probe { packed, last: None };
        Ok(Some(Job::Write(Box::new(WriteDelta {
            frozen,
            writer,
            cursor: None,
            probe,
        }))))
    }

    fn advance(&mut self, job: Job<R>) -> Result<Option<Job<R>>, StateError> {
        match job {
            Job::Write(mut write) => {
                if write.step()? {
                    return Ok(Some(Job::Write(write)));
                }
                self.publish_delta(*write)
            }
            Job::Feed { frozen, mut feeder } => match feeder.step()? {
                None => Ok(Some(Job::Feed { frozen, feeder })),
                Some((progress, counters)) => {
                    self.shared.counts.add_feed(counters);
                    self.drop_frozen(&frozen, progress);
                    Ok(None)
                }
            },
        }
    }

    /// Adds the delta file to the manifest, which makes the mark durable. Then starts the update of
    /// the index.
    fn publish_delta(&mut self, write: WriteDelta<R>) -> Result<Option<Job<R>>, StateError> {
        let shared = &self.shared;
        let WriteDelta {
            frozen,
            writer,
            probe,
            ..
        } = write;
        let mut files = shared.files();
        if shared.layers().generation != self.generation {
            return Ok(None);
        }
        let entry = finish_file(
            &*shared.disk,
            writer,
            &shared.dir,
            FileKind::Delta,
            frozen.mark,
        )?;
        shared.counts.deltas_written.fetch_add(1, Ordering::Relaxed);
        shared
            .counts
            .delta_bytes
            .fetch_add(entry.len, Ordering::Relaxed);
        let path = shared.dir.join(&entry.name);
        let mut local = files.local().clone();
        local.manifest.mark = frozen.mark;
        local.manifest.position = Some(frozen.position);
        local.manifest.meta = frozen.meta.clone();
        local.manifest.deltas.push(entry);
        files.replace(local)?;
        shared.durable.send_replace(Durable {
            position: Some(frozen.position),
            mark: frozen.mark,
        });
        let undo = shared.layers().frozen_undo.pop_front();
        drop(files);
        shared
            .leftovers
            .lock()
            .count_mark(&*shared.disk, &shared.dir)?;
        let mut progress = probe.packed.progress()?;
        progress.estimate_live_bytes(shared.files().manifest());
        assert_eq!(progress.mark + 1, frozen.mark, "the index is fed in order");
        let source = RecordReader::open(&*shared.disk, &path)?;
        let feeder = Box::new(Feeder::new(
            probe.packed,
            source,
            shared.options,
            progress,
            undo,
        ));
        Ok(Some(Job::Feed { frozen, feeder }))
    }

    fn drop_frozen(&self, frozen: &Frozen<R>, progress: IndexProgress) {
        let mut layers = self.shared.layers();
        if layers.generation != self.generation {
            return;
        }
        layers.drop_oldest_frozen(frozen.mark);
        self.shared.frozen.send_replace(layers.frozen.len());
        self.shared.room.notify_all();
        drop(layers);
        self.shared.add_digest(MarkDigest {
            mark: frozen.mark,
            position: frozen.position,
            digest: progress.digest,
        });
    }

    fn merge_step(&mut self) -> Result<KeeperStep, StateError> {
        if self.merge.is_none() {
            self.sweep()?;
            let pinned = self.shared.files().pin();
            let packed = self.shared.layers().packed.clone();
            let live_bytes = packed.progress()?.live_bytes;
            let (options, room) = (&self.shared.options, Room::measure(&self.shared));
            let plan = self
                .planner
                .next(pinned.manifest(), live_bytes, options, room);
            let lacking = &self.shared.counts.merge_lacking_bytes;
            lacking.store(self.planner.lacking_bytes, Ordering::Relaxed);
            let Some(plan) = plan else {
                return self.renewal_step(&packed, &pinned);
            };
            // A new index needs the files as they are. So it begins again after the merge.
            self.drop_renewal();
            self.merge = FileMerge::start(pinned, plan, &self.shared.dir)?;
        }
        let Some(mut merge) = self.merge.take() else {
            return Ok(KeeperStep::Idle);
        };
        let (bytes, more) = merge.step(MERGE_STEP_BYTES)?;
        if more {
            self.merge = Some(merge);
        } else {
            self.publish_merged(merge)?;
        }
        let micros =
            bytes.saturating_mul(1_000_000) / self.shared.options.merge_bytes_per_second.max(1);
        Ok(KeeperStep::Rest(Duration::from_micros(micros)))
    }

    /// Replaces the merged files in the manifest by the new file.
    fn publish_merged(&mut self, merge: FileMerge) -> Result<(), StateError> {
        let shared = &self.shared;
        let mut files_held = shared.files();
        if shared.layers().generation != self.generation {
            return Ok(());
        }
        // The index on disk must not be older than the base. Otherwise a restart after a kill would
        // have to rebuild the index.
        let packed = shared.layers().packed.clone();
        packed.index().flush()?;
        let MergedFile {
            kind,
            entry,
            merged,
            digest,
        } = merge.finish(&shared.dir)?;
        let mark = entry.mark;
        let known = shared
            .digests()
            .iter()
            .find(|known| known.mark == mark)
            .map(|known| known.digest);
        if let Some((index, files)) = known.zip(digest).filter(|(index, files)| index != files) {
            // The files have passed their checksums, so the index must be wrong. A new index number
            // makes the next start rebuild the index from the files.
            let mut local = files_held.local().clone();
            local.index = files_held.next_index_number();
            files_held.replace(local)?;
            return Err(StateError::DigestDiffers { mark, index, files });
        }
        shared.counts.merges.fetch_add(1, Ordering::Relaxed);
        shared
            .counts
            .merge_bytes
            .fetch_add(entry.len, Ordering::Relaxed);
        let mut local = files_held.local().clone();
        let deltas = &mut local.manifest.deltas;
        deltas.retain(|delta| !merged.contains(delta));
        match kind {
            FileKind::Base => {
                local.manifest.base = Some(entry);
                self.planner = MergePlanner::default();
            }
            FileKind::Delta => {
                let place = deltas.partition_point(|delta| delta.mark < mark);
                deltas.insert(place, entry);
            }
        }
        files_held.replace(local)
    }

    /// Does a part of the work for a smaller index, if that is due.
    fn renewal_step(
        &mut self,
        packed: &Arc<Packed>,
        files: &PinnedManifest,
    ) -> Result<KeeperStep, StateError> {
        let mut renewal = match self.renewal.take() {
            Some(renewal) => renewal,
            None if self.planner.pauses(files.manifest().mark) => return Ok(KeeperStep::Idle),
            None if Renewal::is_due(packed, files, &self.shared, self.renewed_bytes)? => {
                Renewal::start(&self.shared)?
            }
            None => return Ok(KeeperStep::Idle),
        };
        if renewal.step(files, &self.shared)? {
            self.renewal = Some(renewal);
            let micros = self.shared.options.batch_bytes as u64 * 1_000_000
                / self.shared.options.merge_bytes_per_second.max(1);
            return Ok(KeeperStep::Rest(Duration::from_micros(micros)));
        }
        // A job uses the old index, which may not have all changes of the files yet.
        if self.job.is_some() {
            self.renewal = Some(renewal);
            return Ok(KeeperStep::Worked);
        }
        self.publish_renewed(renewal)?;
        Ok(KeeperStep::Worked)
    }

    /// Replaces the index by the new one.
    fn publish_renewed(&mut self, renewal: Renewal) -> Result<(), StateError> {
        let shared = &self.shared;
        renewal.packed.index().flush()?;
        self.renewed_bytes = renewal.packed.index().bytes_on_disk()?;
        // An install needs this lock too.
        let mut files = shared.files();
        if shared.layers().generation != self.generation {
            // The next step drops all work for the replaced state.
            self.renewal = Some(renewal);
            return Ok(());
        }
        let old = shared.layers().packed.clone();
        let (before, after) = (old.progress()?, renewal.progress);
        assert_eq!(before.mark, after.mark, "both indexes have all files");
        let mut local = files.local().clone();
        let old_dir = index_dir(&shared.dir, local.index);
        local.index = renewal.number;
        files.replace(local)?;
        if before.digest != after.digest {
            return Err(StateError::DigestDiffers {
                mark: before.mark,
                index: before.digest,
                files: after.digest,
            });
        }
        shared.layers().packed = renewal.packed;
        shared.replaced().push((old, old_dir));
        Ok(())
    }

    fn drop_renewal(&mut self) {
        if let Some(renewal) = self.renewal.take() {
            let replaced = (renewal.packed, renewal.dir);
            self.shared.replaced().push(replaced);
        }
    }

    fn sweep(&self) -> Result<(), StateError> {
        self.shared.files().sweep()?;
        let mut replaced = self.shared.replaced();
        let (free, kept): (Vec<_>, Vec<_>) = std::mem::take(&mut *replaced)
            .into_iter()
            .partition(|(packed, _)| Arc::strong_count(packed) == 1);
        *replaced = kept;
        drop(replaced);
        for (packed, dir) in free {
            drop(packed);
            self.shared.factory.discard(&dir)?;
        }
        Ok(())
    }
}

impl<R: Record> WriteDelta<R> {
    /// Writes some records. Returns whether there are more.
    fn step(&mut self) -> Result<bool, StateError> {
        let from = match &self.cursor {
            Some(cursor) => Bound::Excluded(cursor.clone()),
            None => Bound::Unbounded,
        };
        let records = self
            .frozen
            .records
            .range::<_, Key>((from, Bound::Unbounded));
        let mut count = 0;
        for (key, value) in records.take(WRITE_RECORDS) {
            match value {
                Some(_) if count + 1 == WRITE_RECORDS && planted(Bug::RecordDroppedAtMark) => {}
                Some(record) => self.writer.push(key, Some(&record.encode()))?,
                // A record that was created and deleted between two marks is not on disk, so it
                // needs no tombstone.
                None if self.probe.contains(key)? => self.writer.push(key, None)?,
                None => {}
            }
            self.cursor = Some(key.clone());
            count += 1;
        }
        Ok(count == WRITE_RECORDS)
    }
}

/// Checks whether keys are in the index. Expects ascending keys, and caches the last block.
#[derive(Debug)]
struct Probe {
    packed: Arc<Packed>,
    last: Option<(Block, Key)>,
}

impl Probe {
    fn contains(&mut self, key: &Key) -> Result<bool, StateError> {
        let covered = self
            .last
            .as_ref()
            .is_some_and(|(block, end)| block.bound() <= key && key <= end);
        if !covered {
            self.last = match self.packed.block_at(key)? {
                None => None,
                Some(block) => {
                    let end = block
                        .entries()?
                        .last()
                        .map_or_else(|| block.bound().clone(), |entry| entry.key.clone());
                    Some((block, end))
                }
            };
        }
        match &self.last {
            None => Ok(false),
            Some((block, _)) => Ok(block.find(key)?.is_some()),
        }
    }
}
