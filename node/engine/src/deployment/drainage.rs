//! Finds out when no open workflow is pinned to a version any more.
//!
//! An index holds the open pinned runs of each version. A draining version has one due item, which
//! looks at that index.

use super::{VersionId, find_version, put_version, version_status};
use crate::id::{NamespaceNumber, RunRef};
use crate::reply::Fault;
use crate::tables::{DeploymentVersion, Drainage, DueKind, Record, WriteSet, keys};
use steadfast_proto::temporal::enums::v1::WorkerDeploymentVersionStatus as Status;

/// Moves a run in the index of open pinned runs. `None` means that the run is not pinned, or not
/// open. The version need not exist.
pub fn set_pinned(
    set: &mut WriteSet<'_>,
    run: &RunRef,
    old: Option<&VersionId>,
    new: Option<&VersionId>,
) {
    if old == new {
        return;
    }
    if let Some(old) = old.filter(|old| old.fits_keys()) {
        set.delete(keys::pinned_run_key(old, run));
    }
    if let Some(new) = new.filter(|new| new.fits_keys()) {
        let key = keys::pinned_run_key(new, run);
        set.put(key, Record::PinnedRun(run.clone()));
    }
}

/// Makes an inactive or drained version drain again, because a run becomes pinned to it.
pub fn reactivate(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    id: &VersionId,
) -> Result<(), Fault> {
    let status = version_status(set, namespace, id)?;
    if matches!(status, Some(Status::Inactive | Status::Drained))
        && set.limits_by_number(namespace)?.deployments.reactivates
        && let Some(mut version) = find_version(set, namespace, id)?
    {
        begin(set, namespace, &mut version)?;
        put_version(set, namespace, version);
    }
    Ok(())
}

/// Returns the owner and the kind of a version's due item.
pub(crate) fn due_item(namespace: NamespaceNumber, id: &VersionId) -> (RunRef, DueKind) {
    let no_run = RunRef::workflow(namespace, String::new(), 0);
    (no_run, DueKind::Drainage(id.clone()))
}

/// Begins the drainage of a version that is not draining.
pub(super) fn begin(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    version: &mut DeploymentVersion,
) -> Result<(), Fault> {
    let grace = set.limits_by_number(namespace)?.deployments.drainage_grace;
    let at = set.now.after(grace);
    version.drainage = Some(Drainage {
        changed_at: set.now,
        checked_at: set.now,
        next_check_at: Some(at),
    });
    let (run, kind) = due_item(namespace, &version.id);
    set.add_due(at, run, kind);
    Ok(())
}

/// Forgets the drainage of a version, and deletes its due item.
pub(super) fn end(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    version: &mut DeploymentVersion,
) {
    if let Some(at) = version.drainage.take().and_then(|it| it.next_check_at) {
        let (run, kind) = due_item(namespace, &version.id);
        set.delete(keys::due_key(at, &run, &kind));
    }
}

/// Fires the due item of a draining version.
pub(crate) fn check_drainage(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    id: &VersionId,
) -> Result<(), Fault> {
    let Some(mut version) = find_version(set, namespace, id)? else {
        return Ok(());
    };
    let Some(drainage) = &mut version.drainage else {
        return Ok(());
    };
    drainage.checked_at = set.now;
    let pinned = keys::pinned_runs_prefix(namespace, id);
    if set.scan_prefix(&pinned, 1, false)?.is_empty() {
        drainage.changed_at = set.now;
        drainage.next_check_at = None;
    } else {
        let settings = set.limits_by_number(namespace)?.deployments;
        let at = set.now.after(settings.drainage_interval);
        drainage.next_check_at = Some(at);
        let (run, kind) = due_item(namespace, id);
        set.add_due(at, run, kind);
    }
    put_version(set, namespace, version);
    Ok(())
}
