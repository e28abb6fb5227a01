//! PatchSchedule: triggers, backfills, pauses and unpauses a schedule.

use super::handler::{Handler, Source};
use crate::id::{QueueKey, RunRef};
use crate::read::namespace;
use crate::read::schedule::{ALREADY_COMPLETED, StoredSchedule, resolve_schedule};
use crate::reply::{Fault, Reply, Stop};
use crate::schedule::{OpenSchedule, queue_of};
use crate::tables::{Tables, WriteSet};
use steadfast_proto::temporal::workflowservice::v1::PatchScheduleRequest;

pub(super) struct PatchSchedule<'a>(pub(super) &'a PatchScheduleRequest);

impl Handler for PatchSchedule<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let mut schedule = OpenSchedule::find(set, &request.namespace, &request.schedule_id)?;
        let Some(patch) = &request.patch else {
            return Ok(Reply::Done);
        };
        if schedule.is_repeated(&request.request_id) {
            return Ok(Reply::Done);
        }
        schedule.patch(patch)?;
        schedule.advance()?;
        Ok(Reply::Done)
    }

    fn run(&self, tables: &dyn Tables) -> Result<Option<RunRef>, Fault> {
        find_schedule(tables, &self.0.namespace, &self.0.schedule_id)
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        find_queue(tables, &self.0.namespace, &self.0.schedule_id)
    }
}

fn find(
    tables: &dyn Tables,
    namespace: &str,
    schedule_id: &str,
) -> Result<Option<StoredSchedule>, Fault> {
    let Some(namespace) = namespace::by_name(tables, namespace)? else {
        return Ok(None);
    };
    let found = resolve_schedule(tables, namespace.number, schedule_id, ALREADY_COMPLETED)?;
    Ok(found.ok())
}

/// Returns the open schedule that a request names.
pub(super) fn find_schedule(
    tables: &dyn Tables,
    namespace: &str,
    schedule_id: &str,
) -> Result<Option<RunRef>, Fault> {
    let found = find(tables, namespace, schedule_id)?;
    Ok(found.map(|stored| stored.schedule().run.clone()))
}

/// Returns the queue of the workflows that a schedule starts.
pub(super) fn find_queue(
    tables: &dyn Tables,
    namespace: &str,
    schedule_id: &str,
) -> Result<Vec<QueueKey>, Fault> {
    let found = find(tables, namespace, schedule_id)?;
    Ok(found.as_ref().and_then(queue_of).into_iter().collect())
}
