//! The replicated state machine: turns committed log entries into changes of the state, replies and
//! effects. It runs on Raft's apply thread, and waits only at a mark, for the keeper that writes
//! files.

use super::item::{self, LogItem};
use super::record::convert_changes;
use super::{Core, StateRecord};
use bytes::Bytes;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use steadfast_engine::isolate::{Broken, apply_isolated};
use steadfast_engine::mutation::{ProposalId, Proposed};
use steadfast_engine::read::namespace;
use steadfast_engine::{Applied, Effect, Mutation, Refusal, Reply};
use steadfast_planted::{Bug, planted};
use steadfast_raft::{
    Committed, Content, Fault, MissingFile, Position, SnapshotFiles, SnapshotSource, SnapshotStage,
    StateMachine, WholeSnapshot,
};
use steadfast_storage::state::{Manifest, PinnedManifest, Staged, Staging, StateStore};

/// No program that lacks format 4 knows this engine version, so nobody can go back to one.
const FORMAT_4_ENGINE_VERSION: u32 = 3;

/// The shard's state machine, driven by Raft.
#[derive(Debug)]
pub struct Machine {
    core: Arc<Core>,
    /// Raft's membership as of the last entry; stored with each mark.
    membership: Bytes,
    /// True while entries are applied a second time: their effects were released the first time.
    again: bool,
    /// The newest mark that Raft may know as a snapshot. It may purge the log up to there.
    purgeable: Option<Position>,
}

impl Machine {
    pub(super) fn new(core: Arc<Core>) -> Self {
        let membership = core.store.meta();
        Self {
            purgeable: core.store.manifest().manifest().position,
            core,
            membership,
            again: false,
        }
    }

    fn apply_item(&mut self, item: LogItem, position: Position) -> Result<(), Fault> {
        match item {
            LogItem::Batch(mut batch) => {
                for proposed in &mut batch {
                    if planted(Bug::ApplyReadsOwnClock) {
                        proposed.now = self.core.time.clock().wall();
                    }
                    if planted(Bug::ApplyDrawsOwnChance) {
                        proposed.entropy = self.core.entropy.draw();
                    }
                }
                self.core
                    .telemetry
                    .applied(batch.iter().map(|proposed| &*proposed.mutation));
                // Releases the results together. So calls wake once, their answers share a write,
                // and their views do not make the next merge copy parts of the overlay.
                let mut results = Vec::with_capacity(batch.len());
                for proposed in &batch {
                    results.push(self.apply_mutation(proposed, position)?);
                }
                for (proposed, (reply, effects)) in batch.iter().zip(results) {
                    self.release(proposed.proposal, reply, effects);
                }
                if batch.is_empty() {
                    self.core.store.merge(Vec::new(), position);
                }
            }
            LogItem::Mark => {
                self.core.store.merge(Vec::new(), position);
                // With a single thread the keeper could not work during this wait.
                if self.core.may_block && !self.core.store.wait_for_room() {
                    return Err(Fault::new("the state's keeper has ended"));
                }
                let meta = namespace::meta(&self.core.view()).map_err(Fault::new)?;
                if meta.engine_version >= FORMAT_4_ENGINE_VERSION {
                    self.core.store.raise_format();
                }
                self.core.store.mark(self.membership.clone());
            }
        }
        Ok(())
    }

    fn apply_mutation(
        &mut self,
        proposed: &Proposed,
        position: Position,
    ) -> Result<(Result<Reply, Refusal>, Vec<Effect>), Fault> {
        let core = &self.core;
        // For traces of simulations. Costs one comparison when tracing is off.
        tracing::trace!(
            node = core.node_id,
            index = position.index,
            kind = proposed.mutation.name(),
            now = proposed.now.0,
            mutation = ?proposed.mutation,
            "applied"
        );
        if let Mutation::RaiseEngineVersion(version) = *proposed.mutation {
            check_engine_version(core, version)?;
        }
        let isolated = apply_isolated(&core.view(), proposed).map_err(Fault::new)?;
        core.telemetry
            .mutation_steps_max
            .fetch_max(isolated.steps, Ordering::Relaxed);
        if let Some(broken) = isolated.broken {
            report_broken(core, &proposed.mutation, broken);
        }
        let Applied {
            reply,
            changes,
            effects,
            transitions: _,
        } = isolated.applied;
        core.time.applied(proposed.now);
        if !self.again && core.in_office() {
            core.count_closed(&changes, proposed.now);
        }
        core.store.merge(convert_changes(changes), position);
        Ok((reply, effects))
    }

    /// Carries out the effects of an applied mutation, and answers its caller.
    fn release(&self, proposal: ProposalId, reply: Result<Reply, Refusal>, effects: Vec<Effect>) {
        let core = &self.core;
        let used: BTreeSet<_> = effects
            .iter()
            .filter_map(|effect| {
                let Effect::TaskAssigned { reservation, .. } = effect else {
                    return None;
                };
                Some(reservation.poll)
            })
            .collect();
        // Drops the effects of a wrong state. Nodes with the right state release the right ones.
        if !self.again && !core.in_minority() {
            core.release(effects);
        }
        if proposal.boot == core.boot {
            // Does nothing for the proposal of an earlier office: its call has ended.
            core.with_office(|office| {
                core.settle(office, proposal.sequence, Ok(reply), &used);
            });
        }
    }
}

/// Refuses an engine version that this program does not know: it would apply entries wrongly.
fn check_engine_version(core: &Core, version: u32) -> Result<(), Fault> {
    if version <= core.engine_version {
        return Ok(());
    }
    Err(Fault::new(format!(
        "the cluster goes on by engine version {version}, and this program knows versions up to \
         {}; start this node with a newer program",
        core.engine_version
    )))
}

