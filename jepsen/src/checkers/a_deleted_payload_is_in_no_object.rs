//! At the end, no object of the cluster has a payload of a deleted run. After the deletion of the
//! namespace, or the end of the archive's retention, no object has a payload of any of its runs.

use crate::archive::secrets_in;
use crate::evidence::Evidence;

pub(super) fn check(evidence: &Evidence) -> Vec<String> {
    let Some(archive) = &evidence.archive else {
        return Vec::new();
    };
    let stored = secrets_in(&archive.objects);
    let deleted = archive.runs.iter().filter(|run| run.is_deleted);
    let deleted = deleted.filter_map(|run| {
        let (name, objects) = (&run.workflow_id, stored.get(&run.secret)?);
        Some(format!("{objects:?} have payloads of the deleted {name}"))
    });
    let left = archive.emptied.iter().flat_map(secrets_in);
    let left =
        left.map(|(secret, objects)| format!("{objects:?} outlast the archive with {secret}"));
    deleted.chain(left).collect()
}
