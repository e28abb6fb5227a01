//! Deletes a namespace's executions whose retention has passed, oldest first.

use super::handler::{Handler, Source};
use crate::effect::Effect;
use crate::id::{ExecutionKind, NamespaceNumber};
use crate::reply::{Reply, Stop};
use crate::tables::{Key, Record, WriteSet, keys, wrong_record};
use crate::time::Span;
use steadfast_proto::temporal::enums::v1::NamespaceState;

/// Limits the executions that one call finds. The caller calls again while there are more.
const RUNS_MAX: usize = 64;

pub(super) struct PurgeNamespace<'a>(pub(super) &'a NamespaceNumber);

impl Handler for PurgeNamespace<'_> {
    const SOURCE: Source = Source::Shell;

    /// Changes no records: each deletion is a mutation of its own. All closed executions of a
    /// deleted namespace are deleted. This also finds runs that a shortened retention or a lost due
    /// item left behind.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(&number) = *self;
        let Some(namespace) = set.namespace(number)? else {
            return Ok(Reply::Deleting { more: false });
        };
        let deleted = namespace.state == NamespaceState::Deleted as i32;
        let retention = (!deleted).then_some(namespace.retention);
        let mut more = false;
        for kind in [
            ExecutionKind::Workflow,
            ExecutionKind::Activity,
            ExecutionKind::NexusOperation,
        ] {
            more |= purge(set, &keys::visibility_prefix(kind, number), retention)?;
        }
        Ok(Reply::Deleting { more })
    }
}

/// Finds the next executions to delete in one list. Returns whether there may be more.
fn purge(set: &mut WriteSet<'_>, list: &Key, retention: Option<Span>) -> Result<bool, Stop> {
    let rows = set.scan_prefix(list, RUNS_MAX, true)?;
    let mut found = 0;
    for (_, record) in rows {
        let Record::Visibility(row) = &*record else {
            return Err(wrong_record(&record).into());
        };
        // Closed executions come first, the oldest first; open ones follow.
        let Some(closed_at) = row.closed_at else {
            break;
        };
        if retention.is_some_and(|retention| closed_at.after(retention) > set.now) {
            break;
        }
        found += 1;
        set.effects.push(Effect::DeleteRun(row.run.clone()));
    }
    Ok(found == RUNS_MAX)
}
