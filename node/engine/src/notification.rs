//! Notifications: a POST to the URL of a rule when a workflow ends.
//!
//! 1. The mutation that closes a run stores a notification for each rule that selects the run.
//! 2. The leader sends it to the URL that the rule has by then.
//! 3. [`Mutation::EndNotifications`](crate::Mutation::EndNotifications) removes it when the receiver
//!    has taken it, or when its rule is gone.
//!
//! Unlike an [outgoing call](crate::outgoing), a notification belongs to no run, so no deletion and no
//! quarantine can touch it. It has no attempts either: a failure writes nothing, so a receiver that is
//! down costs the log nothing.

mod read;
mod rules;

pub use read::{Receiver, backlogs, receiver, receivers_of_value, sequences, waiting, workflow};
pub(crate) use rules::NotificationRules;

use crate::effect::Effect;
use crate::read::describe;
use crate::read::namespace::by_number;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{
    Notification, NotificationBacklog, NotificationRuleRef, Record, Run, WriteSet, keys,
};
use serde::{Deserialize, Serialize};

pub const KEY: &str = "steadfast.notifications";
/// Limits the notifications that one mutation ends.
pub const ENDED_MAX: usize = 256;

/// Why notifications end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum NotificationEnd {
    /// The receiver has taken them.
    Sent,
    /// Their rule or their namespace is gone.
    Dropped,
}

/// Stores the notifications of a run that this mutation has closed. The run has its last counters.
pub(crate) fn store(
    set: &mut WriteSet<'_>,
    rules: &NotificationRules,
    run: &Run,
    ends_chain: bool,
) -> Result<(), Fault> {
    let selected = rules.0.iter().filter(|rule| rule.selects(run, ends_chain));
    let mut selected = selected.peekable();
    if selected.peek().is_none() || !set.follows(Rule::Notifications) {
        return Ok(());
    }
    let namespace = run.run.namespace;
    // The source of a held copy still runs its workflows, and reports their ends.
    if by_number(set, namespace)?.is_none_or(|it| it.is_deleted() || it.is_held()) {
        return Ok(());
    }
    let parent = describe::parent_namespace(run).map(|number| by_number(set, number));
    let parent_namespace_id = parent.transpose()?.flatten().map(|it| it.id.clone());
    let workflow = describe::info_without_memo(run, parent_namespace_id.unwrap_or_default());
    // Any rising number will do, and `Meta` can get no further counter.
    let sequence = set.meta.next_task;
    set.meta.next_task += 1;
    for rule in selected {
        let name = rule.name.clone();
        let rule = NotificationRuleRef { namespace, name };
        let workflow = workflow.clone().into();
        let record = Record::Notification(Box::new(Notification { workflow }));
        set.put(keys::notification_key(&rule, sequence), record);
        let before = waiting(set, &rule)?;
        set_waiting(set, &rule, before + 1);
        set.effects.push(Effect::NotificationStored(rule));
    }
    Ok(())
}

pub(crate) fn set_waiting(set: &mut WriteSet<'_>, rule: &NotificationRuleRef, waiting: u64) {
    let key = keys::notification_backlog_key(rule);
    if waiting == 0 {
        set.delete(key);
    } else {
        let rule = rule.clone();
        let backlog = NotificationBacklog { rule, waiting };
        set.put(key, Record::NotificationBacklog(backlog));
    }
}
