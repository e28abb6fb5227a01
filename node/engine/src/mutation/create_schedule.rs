//! CreateSchedule.

use super::handler::{Handler, Source};
use super::new_run::check_memo;
use super::target;
use crate::execution::{namespace_of, new_run_id};
use crate::id::{ExecutionKind, QueueKey, RunRef};
use crate::proto::{Proto, is_no_value};
use crate::read::schedule::newest_schedule;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::schedule::{Definition, OpenSchedule};
use crate::search_attribute;
use crate::tables::{Schedule, Tables, WriteSet};
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::{Memo, Payload};
use steadfast_proto::temporal::schedule::v1::schedule_action::Action;
use steadfast_proto::temporal::workflowservice::v1::CreateScheduleRequest;

pub(super) struct CreateSchedule<'a>(pub(super) &'a CreateScheduleRequest);

impl Handler for CreateSchedule<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let namespace = namespace_of(set, &request.namespace)?;
        let definition = Definition::new(set, &namespace, request.schedule.as_ref())?;
        check_memo(set.limits_in(&namespace.name), request.memo.as_ref())?;
        let search_attributes =
            search_attribute::stored(set, &namespace, request.search_attributes.as_ref())?;
        if let Some(existing) = newest_schedule(&*set, namespace.number, &request.schedule_id)? {
            let is_same = existing.create_request_id == request.request_id;
            if is_same && !request.request_id.is_empty() {
                let conflict_token = FIRST_TOKEN;
                return Ok(Reply::ScheduleCreated { conflict_token });
            }
            if existing.closed_at.is_none() {
                return Err(already_registered(&request.schedule_id).into());
            }
        }
        let (number, run_id) = new_run_id(set);
        let schedule = Schedule {
            run: RunRef {
                namespace: namespace.number,
                id: request.schedule_id.clone(),
                number,
                kind: ExecutionKind::Schedule,
            },
            run_id,
            create_request_id: request.request_id.clone(),
            created_at: set.now,
            updated_at: None,
            closed_at: None,
            spec: Proto::default(),
            action: None,
            policies: Proto::default(),
            memo: stored_memo(set, request.memo.as_ref()),
            search_attributes,
            request_ids: Vec::new(),
            quarantined: String::new(),
        };
        let mut schedule = OpenSchedule::create(set, schedule);
        schedule.redefine(definition)?;
        if let Some(patch) = &request.initial_patch {
            schedule.patch(patch)?;
        }
        // A new schedule has the first token, although the patch may have raised it.
        schedule.progress.conflict_token = FIRST_TOKEN;
        let conflict_token = FIRST_TOKEN;
        schedule.advance()?;
        Ok(Reply::ScheduleCreated { conflict_token })
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let schedule = self.0.schedule.as_ref();
        let action = schedule.and_then(|schedule| schedule.action.as_ref()?.action.as_ref());
        match action {
            Some(Action::StartWorkflow(action)) if self.0.initial_patch.is_some() => {
                target::first_queue(tables, &self.0.namespace, action.task_queue.as_ref())
            }
            Some(Action::StartWorkflow(_)) | None => Ok(Vec::new()),
        }
    }
}

/// The conflict token of a new schedule.
const FIRST_TOKEN: i64 = 1;

fn already_registered(schedule_id: &str) -> Refusal {
    Refusal::WorkflowExecutionAlreadyStarted {
        message: format!("schedule \"{schedule_id}\" is already registered"),
        start_request_id: String::new(),
        run_id: String::new(),
        first_execution_run_id: String::new(),
    }
}

/// Returns a memo as schedules store it.
pub(crate) fn stored_memo(
    set: &WriteSet<'_>,
    memo: Option<&Memo>,
) -> BTreeMap<String, Proto<Payload>> {
    let keeps_nulls = !set.follows(Rule::NoNullsInNewRuns);
    let fields = memo.into_iter().flat_map(|memo| &memo.fields);
    fields
        .filter(|(_, payload)| keeps_nulls || !is_no_value(payload))
        .map(|(name, payload)| (name.clone(), Proto::detached(payload)))
        .collect()
}
