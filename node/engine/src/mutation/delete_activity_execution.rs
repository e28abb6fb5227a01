//! DeleteActivityExecution: terminates a running activity, then deletes its records.

use super::handler::{Handler, Source};
use crate::activity_execution::ActivityExecution;
use crate::callback;
use crate::reply::{Reply, Stop};
use crate::tables::WriteSet;
use steadfast_proto::temporal::workflowservice::v1::DeleteActivityExecutionRequest;

pub(super) struct DeleteActivityExecution<'a>(pub(super) &'a DeleteActivityExecutionRequest);

impl Handler for DeleteActivityExecution<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let (namespace, run_id) = (&request.namespace, &request.run_id);
        let mut execution =
            ActivityExecution::find_any(set, namespace, &request.activity_id, run_id)?;
        let run = execution.run.run.clone();
        if execution.is_open() {
            execution.terminate("deleted", "")?;
            execution.finish()?;
        }
        if !callback::deletion::delay(set, &run)?
            && let Some(ended) = ActivityExecution::load(set, &run)?
        {
            ended.delete()?;
        }
        Ok(Reply::Done)
    }
}
