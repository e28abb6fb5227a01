//! Finds the stage of an update, for calls that wait for the update.

use crate::event::Attributes;
use crate::execution::closed_update_failure;
use crate::reply::Fault;
use crate::tables::{Record, Run, Tables, UpdateState, keys, wrong_record};
use steadfast_proto::temporal::nexus::v1::PropagatedSerializationContext;
use steadfast_proto::temporal::update::v1::Outcome;
use steadfast_proto::temporal::update::v1::outcome::Value;

#[derive(Debug, Clone, PartialEq)]
pub enum UpdateStage {
    /// The update waits for the workflow.
    Admitted,
    /// The workflow is processing the update.
    Accepted,
    /// The update has ended with this outcome.
    Completed(Box<Outcome>),
}

/// An update that a run has a record of.
#[derive(Debug, Clone, PartialEq)]
pub struct FoundUpdate {
    pub stage: UpdateStage,
    /// Number of the update within the run.
    pub sequence: u64,
    /// Request id of the call that admitted it.
    pub request_id: String,
    /// The Nexus operation whose handler sent it.
    pub nexus_context: Option<PropagatedSerializationContext>,
}

/// Finds an update by its id; `None` if the run has no record of it.
pub fn find(tables: &dyn Tables, run: &Run, update_id: &str) -> Result<Option<FoundUpdate>, Fault> {
    let record = tables.get(&keys::update_key(&run.run, update_id))?;
    let update = match record.as_deref() {
        Some(Record::Update(update)) => update,
        Some(other) => return Err(wrong_record(other)),
        None => return Ok(None),
    };
    let stage = match update.state {
        UpdateState::Admitted | UpdateState::Sent { .. } => UpdateStage::Admitted,
        UpdateState::Accepted { .. } if run.close.is_some() => {
            let value = Some(Value::Failure(closed_update_failure()));
            UpdateStage::Completed(Box::new(Outcome { value }))
        }
        UpdateState::Accepted { .. } => UpdateStage::Accepted,
        UpdateState::Completed { event_id, .. } => {
            UpdateStage::Completed(Box::new(outcome(tables, run, event_id)?))
        }
    };
    Ok(Some(FoundUpdate {
        stage,
        sequence: update.sequence,
        request_id: update.request_id.clone(),
        nexus_context: update.added.nexus_context.clone(),
    }))
}

fn outcome(tables: &dyn Tables, run: &Run, event_id: i64) -> Result<Outcome, Fault> {
    let bytes = super::history::event(tables, run, event_id)?;
    let event = super::history::decode_events(bytes)?.into_iter().next();
    match event.and_then(|event| event.attributes) {
        Some(Attributes::WorkflowExecutionUpdateCompletedEventAttributes(completed)) => {
            Ok(completed.outcome.unwrap_or_default())
        }
        Some(_) | None => Err(Fault::Decode(format!(
            "event {event_id} of run {} completes no update",
            run.run_id
        ))),
    }
}
