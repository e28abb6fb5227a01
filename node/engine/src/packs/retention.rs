//! The end of a run in the state: its retention waits for the archive, and its frame lives on or dies.

use super::read::{named_pack, queued_run};
use super::{SLICE_MAX, Settings, erasing, queue};
use crate::id::{NamespaceNumber, RunRef};
use crate::read::namespace::by_number;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{DueKind, Key, Run, Stage, WriteSet, keys};
use crate::time::Span;
use steadfast_planted::{Bug, planted};

/// The frame of an expired run is erased this late. Mostly the other runs of its pack have expired by
/// then, and the pack is deleted without a rewrite.
const EXPIRED_ERASED_AFTER: Span = Span::seconds(24 * 3600);

/// Why a run leaves the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Removal {
    Expiry,
    Deletion,
}

/// A deletion that has waited ends by the same due item as a retention.
fn is_deleted(run: &Run) -> bool {
    run.packing().is_deleted || run.added.callbacks.is_some_and(|it| it.delays_deletion)
}

/// Notes why a run will be removed, when the removal must wait.
pub(crate) fn note_removal(set: &mut WriteSet<'_>, mut run: Box<Run>, removal: Removal) {
    if removal == Removal::Deletion && set.follows(Rule::Packs) {
        run.packing_mut().is_deleted = true;
        queue::store(set, run);
    }
}

/// Returns true if a run whose retention has ended must stay until it has a frame. The pack, or the
/// end of the archival, then gives it a new due item.
pub(crate) fn delays_expiry(set: &mut WriteSet<'_>, run: &RunRef) -> Result<bool, Fault> {
    let archives = set.follows(Rule::Packs)
        && by_number(set, run.namespace)?.is_some_and(|it| it.archives() && !it.is_deleted());
    if !archives || planted(Bug::RetentionIgnoresArchive) {
        return Ok(false);
    }
    let waits = |run: &Run| run.close.is_some() && run.packing().pack == 0 && !is_deleted(run);
    let Some(mut run) = set.run(run)?.filter(|run| waits(run)) else {
        return Ok(false);
    };
    queue::enter_if_new(set, &mut run);
    run.packing_mut().is_overdue = true;
    queue::store(set, run);
    Ok(true)
}

/// Lets the runs expire that wait for the archive. Call it when the archival of a namespace ends.
pub(crate) fn resume_retention(set: &mut WriteSet<'_>, namespace: NamespaceNumber) {
    resume_at(set, namespace, Stage::Unpacked.prefix(namespace));
}

fn resume_at(set: &mut WriteSet<'_>, namespace: NamespaceNumber, from: Key) {
    let no_run = RunRef::workflow(namespace, String::new(), 0);
    set.add_due(set.now, no_run, DueKind::ResumeRetention { from });
}

/// Does the next slice of [`resume_retention`].
pub(crate) fn continue_retention(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    from: &Key,
) -> Result<(), Fault> {
    let end = keys::prefix_end(&Stage::Unpacked.prefix(namespace));
    let limit = set.slice(SLICE_MAX);
    for (done, (key, record)) in (0..).zip(set.scan(from, &end, limit + 1, false)?) {
        if done == limit || done > 0 && set.must_pause() {
            resume_at(set, namespace, key);
            break;
        }
        let run = set.run(&queued_run(&record)?.run)?;
        if let Some(mut run) = run.filter(|run| run.packing().is_overdue) {
            run.packing_mut().is_overdue = false;
            set.add_due(set.now, run.run.clone(), DueKind::Retention);
            queue::store(set, run);
        }
    }
    Ok(())
}

/// Removes the entry and the pointer of a run that leaves the state.
pub(crate) fn forget(set: &mut WriteSet<'_>, run: &Run, removal: Removal) -> Result<(), Fault> {
    if let Some(key) = run.pack_queue_key() {
        set.delete(key);
    }
    let (packing, namespace) = (run.packing(), run.run.namespace);
    if packing.pack == 0 {
        return Ok(());
    }
    let settings = Settings::by_number(set, namespace)?;
    let stored = named_pack(set, namespace, packing.pack)?;
    let mut pack = stored.clone();
    pack.pointed.remove(packing.frame);
    let age = (run.close.as_ref()).map_or(Span::ZERO, |close| set.now.since(close.at));
    let is_young = settings.archive_retention.is_none_or(|span| age < span);
    if removal == Removal::Deletion || is_deleted(run) {
        pack.rewrite_by(set.now.after(settings.erased_after()));
    } else if is_young && (packing.is_archived || settings.archives) {
        pack.archived.insert(packing.frame);
    } else {
        pack.rewrite_by(set.now.after(EXPIRED_ERASED_AFTER));
    }
    erasing::store(set, Some(&stored), pack)
}
