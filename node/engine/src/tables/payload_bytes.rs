//! The bytes that users have put into a record. They are much cheaper to count than its encoding.
//! They decide where a mutation pauses, so another count needs a new engine version.

use super::{Activity, Record, Run};
use prost::Message;

fn bytes_of<M: Message>(message: Option<&M>) -> usize {
    message.map_or(0, Message::encoded_len)
}

impl Run {
    /// Returns the bytes of the parts that can be large.
    #[must_use]
    pub fn payload_bytes(&self) -> usize {
        let values = self.memo.iter().chain(&self.search_attributes);
        let values = values.map(|(name, value)| name.len() + value.data.len());
        let links = self.added.links.iter().map(Message::encoded_len);
        values.chain(links).sum::<usize>()
            + bytes_of(self.user_metadata.as_deref())
            + bytes_of(self.last_completion_result.as_deref())
            + bytes_of(self.continued_failure.as_deref())
    }
}

impl Activity {
    /// Returns the bytes of the parts that can be large.
    #[must_use]
    pub fn payload_bytes(&self) -> usize {
        self.scheduled.encoded_len()
            + bytes_of(self.heartbeat_details.as_deref())
            + bytes_of(self.last_failure.as_deref())
    }
}

impl Record {
    /// Returns the large bytes of the records that long work reads one by one; 0 for the others.
    pub(crate) fn payload_bytes(&self) -> u64 {
        let bytes = if let Self::Run(run) = self {
            run.payload_bytes()
        } else if let Self::Activity(activity) = self {
            activity.payload_bytes()
        } else if let Self::ActivityRun(run) = self {
            let links = run.links.iter().map(|link| link.encoded_len());
            links.sum::<usize>() + bytes_of(run.outcome.as_deref())
        } else if let Self::NexusRun(run) = self {
            run.payload_bytes()
        } else if let Self::Schedule(schedule) = self {
            schedule.payload_bytes()
        } else if let Self::ScheduleProgress(progress) = self {
            progress.payload_bytes()
        } else if let Self::Message(message) = self {
            message.payload_bytes()
        } else if let Self::LargePart(encoded) = self {
            encoded.len()
        } else if let Self::HistoryBatch(batch) = self {
            batch.events.len()
        } else if let Self::DeploymentVersion(version) = self {
            bytes_of(version.metadata.as_deref()) + bytes_of(version.compute_config.as_deref())
        } else {
            0
        };
        bytes as u64
    }
}
