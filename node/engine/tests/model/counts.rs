//! Counts how often the model check reached each kind of mutation, command, event and refusal.

use crate::model::kinds;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use steadfast_engine::{Mutation, Refusal};
use steadfast_proto::temporal::history::v1::HistoryEvent;

/// A whole run fails unless it reaches each kind this often.
pub(crate) const COUNT_MIN: u64 = 100;

/// Kinds that can't be reached, and the reasons. A kind must leave this list once it is reached.
const UNREACHABLE: &[(&str, &str)] = &[("refusal PermissionDenied", "no mutation answers it")];
/// Beginnings of the names of event types that nothing writes.
const UNREACHABLE_EVENTS: &[&str] = &[
    "EVENT_TYPE_WORKFLOW_EXECUTION_UPDATE_REJECTED",
    "EVENT_TYPE_ACTIVITY_PROPERTIES_MODIFIED_EXTERNALLY",
    "EVENT_TYPE_WORKFLOW_PROPERTIES_MODIFIED_EXTERNALLY",
    "EVENT_TYPE_WORKFLOW_EXECUTION_TIME_SKIPPING",
];

/// Counters by kind, with names such as `mutation ClaimTask`.
#[derive(Debug, Default)]
pub(crate) struct Counts {
    by_kind: BTreeMap<String, u64>,
    pub(crate) accepted: u64,
    pub(crate) refused: u64,
}

impl Counts {
    /// Counts an applied mutation. The first bytes of its encoding are the number of its variant.
    pub(crate) fn accept(&mut self, mutation: &Mutation) {
        self.accepted += 1;
        let number = bincode::serialize(mutation).unwrap()[..4]
            .try_into()
            .map(u32::from_le_bytes)
            .unwrap();
        let name = kinds::mutations()[usize::try_from(number).unwrap()];
        self.add("mutation", name);
    }

    /// Counts the commands of a completion that was applied. A repeated completion applies none.
    pub(crate) fn commands(&mut self, mutation: &Mutation) {
        if let Mutation::RespondWorkflowTaskCompleted { request, .. } = mutation {
            for command in &request.commands {
                self.add("command", command.command_type().as_str_name());
            }
        }
    }

    pub(crate) fn refuse(&mut self, refusal: &Refusal) {
        self.refused += 1;
        let text = format!("{refusal:?}");
        let name = text.split(|c: char| !c.is_alphanumeric()).next();
        self.add("refusal", name.unwrap_or_default());
    }

    pub(crate) fn event(&mut self, event: &HistoryEvent) {
        self.add("event", event.event_type().as_str_name());
    }

    fn add(&mut self, group: &str, name: &str) {
        *self.by_kind.entry(format!("{group} {name}")).or_default() += 1;
    }

    /// Adds the counts of another walk.
    pub(crate) fn merge(&mut self, other: Self) {
        for (kind, count) in other.by_kind {
            *self.by_kind.entry(kind).or_default() += count;
        }
        self.accepted += other.accepted;
        self.refused += other.refused;
    }

    /// Returns the errors in the counts; empty if there are none.
    pub(crate) fn faults(&self, least: u64) -> Vec<String> {
        let mut faults = Vec::new();
        if self.accepted < self.refused {
            faults.push(format!(
                "{} accepted, {} refused: less than half",
                self.accepted, self.refused
            ));
        }
        for kind in all_kinds() {
            let count = self.by_kind.get(&kind).copied().unwrap_or(0);
            match (is_unreachable(&kind), count) {
                (true, 0) => {}
                (true, _) => faults.push(format!("{kind} is said to be unreachable: {count}")),
                (false, _) if count < least => {
                    faults.push(format!("{kind}: {count}, but {least} are wanted"));
                }
                (false, _) => {}
            }
        }
        faults
    }

    /// Formats the counts as a table.
    pub(crate) fn text(&self) -> String {
        let mut text = format!("{} accepted, {} refused\n", self.accepted, self.refused);
        for (kind, count) in &self.by_kind {
            // Writing to a string cannot fail.
            writeln!(text, "{count:>9} {kind}").ok();
        }
        text
    }
}

fn all_kinds() -> Vec<String> {
    let with_group = |group: &'static str, names: Vec<&'static str>| {
        names.into_iter().map(move |name| format!("{group} {name}"))
    };
    with_group("mutation", kinds::mutations().to_vec())
        .chain(with_group("command", kinds::commands()))
        .chain(with_group("event", kinds::events()))
        .chain(with_group("refusal", kinds::refusals().to_vec()))
        .collect()
}

fn is_unreachable(kind: &str) -> bool {
    let event = kind.strip_prefix("event ").unwrap_or_default();
    UNREACHABLE.iter().any(|(name, _)| *name == kind)
        || UNREACHABLE_EVENTS
            .iter()
            .any(|area| event.starts_with(area))
}
