//! Lays frames over the state, so that the engine's reads work on moved runs unchanged.

use super::{PackError, fetch};
use crate::readers::ReadError;
use crate::shard::{Core, View};
use std::future::ready;
use std::sync::Arc;
use steadfast_engine::id::RunRef;
use steadfast_engine::packs::{self, Frame, Overlay};
use steadfast_engine::read::{self as engine, StoredRun};
use steadfast_engine::{Fault, Key, Record, Tables};

type Found = Vec<(Key, Arc<Record>)>;

/// A view of the state, with the records of the runs that a read needs from the store.
#[derive(Debug, Clone)]
pub(crate) struct Laid {
    view: View,
    frames: Vec<Arc<Frame>>,
}

impl Laid {
    pub(crate) fn new(view: View, frame: Option<Arc<Frame>>) -> Self {
        let frames = frame.into_iter().collect();
        Self { view, frames }
    }

    /// Returns a run that the view or a frame has.
    pub(crate) fn run(&self, run: &RunRef) -> Result<StoredRun, Fault> {
        let missing = || Fault::Decode(format!("a run of {} has no record", run.id));
        engine::run(self, run)?.ok_or_else(missing)
    }

    fn with<T>(&self, read: impl FnOnce(&dyn Tables) -> Result<T, Fault>) -> Result<T, Fault> {
        stacked(&self.view, &self.frames, read)
    }
}

fn stacked<T>(
    below: &dyn Tables,
    frames: &[Arc<Frame>],
    read: impl FnOnce(&dyn Tables) -> Result<T, Fault>,
) -> Result<T, Fault> {
    match frames.split_first() {
        Some((frame, above)) => stacked(&Overlay::new(below, frame)?, above, read),
        None => read(below),
    }
}

impl Tables for Laid {
    fn get(&self, key: &[u8]) -> Result<Option<Arc<Record>>, Fault> {
        self.with(|tables| tables.get(key))
    }

    fn scan(&self, from: &[u8], to: &[u8], limit: usize, reverse: bool) -> Result<Found, Fault> {
        self.with(|tables| tables.scan(from, to, limit, reverse))
    }

    fn keys(&self, from: &[u8], to: &[u8], limit: usize, reverse: bool) -> Result<Vec<Key>, Fault> {
        self.with(|tables| tables.keys(from, to, limit, reverse))
    }
}

/// Runs a read. When it meets a moved run, fetches that run and begins again on a newer view.
pub(crate) async fn read<T, F: Future<Output = Result<T, ReadError>>>(
    core: &Core,
    view: View,
    read: impl Fn(Laid) -> F,
) -> Result<T, PackError> {
    let mut laid = Laid::new(view, None);
    loop {
        let run = match read(laid.clone()).await {
            Err(ReadError::Fault(Fault::Moved(run))) => run,
            other => return Ok(other?),
        };
        let Laid { view, mut frames } = laid;
        if frames.iter().any(|frame| frame.run().run == run) {
            return Err(Fault::Moved(run).into());
        }
        // The box keeps the futures of reads small that never need the store.
        frames.push(Box::pin(frame_of(core, view, &run)).await?);
        let view = core.view();
        laid = Laid { view, frames };
    }
}

/// Returns a run of this view, with tables that have its whole history.
pub(crate) async fn whole(
    core: &Core,
    view: View,
    run: StoredRun,
) -> Result<(Laid, StoredRun), PackError> {
    if !run.is_moved() {
        return Ok((Laid::new(view, None), run));
    }
    let with_history = |laid: Laid| match laid.run(&run.run)? {
        found if found.is_moved() => Err(Fault::Moved(run.run.clone()).into()),
        found => Ok((laid, found)),
    };
    read(core, view, |laid| ready(with_history(laid))).await
}

/// Fetches the frame of a run. Drops the view first, because an old view costs memory.
pub(super) async fn frame_of(
    core: &Core,
    view: View,
    run: &RunRef,
) -> Result<Arc<Frame>, PackError> {
    let place = packs::locate(&view, run)?.ok_or(PackError::Gone)?;
    let pack = packs::pack(&view, run.namespace, place.pack)?.ok_or(PackError::Gone)?;
    drop(view);
    let range = place.offset..place.offset + place.bytes;
    let frame = fetch::frame(core, &pack, place.frame, range).await?;
    if frame.run().run != *run {
        return Err(fetch::report_loss(core, &pack, "it has another run"));
    }
    Ok(frame)
}
