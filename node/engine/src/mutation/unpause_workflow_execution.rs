//! UnpauseWorkflowExecution.

use super::ExecutionTarget;
use super::handler::{Handler, Source};
use crate::execution::Execution;
use crate::id::QueueKey;
use crate::reply::{Fault, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Tables, WriteSet};
use steadfast_proto::temporal::history::v1::WorkflowExecutionUnpausedEventAttributes;

pub(super) struct UnpauseWorkflowExecution<'a> {
    pub(super) target: &'a ExecutionTarget,
    pub(super) event: &'a WorkflowExecutionUnpausedEventAttributes,
}

impl Handler for UnpauseWorkflowExecution<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::WorkflowPause, "The pause of a workflow")?;
        Execution::find(set, self.target)?.unpause(self.event.clone())?;
        Ok(Reply::Done)
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        self.target.next_queue(tables)
    }
}
