//! RespondActivityTaskCompleted, by token and by id.

use super::handler::{Handler, Source};
use super::respond_activity_task_failed::fail_oversize;
use crate::execution::activity;
use crate::id::{QueueKey, RunRef};
use crate::mutation::ActivityTarget;
use crate::owner::Owner;
use crate::reply::{Fault, Reply, Stop};
use crate::tables::{Tables, WriteSet};
use prost::Message;
use steadfast_proto::temporal::workflowservice::v1::RespondActivityTaskCompletedRequest;

pub(super) struct RespondActivityTaskCompleted<'a> {
    pub(super) target: &'a ActivityTarget,
    pub(super) request: &'a RespondActivityTaskCompletedRequest,
}

impl Handler for RespondActivityTaskCompleted<'_> {
    const SOURCE: Source = Source::Call;

    /// A result over the size limit fails the activity, because a retry can't help. The worker gets
    /// a success all the same, as in Temporal.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self { target, request } = *self;
        let bytes = request.result.as_ref().map_or(0, Message::encoded_len);
        let found = activity::find(set, target)?;
        if found.owner.limits()?.exceeds_blob(bytes) {
            found.require_started()?;
            let text = "Complete result exceeds size limit.";
            return fail_oversize(found, text, &request.identity);
        }
        let (mut owner, mut activity) = (found.owner, found.activity);
        activity::complete(
            &mut owner,
            &mut activity,
            request.result.clone(),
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