/// Counts a mutation that met a bug, and proposes to quarantine the execution that caused it.
fn report_broken(core: &Core, mutation: &Mutation, Broken { reason, run }: Broken) {
    tracing::error!(
        kind = mutation.name(),
        reason,
        execution = run.as_ref().map(|run| &run.id),
        "a mutation met a bug and changed nothing; see `steadfast cluster quarantine list`"
    );
    core.telemetry.panics.add(1);
    if let Some(run) = run {
        core.with_office(|office| {
            core.propose_detached(office, Mutation::QuarantineRun { run, reason })
        });
    }
}

impl StateMachine for Machine {
    fn applied(&self) -> (Option<Position>, Bytes) {
        (self.core.store.applied(), self.membership.clone())
    }

    fn apply(&mut self, batch: Vec<Committed>) -> Result<(), Fault> {
        let Some(last) = batch.last().map(|committed| committed.position.index) else {
            return Ok(());
        };
        let begun = tokio::time::Instant::now();
        for Committed { position, content } in batch {
            match content {
                Content::Blank => self.core.store.merge(Vec::new(), position),
                Content::Membership(membership) => {
                    self.membership = membership;
                    self.core.store.merge(Vec::new(), position);
                }
                Content::Normal(bytes) => {
                    self.apply_item(item::decode(&bytes).map_err(Fault::new)?, position)?
                }
            }
        }
        self.core.applied.send_replace(last);
        let applies = &self.core.telemetry.series.applies;
        applies.observe(begun.elapsed().as_secs_f64());
        Ok(())
    }

    fn snapshot(&mut self) -> Result<Option<SnapshotFiles>, Fault> {
        let pinned = self.core.store.manifest();
        let Some(position) = pinned.manifest().position else {
            return Ok(None);
        };
        self.purgeable = self.purgeable.max(Some(position));
        Ok(Some(SnapshotFiles {
            position,
            membership: pinned.manifest().meta.clone(),
            manifest: pinned.manifest().encode().into(),
            source: Arc::new(Source(pinned)),
        }))
    }

    fn stage(&mut self, manifest: Bytes) -> Result<Box<dyn SnapshotStage>, Fault> {
        let manifest = Manifest::decode(&manifest).map_err(Fault::new)?;
        // A node with a wrong state must keep nothing of it.
        let staging = match self.core.in_minority() {
            true => self.core.store.stage(manifest),
            false => self.core.store.stage_newer(manifest),
        };
        Ok(stage_of(staging.map_err(Fault::new)?))
    }

    fn install(&mut self, snapshot: WholeSnapshot) -> Result<(), Fault> {
        let store: &StateStore<StateRecord> = &self.core.store;
        store.install(staged_of(snapshot)?).map_err(Fault::new)?;
        self.membership = store.meta();
        self.purgeable = self.purgeable.max(store.applied());
        let meta = namespace::meta(&self.core.view()).map_err(Fault::new)?;
        check_engine_version(&self.core, meta.engine_version)?;
        self.core
            .applied
            .send_replace(store.applied().map_or(0, |position| position.index));
        Ok(())
    }

    fn is_to_rebuild(&self, position: Position) -> bool {
        let reached = self.core.store.applied() >= Some(position);
        // A rebuild replays the log after `position`.
        reached && self.core.in_minority() && self.purgeable <= Some(position)
    }

    fn rebuild(
        &mut self,
        snapshot: WholeSnapshot,
        read: &mut dyn FnMut(u64, u64) -> Result<Vec<Committed>, Fault>,
    ) -> Result<(), Fault> {
        let applied = self
            .core
            .store
            .applied()
            .map_or(0, |position| position.index);
        self.install(snapshot)?;
        let mut next = *self.core.applied.borrow() + 1;
        tracing::warn!(
            from = next,
            to = applied,
            "the state is rebuilt: the log is applied again"
        );
        self.again = true;
        while next <= applied {
            let batch = read(next, applied + 1)?;
            next += batch.len() as u64;
            self.apply(batch)?;
        }
        self.again = false;
        self.core.telemetry.rebuilds.add(1);
        self.core.judge();
        Ok(())
    }
}

#[derive(Debug)]
struct Source(PinnedManifest);

impl SnapshotSource for Source {
    fn read(&self, name: &str, offset: u64, max: usize) -> Result<Bytes, Fault> {
        self.0.read_file(name, offset, max).map_err(Fault::new)
    }

    fn check(&self) -> Result<(), Fault> {
        self.0.check().map_err(Fault::new)
    }
}

pub(crate) fn stage_of(staging: Staging) -> Box<dyn SnapshotStage> {
    Box::new(Stage(staging))
}

pub(crate) fn staged_of(snapshot: WholeSnapshot) -> Result<Staged, Fault> {
    let staged = snapshot.0.downcast::<Staged>().map(|staged| *staged);
    staged.map_err(|_| Fault::new("a snapshot of another state machine"))
}

#[derive(Debug)]
struct Stage(Staging);

impl SnapshotStage for Stage {
    fn missing(&self) -> Vec<MissingFile> {
        let file = |entry: &steadfast_storage::state::FileEntry| MissingFile {
            name: entry.name.clone(),
            offset: self.0.received(&entry.name),
            length: entry.len,
        };
        self.0.missing().iter().map(file).collect()
    }

    fn write(&mut self, name: &str, offset: u64, bytes: &[u8]) -> Result<(), Fault> {
        self.0.write(name, offset, bytes).map_err(Fault::new)
    }

    fn finish(self: Box<Self>) -> Result<WholeSnapshot, Fault> {
        let staged = self.0.finish().map_err(Fault::new)?;
        Ok(WholeSnapshot(Box::new(staged)))
    }
}
