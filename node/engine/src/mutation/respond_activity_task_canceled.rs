//! RespondActivityTaskCanceled, by token and by id.

use super::handler::{Handler, Source};
use super::respond_activity_task_failed::fail_oversize;
use crate::execution::activity;
use crate::id::{QueueKey, RunRef};
use crate::mutation::ActivityTarget;
use crate::owner::Owner;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::tables::{Tables, WriteSet};
use prost::Message;
use steadfast_proto::temporal::workflowservice::v1::RespondActivityTaskCanceledRequest;

pub(super) struct RespondActivityTaskCanceled<'a> {
    pub(super) target: &'a ActivityTarget,
    pub(super) request: &'a RespondActivityTaskCanceledRequest,
}

impl Handler for RespondActivityTaskCanceled<'_> {
    const SOURCE: Source = Source::Call;

    /// Refuses the call unless cancellation of the activity was requested.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self { target, request } = *self;
        let bytes = request.details.as_ref().map_or(0, Message::encoded_len);
        let found = activity::find(set, target)?;
        found.require_started()?;
        if found.owner.limits()?.exceeds_blob(bytes) {
            let text = "Cancel details exceed size limit.";
            return fail_oversize(found, text, &request.identity);
        }
        let (mut owner, mut activity) = (found.owner, found.activity);
        if activity.cancel_requested_event_id == 0 {
            let text =
                "unable to mark activity as canceled without activity being request canceled first";
            return Err(Refusal::InvalidArgument(text.to_owned()).into());
        }
        activity::cancel(
            &mut owner,
            &mut activity,
            request.details.clone(),
            &request.identity,
        )?;
        owner.finish()?;
        Ok(Reply::Done)
    }

    fn run(&self, _: &dyn Tables) -> Result<Option<RunRef>, Fault> {
        Ok(self.target.run())
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        self.target.next_queue(tables)
    }
}
