//! Random rules of retention and notifications, and what each mutation owes to them.

use crate::model::memory::Memory;
use crate::model::walk::Walk;
use steadfast_engine::Mutation;
use steadfast_engine::notification::{self, NotificationEnd};
use steadfast_engine::read::{self, target::current_run};
use steadfast_engine::rules::Rule;
use steadfast_engine::tables::{Changes, DueKind, NotificationRuleRef, Record, Run};

/// The rule `each` selects every run, so the check needs no second reading of rules.
const NOTIFICATIONS: [&str; 3] = [
    r#"{"each": {"url": "https://a.invalid", "eachRun": true}}"#,
    r#"{"each": {"url": "https://b.invalid", "eachRun": true}, "last": {"url": "https://c.invalid"}}"#,
    r#"{"bad": {"url": "https://d.invalid", "status": ["Failed", "TimedOut"]}}"#,
];
/// Short enough that runs expire within a walk, and not in the order of their starts.
const RETENTIONS: [&str; 2] = [
    r#"{"status": {"Completed": "5s", "Terminated": "8s", "Failed": "30d"}}"#,
    r#"{"status": {"Terminated": "5s", "TimedOut": "5s", "ContinuedAsNew": "20s"}}"#,
];
const MINIMUM: &str = "system.namespaceMinRetentionLocal";

impl Walk {
    /// Returns a mutation now and then.
    pub(crate) fn end_mutation(&mut self) -> Option<Mutation> {
        let meta = read::namespace::meta(&self.memory).unwrap();
        if !meta.follows(Rule::Notifications) {
            return None;
        }
        let has_minimum = |memory| read::namespace::setting(memory, MINIMUM).unwrap().is_some();
        let (key, values) = match self.draw(600) {
            0 => (notification::KEY, &NOTIFICATIONS[..]),
            1 if has_minimum(&self.memory) => ("steadfast.retention", &RETENTIONS[..]),
            1 | 2 if !has_minimum(&self.memory) => (MINIMUM, &[r#""1s""#][..]),
            3..=8 => return self.end_notifications(3),
            _ => return None,
        };
        let index = usize::try_from(self.draw(values.len() as u64)).unwrap();
        let value = (!self.chance(10)).then(|| values[index].to_owned());
        let key = key.to_owned();
        Some(Mutation::SetConfig { key, value })
    }

    /// Returns what a leader proposes for the first rule that has notifications.
    pub(crate) fn end_notifications(&self, limit: usize) -> Option<Mutation> {
        let rule = notification::backlogs(&self.memory).next()?.unwrap().rule;
        let end = match notification::receiver(&self.memory, &rule).unwrap() {
            Some(_) => NotificationEnd::Sent,
            None => NotificationEnd::Dropped,
        };
        let sequences = notification::sequences(&self.memory, &rule, 0..u64::MAX, limit).unwrap();
        Some(Mutation::EndNotifications {
            rule,
            sequences,
            end,
        })
    }
}

/// Checks that a mutation notifies each run that it closes, and that no other one ends notifications.
pub(crate) fn check_notifications(before: &Memory, mutation: &Mutation, changes: &Changes) {
    let is_notified = |run: &Run| {
        changes.values().flatten().any(|record| {
            matches!(&**record, Record::Notification(it)
                if it.workflow.execution.as_ref().is_some_and(|it| it.run_id == run.run_id)
                    && it.workflow.history_length == run.next_event_id - 1)
        })
    };
    for (key, change) in changes {
        match (before.0.get(key).map(|it| &**it), change.as_deref()) {
            (Some(Record::Notification(_)), _) => {
                assert!(matches!(mutation, Mutation::EndNotifications { .. }));
            }
            (Some(Record::Run(old)), Some(Record::Run(new)))
                if old.close.is_none() && new.close.is_some() =>
            {
                let (namespace, name) = (new.run.namespace, "each".to_owned());
                let rule = NotificationRuleRef { namespace, name };
                let is_owed = notification::receiver(before, &rule).unwrap().is_some();
                assert!(!is_owed || is_notified(new), "{mutation:?}: {:?}", new.run);
            }
            (None, Some(Record::Notification(_))) => {
                assert!(
                    !matches!(mutation, Mutation::Import(_)),
                    "an import notifies"
                );
            }
            _ => {}
        }
    }
}

/// Returns a check for the state after a mutation: an expiry gives no id another current run.
pub(crate) fn check_expiry(before: &Memory, mutation: &Mutation) -> impl Fn(&Memory) + use<> {
    let current = |memory: &Memory, run: &Run| {
        let found = current_run(memory, run.run.namespace, &run.run.id).unwrap();
        found.map(|found| found.run.number)
    };
    let expired = match mutation {
        Mutation::FireDue(key) => match before.0.get(key).map(|it| &**it) {
            Some(Record::Due(due)) if due.kind == DueKind::Retention => {
                read::run(before, &due.run).unwrap()
            }
            _ => None,
        },
        _ => None,
    };
    let expired = expired.filter(|run| {
        run.added.retention != 0 && run.added.callbacks.is_none_or(|it| !it.delays_deletion)
    });
    let earlier = expired.as_ref().and_then(|run| current(before, run));
    move |after| {
        let now = expired.as_ref().and_then(|run| current(after, run));
        assert!(
            now.is_none() || now == earlier,
            "{now:?} follows {earlier:?}"
        );
    }
}
