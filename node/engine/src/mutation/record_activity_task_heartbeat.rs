//! RecordActivityTaskHeartbeat, by token and by id.

use super::handler::{Handler, Source};
use super::respond_activity_task_failed::fail_oversize;
use crate::execution::activity;
use crate::id::RunRef;
use crate::mutation::ActivityTarget;
use crate::owner::{AnyOwner, Owner};
use crate::reply::{Fault, Reply, Stop};
use crate::tables::{Tables, WriteSet};
use prost::Message;
use steadfast_proto::temporal::workflowservice::v1::RecordActivityTaskHeartbeatRequest;

pub(super) struct RecordActivityTaskHeartbeat<'a> {
    pub(super) target: &'a ActivityTarget,
    pub(super) request: &'a RecordActivityTaskHeartbeatRequest,
}

impl Handler for RecordActivityTaskHeartbeat<'_> {
    const SOURCE: Source = Source::Call;

    /// Returns whether the activity must stop. Heartbeat details over the size limit fail the
    /// activity, so it must stop then, too.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self { target, request } = *self;
        let bytes = request.details.as_ref().map_or(0, Message::encoded_len);
        let found = activity::find(set, target)?;
        found.require_started()?;
        if found.owner.limits()?.exceeds_blob(bytes) {
            let text = "Heartbeat details exceed size limit.";
            fail_oversize(found, text, &request.identity)?;
            return Ok(Reply::Heartbeat {
                cancel_requested: true,
                activity_paused: false,
                activity_reset: false,
            });
        }
        let (mut owner, activity) = (found.owner, found.activity);
        let reply = Reply::Heartbeat {
            cancel_requested: activity.cancel_requested_event_id != 0,
            activity_paused: activity.added.pause.is_some(),
            activity_reset: activity.added.reset_requested,
        };
        // The run's own record is not written, so that a heartbeat is one small write.
        activity::heartbeat(&mut owner, activity, request.details.as_ref());
        if let AnyOwner::Activity(execution) = &mut owner {
            execution.report_change();
        }
        Ok(reply)
    }

    fn run(&self, _: &dyn Tables) -> Result<Option<RunRef>, Fault> {
        Ok(self.target.run())
    }
}
