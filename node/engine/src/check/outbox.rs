//! Checks the outbox: when a run waits for another run, a message between them is under way.

use super::{Report, for_each};
use crate::id::RunRef;
use crate::reply::Fault;
use crate::tables::keys::{child_prefix, external_prefix, message_of_key, outbox_prefix};
use crate::tables::{Child, External, Message, MessageBody, Meta, Record, Run, Tables, keys};
use std::collections::BTreeSet;

/// Subject of a message, for the run that waits for the answer.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum MessageSubject {
    ChildStart,
    ChildClose,
    External,
    CloseChildren,
}

pub(super) fn check(
    tables: &dyn Tables,
    runs: &[Box<Run>],
    meta: &Meta,
    report: &mut Report,
) -> Result<(), Fault> {
    let mut messages: BTreeSet<(RunRef, i64, MessageSubject)> = BTreeSet::new();
    for_each(tables, &outbox_prefix(), |key, record| {
        let named = message_of_key(key);
        let Record::Message(message) = record else {
            return report.require(false, || format!("no message: {record:?}"));
        };
        let own = named.map(|named| keys::message_ref(&message.source, named.sequence));
        report.require(named.is_some() && own == named, || {
            format!("a message of {:?} lies elsewhere", message.source)
        });
        let sent = named.is_some_and(|named| named.sequence < meta.next_message);
        report.require(sent, || "a message is from the future".to_owned());
        if let Some((run, subject)) = find_waiting_run(message) {
            messages.insert((run.clone(), message.initiated_event_id, subject));
        }
    })?;
    for_each(tables, &keys::held_prefix(), |_, record| {
        if let Record::Message(message) = record
            && let Some((run, subject)) = find_waiting_run(message)
        {
            messages.insert((run.clone(), message.initiated_event_id, subject));
        }
    })?;
    let has_message = |run: &RunRef, id: i64, subject: MessageSubject| {
        messages.contains(&(run.clone(), id, subject))
    };
    for run in runs {
        let name = || format!("{}/{}", run.run.id, run.run.number);
        if !run.quarantined.is_empty() {
            continue;
        }
        let has_close_message = has_message(&run.run, 0, MessageSubject::CloseChildren);
        report.require(has_close_message == run.closes_children, || {
            format!("{}: nothing tells its children of its end", name())
        });
        if run.close.is_some() {
            continue;
        }
        for child in load_children(tables, run)? {
            let id = child.initiated_event_id;
            let is_under_way = if child.run_id.is_empty() {
                has_message(&run.run, id, MessageSubject::ChildStart)
            } else if run.shares_event(id) {
                // Under older rules, a child that a reset took over may have closed without a message
                // to the new run. Messages for an earlier run of the workflow go on to this one.
                let is_of_workflow =
                    |to: &RunRef| (to.namespace, &to.id) == (run.run.namespace, &run.run.id);
                !report.is_strict
                    || messages
                        .iter()
                        .any(|(to, event, _)| is_of_workflow(to) && *event == id)
                    || is_child_chain_open(runs, &child, is_of_workflow)
            } else {
                has_message(&run.run, id, MessageSubject::ChildClose)
                    || is_child_chain_open(runs, &child, |parent| *parent == run.run)
            };
            report.require(is_under_way, || {
                format!("{}: nothing comes of {child:?}", name())
            });
        }
        for external in load_externals(tables, run)? {
            let id = external.initiated_event_id;
            report.require(has_message(&run.run, id, MessageSubject::External), || {
                format!("{}: nothing comes of {external:?}", name())
            });
        }
    }
    Ok(())
}

/// Returns the run that waits for the result of a message, and the subject.
fn find_waiting_run(message: &Message) -> Option<(&RunRef, MessageSubject)> {
    Some(match &message.body {
        MessageBody::FindChild { start: None, .. } => (&message.source, MessageSubject::ChildClose),
        MessageBody::StartChild(_) | MessageBody::FindChild { start: Some(_), .. } => {
            (&message.source, MessageSubject::ChildStart)
        }
        MessageBody::ChildStarted { parent, .. } | MessageBody::StartChildFailed { parent, .. } => {
            (parent, MessageSubject::ChildStart)
        }
        MessageBody::ChildClosed { parent, .. } => (parent, MessageSubject::ChildClose),
        MessageBody::CloseChildren { .. } => (&message.source, MessageSubject::CloseChildren),
        MessageBody::ParentClosed { .. } => return None,
        MessageBody::SignalExternal(_) | MessageBody::RequestCancelExternal(_) => {
            (&message.source, MessageSubject::External)
        }
        MessageBody::ExternalResult { to, .. } => (to, MessageSubject::External),
    })
}

/// Returns whether a run of the child's chain is open or quarantined.
fn is_child_chain_open(
    runs: &[Box<Run>],
    child: &Child,
    is_parent: impl Fn(&RunRef) -> bool,
) -> bool {
    runs.iter().any(|run| {
        let chain = run.first_execution_run_id == child.run_id;
        let of_parent = run
            .parent
            .as_ref()
            .is_some_and(|parent| is_parent(&parent.run));
        chain && of_parent && (run.close.is_none() || !run.quarantined.is_empty())
    })
}

fn load_children(tables: &dyn Tables, run: &Run) -> Result<Vec<Child>, Fault> {
    let mut children = Vec::new();
    for_each(tables, &child_prefix(&run.run), |_, record| {
        if let Record::Child(child) = record {
            children.push((**child).clone());
        }
    })?;
    Ok(children)
}

fn load_externals(tables: &dyn Tables, run: &Run) -> Result<Vec<External>, Fault> {
    let mut externals = Vec::new();
    for_each(tables, &external_prefix(&run.run), |_, record| {
        if let Record::External(external) = record {
            externals.push((**external).clone());
        }
    })?;
    Ok(externals)
}
