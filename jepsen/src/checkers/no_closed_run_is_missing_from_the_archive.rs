//! After the retention, each closed run has left the ordinary list. The list of the archive has it
//! once, and an object has its payloads. Neither a list nor a read finds a deleted run.

use crate::archive::secrets_in;
use crate::evidence::Evidence;
use tonic::Code;

pub(super) fn check(evidence: &Evidence) -> Vec<String> {
    let Some(archive) = &evidence.archive else {
        return Vec::new();
    };
    let Some(Ok(listed)) = &archive.listed else {
        return vec![format!("the archive has no list: {:?}", archive.listed)];
    };
    let unexpired = archive.unexpired.iter();
    let mut found: Vec<_> = unexpired
        .map(|run_id| format!("the retention of {run_id} does not end"))
        .collect();
    let stored = secrets_in(&archive.objects);
    for run in &archive.runs {
        let name = format!("{} {}", run.workflow_id, run.run_id);
        let times = listed.iter().filter(|it| **it == run.run_id).count();
        let read = archive.last_reads.get(&run.run_id);
        if run.is_deleted {
            if times > 0 || !matches!(read, Some(Err((Code::NotFound, _)))) {
                found.push(format!(
                    "the deleted {name} is listed {times} times, and reads as {read:?}"
                ));
            }
        } else if times != 1 {
            found.push(format!("the archive lists {name} {times} times"));
        } else if !stored.contains_key(&run.secret) {
            found.push(format!("no object has the payloads of {name}"));
        }
    }
    found
}
