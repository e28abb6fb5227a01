//! The work that needs no store. It follows from the state and the settings, so no change of a
//! setting and no restore has to start it.

use super::read::{due_moves, due_rewrites, expired_packs, takes_work};
use super::{
    FrameSet, Pack, SLICE_MAX, Settings, erasing, moving, packs_below, queue, settings, state,
};
use crate::id::NamespaceNumber;
use crate::read::namespace::{by_number, meta};
use crate::reply::Fault;
use crate::tables::{NamespacePacks, Record, Tables, WriteSet, keys};
use crate::time::Timestamp;

/// Returns whether [`tidy`] would change something.
pub(super) fn has_work(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    settings: &Settings,
    now: Timestamp,
) -> Result<bool, Fault> {
    let Some(state) = state(tables, namespace)? else {
        return Ok(settings.is_on());
    };
    Ok(state.queues_runs != settings.is_on()
        || state.unqueued_from.is_some()
        || state.foreign_below != 0
        || state.cluster_id != meta(tables)?.cluster_id
        || !due_moves(tables, namespace, (settings, now), 1)?.is_empty()
        || !expired_packs(tables, namespace, (settings, now), 1)?.is_empty()
        || (due_rewrites(tables, namespace, now)?.iter()).any(Pack::is_empty))
}

/// Does a slice of each kind of work. Returns whether there is more.
pub(super) fn tidy(set: &mut WriteSet<'_>, number: NamespaceNumber) -> Result<bool, Fault> {
    let Some(namespace) = by_number(set, number)?.filter(|found| takes_work(found)) else {
        return Ok(false);
    };
    let settings = settings(set, &namespace)?;
    let stored = state(set, number)?;
    if stored.is_none() && !settings.is_on() {
        return Ok(false);
    }
    let mut state = stored.clone().unwrap_or_else(|| NamespacePacks {
        next_pack: 1,
        queues_runs: false,
        unqueued_from: None,
        cluster_id: set.meta.cluster_id.clone(),
        foreign_below: 0,
    });
    follow_settings(set, number, &mut state, &settings)?;
    follow_restore(set, number, &mut state)?;
    if stored.as_ref() != Some(&state) {
        let record = Record::NamespacePacks(Box::new(state));
        set.put(keys::namespace_packs_key(number), record);
    }
    move_runs(set, number, &settings)?;
    end_packs(set, number, &settings)?;
    has_work(set, number, &settings, set.now)
}

fn follow_settings(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    state: &mut NamespacePacks,
    settings: &Settings,
) -> Result<(), Fault> {
    if state.queues_runs != settings.is_on() {
        state.queues_runs = settings.is_on();
        state.unqueued_from = (state.queues_runs).then(|| queue::first_closed_row(namespace));
    }
    if let Some(from) = state.unqueued_from.take() {
        state.unqueued_from = queue::queue_earlier(set, namespace, &from)?;
    }
    Ok(())
}

/// Marks the packs of another cluster for a rewrite, which copies them below this cluster's id.
fn follow_restore(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    state: &mut NamespacePacks,
) -> Result<(), Fault> {
    if state.cluster_id != set.meta.cluster_id {
        state.cluster_id.clone_from(&set.meta.cluster_id);
        state.foreign_below = state.next_pack;
    }
    if state.foreign_below == 0 {
        return Ok(());
    }
    let packs = packs_below(set, namespace, state.foreign_below, set.slice(SLICE_MAX))?;
    state.foreign_below = packs.last().map_or(0, |oldest| oldest.number);
    for stored in packs.iter().filter(|it| it.cluster_id != state.cluster_id) {
        let mut pack = stored.clone();
        pack.rewrite_by(set.now);
        erasing::store(set, Some(stored), pack)?;
    }
    Ok(())
}

fn move_runs(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    settings: &Settings,
) -> Result<(), Fault> {
    let Some(retention) = settings.local_retention else {
        return Ok(());
    };
    for run in due_moves(set, namespace, (settings, set.now), set.slice(SLICE_MAX))? {
        let gone = || Fault::Decode("a queued run is gone".to_owned());
        let mut run = set.run(&run)?.ok_or_else(gone)?;
        moving::move_out(set, &mut run, retention)?;
        queue::store(set, run);
        if set.must_pause() {
            break;
        }
    }
    Ok(())
}

/// Ends the archive's retention, and the packs whose recording has stopped without a live frame.
fn end_packs(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    settings: &Settings,
) -> Result<(), Fault> {
    for stored in expired_packs(set, namespace, (settings, set.now), set.slice(SLICE_MAX))? {
        let mut pack = stored.clone();
        pack.archived = FrameSet::default();
        pack.rewrite_by(set.now.after(settings.erased_after()));
        erasing::store(set, Some(&stored), pack)?;
    }
    for stored in due_rewrites(set, namespace, set.now)? {
        if stored.is_empty() {
            erasing::remove(set, &stored)?;
        }
    }
    Ok(())
}
