//! Deletes what a deleted namespace contains, and then its record.
//!
//! One due item stands for the deletion. Each time it fires, it deletes some executions, and adds
//! itself again while there are more. So the deletion continues, whichever node leads.

use crate::activity_execution::ActivityExecution;
use crate::batch;
use crate::callback;
use crate::execution::{Execution, HISTORY_SERVICE};
use crate::id::{ExecutionKind, NamespaceNumber, RunRef};
use crate::import;
use crate::mutation::delete_workflow_execution::{delete_first_slice, waits_for_children};
use crate::read;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::Namespace;
use crate::tables::{DueKind, Record, Records, Tables, WriteSet, keys, wrong_record};
use crate::time::{Span, Timestamp};
use steadfast_proto::temporal::enums::v1::NamespaceState;

/// Limits the executions of one step.
const EXECUTIONS_MAX: usize = 64;
/// A step that has written this many records takes no further execution.
const RECORDS_MAX: usize = 2_000;
/// Limits the queue entries that one step deletes.
const ENTRIES_MAX: usize = 1_000;
/// Limits the messages that one step reads.
const MESSAGES_MAX: usize = 1_000;
/// The pause before the next step if this one could only wait.
const PAUSE: Span = Span::seconds(1);
const REASON: &str = "Delete namespace";

/// Begins the deletion. The namespace's own record stays until `delete_after`.
pub(crate) fn begin(set: &mut WriteSet<'_>, namespace: NamespaceNumber, delete_after: Timestamp) {
    set.add_due(
        set.now,
        reference(namespace),
        DueKind::NamespaceDeletion { delete_after },
    );
}

fn reference(namespace: NamespaceNumber) -> RunRef {
    RunRef::workflow(namespace, String::new(), 0)
}

/// Does the next step.
pub(crate) fn fire(
    set: &mut WriteSet<'_>,
    number: NamespaceNumber,
    delete_after: Timestamp,
) -> Result<(), Fault> {
    let Some(namespace) = set.namespace(number)? else {
        return Ok(());
    };
    if namespace.state != i32::from(NamespaceState::Deleted) {
        return Ok(());
    }
    let next = if delete_executions(set, &namespace)? {
        Some(set.now)
    } else if set.follows(Rule::ReadsArePaid) && has_executions(set, number)? {
        // The step may have paused before an open execution, which still needs its queue entries.
        Some(set.now.after(PAUSE))
    } else if delete_queues(set, number)? {
        Some(set.now)
    } else if has_executions(set, number)?
        || sends_messages(set, number)?
        || import::hold::has_held(set, number)?
    {
        Some(set.now.after(PAUSE))
    } else if crate::packs::drop_namespace(set, number)? {
        Some(set.now)
    } else if set.now < delete_after {
        Some(delete_after)
    } else {
        None
    };
    if let Some(at) = next {
        set.add_due(
            at,
            reference(number),
            DueKind::NamespaceDeletion { delete_after },
        );
        return Ok(());
    }
    set.delete(keys::namespace_name_key(&namespace.name));
    set.delete(keys::namespace_key(number));
    if namespace.has_imports() {
        set.delete(keys::import_key(number));
    }
    Ok(())
}

const KINDS: [ExecutionKind; 5] = [
    ExecutionKind::Schedule,
    ExecutionKind::BatchJob,
    ExecutionKind::Workflow,
    ExecutionKind::Activity,
    ExecutionKind::NexusOperation,
];

/// Deletes the first executions of the lists. Returns whether it deleted any.
fn delete_executions(set: &mut WriteSet<'_>, namespace: &Namespace) -> Result<bool, Fault> {
    let mut deleted = false;
    for kind in KINDS {
        let prefix = keys::visibility_prefix(kind, namespace.number);
        for (_, record) in set.scan_prefix(&prefix, EXECUTIONS_MAX, false)? {
            let Record::Visibility(row) = &*record else {
                return Err(wrong_record(&record));
            };
            deleted |= match namespace.is_held() {
                true => import::place::discard(set, &row.run).map(|()| true)?,
                false => delete_execution(set, &row.run)?,
            };
            if set.written() >= RECORDS_MAX || deleted && set.must_pause() {
                return Ok(true);
            }
            // Executions that only wait can be large too.
            if set.must_pause() && set.follows(Rule::ReadsArePaid) {
                return Ok(false);
            }
        }
    }
    Ok(deleted)
}

