//! UpdateSchedule: replaces the definition. Waiting actions and running workflows stay.

use super::create_schedule::stored_memo;
use super::handler::{Handler, Source};
use super::new_run::check_memo;
use super::patch_schedule::{find_queue, find_schedule};
use crate::execution::namespace_of;
use crate::id::{QueueKey, RunRef};
use crate::reply::{Fault, Reply, Stop};
use crate::rules::Rule;
use crate::schedule::{Definition, OpenSchedule};
use crate::search_attribute;
use crate::tables::{Tables, WriteSet};
use steadfast_proto::temporal::workflowservice::v1::UpdateScheduleRequest;

pub(super) struct UpdateSchedule<'a>(pub(super) &'a UpdateScheduleRequest);

impl Handler for UpdateSchedule<'_> {
    const SOURCE: Source = Source::Shell;

    /// Accepts an update with an outdated conflict token, but drops it, as Temporal does.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let namespace = namespace_of(set, &request.namespace)?;
        let definition = Definition::new(set, &namespace, request.schedule.as_ref())?;
        check_memo(set.limits_in(&namespace.name), request.memo.as_ref())?;
        let search_attributes =
            search_attribute::stored(set, &namespace, request.search_attributes.as_ref())?;
        let mut schedule = OpenSchedule::find(set, &request.namespace, &request.schedule_id)?;
        let expected = read_conflict_token(&request.conflict_token);
        let is_outdated = expected.is_some_and(|token| token != schedule.progress.conflict_token);
        if schedule.is_repeated(&request.request_id) || is_outdated {
            return Ok(Reply::Done);
        }
        schedule.redefine(definition)?;
        let stored = &mut schedule.schedule;
        stored.updated_at = Some(schedule.set.now);
        if request.memo.is_some() {
            stored.memo = stored_memo(schedule.set, request.memo.as_ref());
        }
        if let Some(given) = &request.search_attributes {
            let custom = &namespace.search_attributes;
            let kept = &mut stored.search_attributes;
            kept.retain(|name, _| !custom.contains_key(name));
            if schedule.set.follows(Rule::ClearedScheduleAttributes) {
                kept.retain(|name, _| !given.indexed_fields.contains_key(name));
            }
            kept.extend(search_attributes);
        }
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

/// Reads a conflict token. A token that is too short counts as none.
fn read_conflict_token(token: &[u8]) -> Option<i64> {
    let bytes = token.get(..8)?.try_into().ok()?;
    Some(i64::from_be_bytes(bytes))
}
