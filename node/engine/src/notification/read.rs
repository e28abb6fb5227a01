//! What the leader reads to send notifications, and to check new rules.

use super::KEY;
use crate::id::NamespaceNumber;
use crate::limits::Resolved;
use crate::namespace::SYSTEM_NAMESPACE;
use crate::read::namespace::{by_number, page, with_config};
use crate::reply::Fault;
use crate::tables::{
    Limits, NotificationBacklog, NotificationRuleRef, Record, Records, Tables, keys, wrong_record,
};
use std::collections::BTreeSet;
use std::ops::Range;

use steadfast_proto::temporal::workflow::v1::WorkflowExecutionInfo;

/// Limits the namespaces that are in memory at once.
const NAMESPACES_AT_ONCE: usize = 256;

/// Where the notifications of a rule go now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Receiver {
    /// The name of the namespace; empty for the namespaces that do not exist yet.
    pub namespace: String,
    pub rule: String,
    pub url: String,
}

/// Returns `None` if the rule is removed, or its namespace is deleted.
pub fn receiver(
    tables: &dyn Tables,
    rule: &NotificationRuleRef,
) -> Result<Option<Receiver>, Fault> {
    let Some(namespace) = by_number(tables, rule.namespace)?.filter(|it| !it.is_deleted()) else {
        return Ok(None);
    };
    with_config(tables, |config| {
        let mut all = receivers_in(config.resolved(), &namespace.name);
        Ok(all.find(|receiver| receiver.rule == rule.name))
    })
}

fn receivers_in<'a>(resolved: &'a Resolved, namespace: &'a str) -> impl Iterator<Item = Receiver> {
    let rules = &resolved.limits_in(namespace).features.notifications;
    rules.0.iter().map(|rule| Receiver {
        namespace: namespace.to_owned(),
        rule: rule.name.clone(),
        url: rule.url.clone(),
    })
}

/// Returns the receivers that a value of a key would give to each namespace. Invalid rules give none.
pub fn receivers_of_value(
    tables: &dyn Tables,
    key: &str,
    json: &str,
) -> Result<Vec<Receiver>, Fault> {
    if !key.eq_ignore_ascii_case(KEY) {
        return Ok(Vec::new());
    }
    let raw = [(KEY.to_owned(), json.to_owned())].into();
    let resolved = Resolved::new(&raw, &Limits::default());
    let mut names: BTreeSet<String> = resolved.namespaces.keys().cloned().collect();
    let mut after = NamespaceNumber(0);
    while let slice = page(tables, after, NAMESPACES_AT_ONCE)?
        && let Some(last) = slice.last()
    {
        after = last.number;
        let used = slice.iter();
        let used = used.filter(|it| !it.is_deleted() && it.name != SYSTEM_NAMESPACE);
        names.extend(used.map(|it| it.name.clone()));
    }
    // A value that no namespace uses yet is checked too.
    if names.len() == resolved.namespaces.len() {
        names.insert(String::new());
    }
    let all = names.iter().flat_map(|name| receivers_in(&resolved, name));
    Ok(all.collect())
}

/// Returns the rules that have waiting notifications.
pub fn backlogs(tables: &dyn Tables) -> impl Iterator<Item = Result<NotificationBacklog, Fault>> {
    Records::under(tables, &keys::notification_backlogs_prefix()).map(|found| match &*found?.1 {
        Record::NotificationBacklog(backlog) => Ok(backlog.clone()),
        other => Err(wrong_record(other)),
    })
}

/// Returns the number of a rule's waiting notifications.
pub fn waiting(tables: &dyn Tables, rule: &NotificationRuleRef) -> Result<u64, Fault> {
    match tables
        .get(&keys::notification_backlog_key(rule))?
        .as_deref()
    {
        Some(Record::NotificationBacklog(backlog)) => Ok(backlog.waiting),
        Some(other) => Err(wrong_record(other)),
        None => Ok(0),
    }
}

/// Returns the first `limit` sequence numbers of a rule's waiting notifications within a range.
pub fn sequences(
    tables: &dyn Tables,
    rule: &NotificationRuleRef,
    range: Range<u64>,
    limit: usize,
) -> Result<Vec<u64>, Fault> {
    if range.is_empty() {
        return Ok(Vec::new());
    }
    let [from, to] = [range.start, range.end].map(|at| keys::notification_key(rule, at));
    let found = tables.keys(&from, &to, limit, false)?;
    let numbers = found.iter().map(|key| keys::sequence_of_notification(key));
    Ok(numbers.flatten().collect())
}

/// Returns the closed run of which a notification tells; `None` if the notification has ended.
pub fn workflow(
    tables: &dyn Tables,
    rule: &NotificationRuleRef,
    sequence: u64,
) -> Result<Option<WorkflowExecutionInfo>, Fault> {
    match tables
        .get(&keys::notification_key(rule, sequence))?
        .as_deref()
    {
        Some(Record::Notification(found)) => Ok(Some(found.workflow.0.clone())),
        Some(other) => Err(wrong_record(other)),
        None => Ok(None),
    }
}
