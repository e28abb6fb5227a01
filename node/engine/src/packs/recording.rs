//! Records a pack that the leader has written, and the pointers of its runs.
//!
//! A frame is dead until its pointer is recorded. So a pack whose leader fails halfway leaves no run
//! with two live frames: the remaining runs are packed again, and a rewrite erases their first frames.

use super::read::{before, takes_work};
use super::{
    FRAMES_MAX, FrameSet, Pack, PackFile, PackStep, SLICE_MAX, Settings, erasing, moving, objects,
    outdated, pack, queue, settings, state,
};
use crate::id::{NamespaceNumber, RunRef, run_number};
use crate::read::namespace::by_number;
use crate::reply::{Fault, Refusal, Stop};
use crate::tables::{DueKind, Record, Run, WriteSet, keys};
use crate::time::Timestamp;
use serde::{Deserialize, Serialize};

/// A pack that is in the store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewPack {
    pub namespace: NamespaceNumber,
    /// [`Work::next_pack`](super::Work::next_pack). It makes a late repetition harmless.
    pub number: u64,
    pub file: PackFile,
    pub frames: u32,
    pub first_close: Timestamp,
    pub last_close: Timestamp,
}

/// The frame of one run in such a pack.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackedRun {
    pub run: RunRef,
    /// Its index in the pack, from 0.
    pub frame: u32,
    pub offset: u64,
    pub bytes: u64,
    /// [`Frame::has_details`](super::Frame::has_details).
    pub has_details: bool,
}

/// Returns the steps that record all frames of a pack. They must be proposed in order.
#[must_use]
pub fn record_steps(pack: &NewPack, frames: &[PackedRun]) -> Vec<PackStep> {
    let step = |frames: &[PackedRun]| PackStep::Record {
        pack: pack.clone(),
        frames: frames.to_vec(),
    };
    frames.chunks(SLICE_MAX).map(step).collect()
}

pub(super) fn record(
    set: &mut WriteSet<'_>,
    new: &NewPack,
    frames: &[PackedRun],
) -> Result<(), Stop> {
    let first = check(new, frames)?;
    let Some(namespace) = by_number(set, new.namespace)?.filter(|found| takes_work(found)) else {
        return Err(outdated("the namespace takes no packs"));
    };
    let settings = settings(set, &namespace)?;
    let stored = pack(set, new.namespace, new.number)?;
    let mut pack = match &stored {
        Some(stored) if stored.file == new.file => stored.clone(),
        Some(_) => return Err(outdated("the pack has another object")),
        None => begin(set, new)?,
    };
    if first < pack.recorded {
        return Ok(());
    } else if first > pack.recorded {
        return Err(outdated("earlier frames of the pack are not recorded"));
    }
    for frame in frames {
        let run = set.run(&frame.run)?;
        match run.filter(|run| run.close.is_some() && run.packing().pack == 0) {
            Some(run) => point(set, &mut pack, frame, run, &settings)?,
            // A caller may have deleted the run during the upload.
            None => pack.rewrite_by(set.now.after(settings.erased_after())),
        }
        pack.recorded += 1;
    }
    Ok(erasing::store(set, stored.as_ref(), pack)?)
}

/// Returns the index of the first frame.
fn check(new: &NewPack, frames: &[PackedRun]) -> Result<u32, Refusal> {
    let first = frames.first().map_or(new.frames, |first| first.frame);
    let fits = |(frame, index): (&PackedRun, u32)| {
        frame.frame == index
            && frame.run.namespace == new.namespace
            && frame.offset.saturating_add(frame.bytes) <= new.file.tail_offset
    };
    let indexes = first..new.frames;
    if frames.is_empty()
        || new.frames as usize > FRAMES_MAX
        || frames.len() > indexes.len()
        || !frames.iter().zip(indexes).all(fits)
    {
        return Err(Refusal::InvalidArgument(format!(
            "a pack has 1 to {FRAMES_MAX} frames of one namespace, in order and before its tail"
        )));
    }
    Ok(first)
}

fn begin(set: &mut WriteSet<'_>, new: &NewPack) -> Result<Pack, Stop> {
    let state = state(set, new.namespace)?;
    let Some(mut state) = state.filter(|state| state.next_pack == new.number) else {
        return Err(outdated("the next pack has another number"));
    };
    state.next_pack += 1;
    let key = keys::namespace_packs_key(new.namespace);
    set.put(key, Record::NamespacePacks(Box::new(state)));
    objects::name(set, &new.file.object)?;
    Ok(Pack {
        namespace: new.namespace,
        number: new.number,
        cluster_id: set.meta.cluster_id.clone(),
        file: new.file.clone(),
        frames: new.frames,
        first_close: new.first_close,
        last_close: new.last_close,
        id_numbers: (u64::MAX, 0),
        recorded: 0,
        created_at: set.now,
        pointed: FrameSet::default(),
        archived: FrameSet::default(),
        rewrite_at: None,
    })
}

fn point(
    set: &mut WriteSet<'_>,
    pack: &mut Pack,
    frame: &PackedRun,
    mut run: Box<Run>,
    settings: &Settings,
) -> Result<(), Fault> {
    pack.pointed.insert(frame.frame);
    if let Some(number) = run_number(&run.run_id) {
        let (lowest, highest) = pack.id_numbers;
        pack.id_numbers = (lowest.min(number), highest.max(number));
    }
    queue::leave(set, &mut run);
    let packing = run.packing_mut();
    (packing.pack, packing.frame) = (pack.number, frame.frame);
    (packing.offset, packing.bytes) = (frame.offset, frame.bytes);
    packing.keeps_activities = !frame.has_details;
    packing.is_archived = settings.archives;
    if std::mem::take(&mut packing.is_overdue) {
        set.add_due(set.now, run.run.clone(), DueKind::Retention);
    }
    let closed_at = run.close.as_ref().map_or(set.now, |close| close.at);
    // Most runs can move at once. That saves an entry and a second write of the run.
    match settings.local_retention {
        Some(span) if closed_at <= before(set.now, span) && !set.must_pause() => {
            moving::move_out(set, &mut run, span)?;
        }
        Some(_) | None => queue::enter(set, &mut run, closed_at),
    }
    queue::store(set, run);
    Ok(())
}
