//! Remembers which SDK has started the last attempt of a standalone activity.
//!
//! A poll travels in the log without its headers, and one more entry for each attempt would cost too
//! much. So only the node that gave out the task knows its SDK.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use steadfast_engine::id::{ExecutionKind, RunRef};
use steadfast_engine::mutation::TaskToken;

/// Limits the activities. With the limit of the texts, they take 2 MiB at most.
const ACTIVITIES_MAX: usize = 8_192;
/// Limits a name, and a version.
const TEXT_BYTES_MAX: usize = 64;

/// By the number of the run: the number of its last claim, and the name and the version of the SDK.
#[derive(Debug, Default)]
pub(crate) struct AttemptSdks(Mutex<BTreeMap<u64, (u64, String, String)>>);

impl AttemptSdks {
    /// Forgets the oldest activity at the limit.
    pub(super) fn note(&self, task: &TaskToken, name: &str, version: &str) {
        if task.run.kind != ExecutionKind::Activity || name.is_empty() {
            return;
        }
        let cut = |text: &str| text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned();
        let mut known = self.0.lock();
        known.insert(task.run.number, (task.claim, cut(name), cut(version)));
        if known.len() > ACTIVITIES_MAX {
            known.pop_first();
        }
    }

    /// Returns the name and the version; empty if this node does not know them.
    pub(super) fn of(&self, run: &RunRef, claim: u64) -> (String, String) {
        let known = self.0.lock().get(&run.number).cloned();
        let known = known.filter(|(of_claim, ..)| *of_claim == claim);
        known
            .map(|(_, name, version)| (name, version))
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use steadfast_engine::id::{NamespaceNumber, TaskKind};

    #[test]
    fn only_the_last_claims_of_the_newest_activities_are_known() {
        let run = |number| RunRef {
            kind: ExecutionKind::Activity,
            ..RunRef::workflow(NamespaceNumber(1), String::new(), number)
        };
        let sdks = AttemptSdks::default();
        for number in 0..=ACTIVITIES_MAX as u64 {
            let task = TaskToken {
                kind: TaskKind::Activity,
                run: run(number),
                run_id: String::new(),
                scheduled_event_id: 0,
                started_event_id: 0,
                attempt: 1,
                claim: 1,
            };
            sdks.note(&task, "go", &"1".repeat(99));
        }
        assert_eq!(
            sdks.of(&run(1), 1),
            ("go".to_owned(), "1".repeat(TEXT_BYTES_MAX))
        );
        assert_eq!(sdks.of(&run(1), 2).0 + &sdks.of(&run(0), 1).0, "");
    }
}