/// Ends and deletes an execution. Returns false if it could only wait: its children do not know yet
/// that it has closed, or a callback has had no attempt.
fn delete_execution(set: &mut WriteSet<'_>, run: &RunRef) -> Result<bool, Fault> {
    match run.kind {
        ExecutionKind::Workflow => {
            let execution = Execution::load(set, run)?;
            let open = execution.filter(Execution::is_open);
            let was_open = open.is_some();
            if let Some(execution) = open {
                execution.terminate_for_deletion(REASON)?;
            }
            if waits_for_callbacks(set, run)? {
                return Ok(was_open);
            }
            let closed = set.run(run)?;
            if closed.is_some_and(|run| waits_for_children(&run)) {
                return Ok(false);
            }
            delete_first_slice(set, run)?;
            Ok(true)
        }
        ExecutionKind::Activity => {
            let Some(mut execution) = ActivityExecution::load(set, run)? else {
                return Ok(false);
            };
            let was_open = execution.is_open();
            if was_open {
                execution.terminate(REASON, HISTORY_SERVICE)?;
                execution.finish()?;
            }
            if waits_for_callbacks(set, run)? {
                return Ok(was_open);
            }
            if let Some(execution) = ActivityExecution::load(set, run)? {
                execution.delete()?;
            }
            Ok(true)
        }
        ExecutionKind::NexusOperation => crate::nexus_execution::delete(set, run).map(|()| true),
        ExecutionKind::Schedule => {
            crate::schedule::delete(set, run)?;
            Ok(true)
        }
        ExecutionKind::BatchJob => {
            if let Some(stored) = read::batch::find(&*set, run)? {
                batch::delete(set, &stored)?;
            }
            Ok(true)
        }
    }
}

/// A caller in another namespace learns of the end only by a callback.
fn waits_for_callbacks(set: &mut WriteSet<'_>, run: &RunRef) -> Result<bool, Fault> {
    Ok(set.follows(Rule::DeletionLeavesNothing)
        && (callback::deletion::is_delayed(set, run)? || callback::deletion::delay(set, run)?))
}

pub(crate) fn has_executions(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
) -> Result<bool, Fault> {
    for kind in KINDS {
        let prefix = keys::visibility_prefix(kind, namespace);
        if !tables
            .scan(&prefix, &keys::prefix_end(&prefix), 1, false)?
            .is_empty()
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Deletes entries of task queues, which no poll will claim, the configurations of the queues, and
/// worker deployments. Returns whether it deleted any.
fn delete_queues(set: &mut WriteSet<'_>, namespace: NamespaceNumber) -> Result<bool, Fault> {
    let mut deleted = false;
    for prefix in [
        keys::namespace_queues_prefix(namespace),
        keys::closed_queue_prefix(namespace),
        keys::queue_config_prefix(namespace),
        keys::queue_versions_prefix(namespace),
        keys::versions_prefix(namespace),
        keys::deployments_prefix(namespace),
        keys::namespace_pinned_runs_prefix(namespace),
    ] {
        let most = set.slice(ENTRIES_MAX);
        let found = if set.follows(Rule::ReadsArePaid) {
            set.keys(&prefix, &keys::prefix_end(&prefix), most, false)?
        } else {
            let records = set.scan_prefix(&prefix, most, false)?;
            records.into_iter().map(|(key, _)| key).collect()
        };
        let has_due_items =
            prefix == keys::versions_prefix(namespace) && set.follows(Rule::DeletionLeavesNothing);
        for key in found {
            if has_due_items {
                if deleted && set.must_pause() {
                    return Ok(true);
                }
                withdraw_drainage(set, namespace, &key)?;
            }
            set.delete(key);
            deleted = true;
        }
    }
    Ok(deleted)
}

/// Removes the due item of the version under a key.
fn withdraw_drainage(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    key: &[u8],
) -> Result<(), Fault> {
    if let Some(Record::DeploymentVersion(version)) = set.get(key)?.as_deref()
        && let Some(at) = version.drainage.as_ref().and_then(|it| it.next_check_at)
    {
        let (run, kind) = crate::deployment::drainage_item(namespace, &version.id);
        set.delete(keys::due_key(at, &run, &kind));
    }
    Ok(())
}

/// Returns whether the outbox may have messages from this namespace. Their delivery needs the
/// namespace's name.
fn sends_messages(set: &WriteSet<'_>, namespace: NamespaceNumber) -> Result<bool, Fault> {
    let is_own = |record: &Record| matches!(record, Record::Message(message) if message.source.namespace == namespace);
    if !set.follows(Rule::ReadsArePaid) {
        let messages = set.scan_prefix(&keys::outbox_prefix(), MESSAGES_MAX, false)?;
        let sends = messages.iter().any(|(_, record)| is_own(record));
        return Ok(sends || messages.len() == MESSAGES_MAX);
    }
    for found in Records::under(set, &keys::outbox_prefix()) {
        if is_own(&found?.1) || set.must_pause() {
            return Ok(true);
        }
    }
    Ok(false)
}
