//! Writes new packs, and writes old ones again: without their dead frames, below this cluster's id.

use super::delete::folder;
use super::{Did, Jobs, find_work, propose};
use crate::leader::Leader;
use crate::packs::format::{PackWriter, Written, erase};
use crate::packs::{PackError, PackSizes, object};
use crate::readers::Lane;
use crate::shard::View;
use std::collections::VecDeque;
use steadfast_engine::id::RunRef;
use steadfast_engine::packs::{
    Frame, NewPack, Pack, PackFile, PackStep, PackedRun, SLICE_MAX, record_steps,
};
use steadfast_engine::read::namespace::StoredNamespace;
use steadfast_engine::{Fault, Timestamp};
use steadfast_planted::{Bug, planted};

/// A reader's thread packs this many runs or bytes, and then lets other reads have their turn.
const SLICE_RUNS: usize = 128;
const SLICE_BYTES: u64 = 2 << 20;
/// Limits the doubtful objects in memory. The sweep finds the others.
const DOUBTFUL_MAX: usize = 256;

/// A pack that is being built.
#[derive(Debug)]
struct Draft {
    waiting: VecDeque<RunRef>,
    writer: PackWriter,
    frames: Vec<PackedRun>,
    closes: Vec<Timestamp>,
    /// The runs of which no frame can be made.
    broken: Vec<RunRef>,
}

impl Draft {
    fn is_complete(&self, sizes: &PackSizes) -> bool {
        let is_full =
            self.writer.bytes() >= sizes.pack_bytes || self.frames.len() >= sizes.pack_runs;
        self.waiting.is_empty() || is_full && !self.frames.is_empty()
    }

    fn add_slice(&mut self, view: &View, sizes: &PackSizes) -> Result<(), Fault> {
        let (mut runs, mut bytes) = (0, 0);
        while runs < SLICE_RUNS
            && bytes < SLICE_BYTES
            && !self.is_complete(sizes)
            && let Some(run) = self.waiting.pop_front()
        {
            runs += 1;
            match self.add(view, &run) {
                Ok(added) => bytes += added,
                Err(Fault::Decode(why)) => {
                    tracing::error!(workflow = run.id, "a run cannot be packed: {why:.300}");
                    self.broken.push(run);
                }
                Err(fault) => return Err(fault),
            }
        }
        Ok(())
    }

    /// Returns the bytes that it has read.
    fn add(&mut self, view: &View, run: &RunRef) -> Result<u64, Fault> {
        let Some(frame) = Frame::of(view, run)? else {
            return Ok(0);
        };
        let pushed = self.writer.push(&frame);
        let (number, range) = pushed.map_err(|why| Fault::Decode(why.to_string()))?;
        self.closes.push(frame.closed_at());
        self.frames.push(PackedRun {
            run: run.clone(),
            frame: number,
            offset: range.start,
            bytes: range.end - range.start,
            has_details: frame.has_details(),
        });
        Ok(frame.bytes())
    }
}

