//! RespondActivityTaskFailed, by token and by id: schedules the next attempt, or ends the activity.

use super::handler::{Handler, Source};
use crate::execution::activity::{self, FoundActivity};
use crate::id::{QueueKey, RunRef};
use crate::mutation::ActivityTarget;
use crate::owner::Owner;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::large_part::HEARTBEAT_DETAILS;
use crate::tables::{Tables, WriteSet};
use prost::Message;
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::workflowservice::v1::RespondActivityTaskFailedRequest;

pub(super) struct RespondActivityTaskFailed<'a> {
    pub(super) target: &'a ActivityTarget,
    pub(super) request: &'a RespondActivityTaskFailedRequest,
}

impl Handler for RespondActivityTaskFailed<'_> {
    const SOURCE: Source = Source::Call;

    /// Passes heartbeat details that come with the failure to the next attempt.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self { target, request } = *self;
        let info = request
            .failure
            .as_ref()
            .map(|failure| failure.failure_info.as_ref());
        let takes_any =
            matches!(target, ActivityTarget::Id { .. }) && set.follows(Rule::AnyFailureById);
        if !takes_any
            && !matches!(
                info,
                None | Some(Some(FailureInfo::ApplicationFailureInfo(_)))
            )
        {
            let text = "Failure must have ApplicationFailureInfo.";
            return Err(Refusal::InvalidArgument(text.to_owned()).into());
        }
        let found = activity::find(set, target)?;
        found.require_started()?;
        let heartbeat = request.last_heartbeat_details.as_ref();
        let bytes = heartbeat.map_or(0, Message::encoded_len);
        if found.owner.limits()?.exceeds_blob(bytes) {
            let text = "Heartbeat details exceed size limit.";
            return fail_oversize(found, text, &request.identity);
        }
        let (mut owner, mut activity) = (found.owner, found.activity);
        if let Some(details) = heartbeat {
            HEARTBEAT_DETAILS.replace(&mut activity, Some(details.clone()));
            if owner.set().follows(Rule::HeartbeatWithFailure) {
                activity.added.last_heartbeat_at = owner.set().now.0;
            }
        }
        activity::fail(
            &mut owner,
            activity,
            request.failure.clone(),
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

/// Fails an activity because its worker sent a value over the size limit.
pub(super) fn fail_oversize(
    found: FoundActivity<'_, '_>,
    text: &str,
    identity: &str,
) -> Result<Reply, Stop> {
    let mut owner = found.owner;
    let failure = activity::server_failure(text, true);
    activity::fail(&mut owner, found.activity, Some(failure), identity)?;
    owner.finish()?;
    Ok(Reply::Done)
}
