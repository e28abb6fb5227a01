//! PauseWorkflowExecution.

use super::ExecutionTarget;
use super::handler::{Handler, Source};
use crate::execution::Execution;
use crate::reply::{Reply, Stop};
use crate::rules::Rule;
use crate::tables::WriteSet;
use steadfast_proto::temporal::history::v1::WorkflowExecutionPausedEventAttributes;

pub(super) struct PauseWorkflowExecution<'a> {
    pub(super) target: &'a ExecutionTarget,
    pub(super) event: &'a WorkflowExecutionPausedEventAttributes,
}

impl Handler for PauseWorkflowExecution<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::WorkflowPause, "The pause of a workflow")?;
        Execution::find(set, self.target)?.pause(self.event.clone())?;
        Ok(Reply::Done)
    }
}