impl Jobs<'_> {
    /// Writes one pack of the namespace whose turn it is.
    pub(super) async fn write(&mut self) -> Result<Did, PackError> {
        let turns = &Leader::of(self.office).packs.writes;
        while let Some(number) = turns.take() {
            if let Some((namespace, work)) = find_work(self.core, number).await?
                && self.pack(&namespace, work.next_pack, work.runs).await? == Did::Something
            {
                turns.add(number);
                return Ok(Did::Something);
            }
        }
        Ok(Did::Nothing)
    }

    async fn pack(
        &mut self,
        namespace: &StoredNamespace,
        number: u64,
        runs: Vec<RunRef>,
    ) -> Result<Did, PackError> {
        let (core, office) = (self.core, self.office);
        if runs.is_empty() {
            return Ok(Did::Nothing);
        }
        self.check_store().await?;
        let draft = self.draft(runs).await?;
        for broken in draft.broken.chunks(SLICE_MAX) {
            propose(core, office, PackStep::Postpone(broken.to_vec())).await?;
        }
        let closes = draft.closes.iter().copied();
        let Some((first_close, last_close)) = closes.clone().min().zip(closes.max()) else {
            return Ok(Did::Nothing);
        };
        let (writer, random) = (draft.writer, core.entropy.number());
        let finished = core
            .readers
            .slice(Lane::Long, move || writer.finish(random));
        let written = finished.await??;
        let pack = NewPack {
            namespace: namespace.number,
            number,
            frames: written.layout.frames,
            file: self.put(namespace, number, written).await?,
            first_close,
            last_close,
        };
        for step in record_steps(&pack, &draft.frames) {
            propose(core, office, step).await?;
        }
        self.doubtful.retain(|name| *name != pack.file.object);
        self.has_found_pack = true;
        core.packs().written.add(1);
        core.packs().packed_runs.add(draft.frames.len() as u64);
        core.packs().woken.notify_one();
        Ok(Did::Something)
    }

    async fn draft(&self, runs: Vec<RunRef>) -> Result<Draft, PackError> {
        let sizes = self.attached.sizes;
        let mut draft = Draft {
            waiting: runs.into(),
            writer: PackWriter::new()?,
            frames: Vec::new(),
            closes: Vec::new(),
            broken: Vec::new(),
        };
        while !draft.is_complete(&sizes) {
            let view = self.core.view();
            let slice = move || draft.add_slice(&view, &sizes).map(|()| draft);
            draft = self.core.readers.slice(Lane::Long, slice).await??;
        }
        Ok(draft)
    }

    /// Writes one pack again, of the namespace whose turn it is.
    pub(super) async fn rewrite(&mut self) -> Result<Did, PackError> {
        let turns = &Leader::of(self.office).packs.rewrites;
        while let Some(number) = turns.take() {
            if let Some((namespace, work)) = find_work(self.core, number).await?
                && let Some(pack) = work.rewrites.first()
            {
                self.replace(&namespace, pack).await?;
                turns.add(number);
                return Ok(Did::Something);
            }
        }
        Ok(Did::Nothing)
    }

    async fn replace(&mut self, owner: &StoredNamespace, pack: &Pack) -> Result<(), PackError> {
        let (core, office) = (self.core, self.office);
        let (namespace, number) = (pack.namespace, pack.number);
        let (kept, random) = (pack.live(), core.entropy.number());
        let erased = object(core, pack, move |object, layout| {
            erase(object, layout, |frame| kept.contains(frame), random)
        });
        let written = match erased.await {
            Ok(written) => written,
            Err(PackError::Lost(_)) => {
                let delay = PackStep::DelayRewrite { namespace, number };
                return propose(core, office, delay).await.map(drop);
            }
            Err(error) => return Err(error),
        };
        let to = self.put(owner, number, written).await?;
        let object = to.object.clone();
        let switch = PackStep::Switch {
            namespace,
            number,
            from: pack.file.object.clone(),
            to,
            kept: pack.live(),
        };
        propose(core, office, switch).await?;
        self.doubtful.retain(|name| *name != object);
        core.packs().rewritten.add(1);
        Ok(())
    }

    /// Uploads a pack. Its object is doubtful until the caller has recorded it.
    async fn put(
        &mut self,
        namespace: &StoredNamespace,
        number: u64,
        written: Written,
    ) -> Result<PackFile, PackError> {
        let folder = folder(&self.core.view())?;
        // An imported namespace has the id that its source gave it.
        let id = uuid::Uuid::try_parse(&namespace.id);
        let id = id.map_or_else(|_| namespace.number.0.to_string(), |id| id.to_string());
        let object = format!("{folder}{id}/{number:010}-{:032x}.pack", written.hash);
        if self.doubtful.len() < DOUBTFUL_MAX {
            self.doubtful.push(object.clone());
        }
        let uploaded = self.attached.store.put(&object, written.object).await;
        if !planted(Bug::HistoryDroppedBeforeUpload) {
            uploaded?;
        }
        Ok(PackFile {
            object,
            bytes: written.layout.bytes,
            tail_offset: written.layout.tail_offset,
        })
    }
}
