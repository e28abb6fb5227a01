//! The state as records under ordered keys. `apply` reads the state only through [`Tables`].
//!
//! Keys sort as bytes. The first byte is the space: 0 for system tables, 1 for executions (a 16-bit
//! slot follows, so that a shard is a range of keys), 2 for indexes that are local to a shard. Each
//! key family has a file with its key and its record.

mod activity;
mod activity_run;
mod api_key;
mod batch;
mod callback;
mod capacity;
mod child;
mod closed_queue;
mod deployment;
mod due;
mod execution_count;
mod external;
mod history;
mod hold;
mod import;
mod key;
pub mod large_part;
mod limits_in_force;
mod meta;
mod namespace;
mod nexus_endpoint;
mod nexus_operation;
mod nexus_run;
mod notification;
mod outbox;
mod pack;
mod payload_bytes;
mod place;
mod posting;
mod quarantine;
mod queue;
mod queue_config;
mod ready_call;
mod records;
mod request;
mod run;
mod run_versioning;
mod schedule;
mod timer;
mod update;
mod visibility;
mod write_set;

pub use activity::{Activity, ActivityFields, ActivityState, PauseFields};
pub use activity_run::{ActivityRun, EndRequest};
pub use api_key::ApiKey;
pub use batch::{BatchJob, BatchProgress};
pub use callback::{Callback, CallbackState, CallbackTotals};
pub(crate) use capacity::RECORDS_FULL;
pub use capacity::{KEY_BYTES_MAX, RECORD_BYTES_MAX};
pub use child::Child;
pub use closed_queue::{ClosedQueue, RETENTION as CLOSED_QUEUE_RETENTION};
pub use deployment::{Deployment, DeploymentRouting, DeploymentVersion, Drainage};
pub use due::{Due, DueKind};
pub use execution_count::Shown;
pub use external::{External, ExternalKind};
pub use history::{BranchUse, BufferedEvent, HistoryBatch};
pub use hold::Hold;
pub use import::{Import, ImportWork, ImportedRun};
pub use key::{Key, QUEUE_PREFIXES, grouping, run_prefix};
pub use meta::{Config, Limits, Meta};
pub use namespace::{Archival, EarlierRetention, Namespace, NamespaceFields};
pub use nexus_endpoint::{NexusEndpoint, NexusEndpointName};
pub use nexus_operation::{NexusCall, NexusCallState, NexusCancel, NexusOperation};
pub use nexus_run::{NexusOutcome, NexusRun};
pub use notification::{Notification, NotificationBacklog, NotificationRuleRef};
pub use outbox::{
    ExternalTarget, Message, MessageBody, MessageRef, RequestCancelExternal, SignalExternal,
    StartChild,
};
pub(crate) use pack::Stage;
pub use pack::{
    FrameSet, NamespacePacks, Pack, PackFile, PackHold, PackObject, Packing, QueuedRun,
};
pub use place::{CountedAttempt, Place, PlaceCounts};
pub use posting::Tag;
pub use queue::{QueueTask, QueueTaskFields};
pub(crate) use records::Records;
pub use request::{CallHash, RequestRecord};
pub use run::{
    BranchPart, CloseState, LastCompletion, ParentRef, ResetPoint, RetryState, Run, RunFields,
    RunTimes, StickyQueue, WorkflowTask, WorkflowTaskKind, WorkflowTaskPhase,
};
pub use run_versioning::{RoutingTarget, RunVersioning};
pub use schedule::{
    Backfill, BufferedStart, RecentAction, Schedule, ScheduleProgress, ScheduleRef,
    ScheduledWorkflow,
};
pub use timer::UserTimer;
pub use update::{Update, UpdateCounts, UpdateFields, UpdateState};
pub use visibility::{RowAttribute, RowFields, SortKey, VisibilityRow};
pub(crate) use write_set::OverLimit;
pub(crate) use write_set::wrong_record;
pub use write_set::{Changes, WriteSet};

/// Key constructors, by family.
pub mod keys {
    pub use super::activity::{activity_by_id_key, activity_key, activity_prefix};
    pub use super::api_key::{api_key_key, api_key_prefix};
    pub use super::batch::batch_progress_key;
    pub use super::callback::{callback_key, callback_prefix, update_callbacks_key};
    pub use super::child::{child_key, child_prefix};
    pub use super::closed_queue::{closed_queue_key, closed_queue_prefix};
    pub use super::deployment::{
        deployment_key, deployments_prefix, namespace_pinned_runs_prefix, pinned_run_key,
        pinned_runs_prefix, queue_versions_key, queue_versions_prefix, version_key,
        versions_prefix,
    };
    pub use super::due::{due_end, due_key, due_prefix, due_time};
    pub use super::execution_count::{
        execution_count_key, execution_counts, execution_counts_prefix, type_and_status_of_count,
    };
    pub use super::external::{external_key, external_prefix};
    pub use super::history::{
        branch_use_key, branch_use_prefix, buffered_key, buffered_prefix, history_key,
        history_prefix,
    };
    pub use super::hold::hold_key;
    pub use super::import::{import_key, import_part_key, import_parts_prefix, imported_run_key};
    pub use super::key::{
        execution_prefix, executions_prefix, indexes_prefix, is_run_key, key_after, prefix_end,
        run_number_of_key, run_prefix_of_key,
    };
    pub use super::large_part::large_part_prefix;
    pub use super::meta::{SETTINGS, config_file_key, config_key, index_progress_key, meta_key};
    pub use super::namespace::{namespace_key, namespace_name_key, namespace_prefix};
    pub use super::nexus_endpoint::{nexus_endpoint_key, nexus_endpoint_name_key};
    pub use super::nexus_operation::{nexus_operation_key, nexus_operation_prefix};
    pub use super::nexus_run::nexus_input_key;
    pub(crate) use super::notification::sequence_of_notification;
    pub use super::notification::{
        notification_backlog_key, notification_backlogs_prefix, notification_key,
        notifications_prefix,
    };
    pub use super::outbox::{message_key, message_of_key, message_ref, outbox_prefix};
    pub(crate) use super::pack::{
        namespace_packs_key, pack_holds_key, pack_key, pack_object_key, pack_queues_prefix,
        packs_prefix, retired_object_key,
    };
    pub use super::place::{
        all_waiting_runs_prefix, attempt_key, lane_key, lane_of_waiting_run, place_holders_key,
        place_total_key, waiting_run_key, waiting_runs_prefix,
    };
    pub use super::posting::{index_prefix, posting_key, postings_prefix, row_of_posting};
    pub use super::quarantine::{held_key, held_prefix, quarantine_key, quarantine_prefix};
    pub use super::queue::{
        list_of_key, list_range, list_task_key, namespace_queues_prefix, queue_of_key,
        queue_prefix, queue_task_key, queues_prefix, routing_change_key,
    };
    pub use super::queue_config::{
        queue_config_key, queue_config_prefix, queue_configs_prefix, queue_of_config_key,
    };
    pub use super::ready_call::{destination_prefix, ready_call_key, ready_calls_prefix};
    pub use super::request::{request_key, request_of_key, request_prefix, typed_request_key};
    pub use super::run::run_key;
    pub use super::schedule::schedule_progress_key;
    pub use super::timer::{timer_key, timer_of_key, timer_prefix};
    pub use super::update::{open_update_key, open_update_prefix, update_key, update_prefix};
    pub use super::visibility::{lists_prefix, visibility_key, visibility_prefix};
}

use crate::deployment::VersionId;
use crate::extension::{self, Extended};
use crate::id::RunRef;
use crate::outgoing::ReadyCall;
use crate::proto::Proto;
use crate::reply::Fault;
use bytes::Bytes;
use prost::{DecodeError, Message as _};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use steadfast_proto::temporal::common::v1::Payload;
use steadfast_proto::temporal::taskqueue::v1::TaskQueueConfig;

/// A consistent view of the state, which `apply` and the shell's reads use.
pub trait Tables {
    /// The record under a key.
    fn get(&self, key: &[u8]) -> Result<Option<Arc<Record>>, Fault>;

    /// Up to `limit` records with `from <= key < to`, ascending, or descending when `reverse`.
    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        limit: usize,
        reverse: bool,
    ) -> Result<Vec<(Key, Arc<Record>)>, Fault>;

    /// The keys of the same records. A store on disk reads no large value for them.
    fn keys(&self, from: &[u8], to: &[u8], limit: usize, reverse: bool) -> Result<Vec<Key>, Fault> {
        let found = self.scan(from, to, limit, reverse)?;
        Ok(found.into_iter().map(|(key, _)| key).collect())
    }
}

/// All records of the state. The order of the variants is part of the stored format: append only.
/// Fields that came after the first release are stored in front of a record, see
/// [`crate::extension`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub enum Record {
    /// Counters and versions of the whole state.
    Meta(Meta),
    /// Dynamic configuration.
    Config(Config),
    /// A namespace, by number.
    Namespace(Namespace),
    /// A namespace's number, by name.
    NamespaceName(u32),
    /// The mutable state of one run.
    Run(Box<Run>),
    /// A batch of history events.
    HistoryBatch(HistoryBatch),
    /// An event that waits for the end of the started workflow task.
    BufferedEvent(BufferedEvent),
    /// A pending activity, by scheduled event id.
    Activity(Box<Activity>),
    /// Scheduled event id of a pending activity, by activity id.
    ActivityById(i64),
    /// A pending user timer, by timer id.
    UserTimer(UserTimer),
    /// A request id that a run has seen, and the event that it led to.
    Request(RequestRecord),
    /// An item of the index of due times.
    Due(Due),
    /// A queued task.
    QueueTask(QueueTask),
    /// A row of the list of executions.
    Visibility(VisibilityRow),
    /// A workflow update, by its id.
    Update(Box<Update>),
    /// Id of an open workflow update, by its sequence number.
    OpenUpdate(String),
    /// A pending child, by initiated event id.
    Child(Box<Child>),
    /// A pending signal or request to cancel to another execution, by initiated event id.
    External(Box<External>),
    /// A message that is not delivered yet.
    Message(Box<Message>),
    /// A run whose history begins with a part of this branch.
    BranchUse(BranchUse),
    /// A sticky queue whose worker has shut down.
    ClosedQueue(ClosedQueue),
    /// A run of a standalone activity.
    ActivityRun(Box<ActivityRun>),
    /// What the owner of a schedule has set.
    Schedule(Box<Schedule>),
    /// What a schedule has done and will do next.
    ScheduleProgress(Box<ScheduleProgress>),
    /// What the caller of a batch job asked for.
    BatchJob(Box<BatchJob>),
    /// What a batch job has done.
    BatchProgress(BatchProgress),
    /// The configuration of a task queue.
    QueueConfig(Proto<TaskQueueConfig>),
    /// An execution has a tag: an entry of the search index of the lists.
    Posting,
    /// The key of the last row that an unfinished search index contains.
    IndexProgress(Vec<u8>),
    /// The number of executions of one type and status.
    ExecutionCount(u64),
    /// An entry of the index of quarantined executions.
    Quarantine(RunRef),
    /// An API key, by id.
    ApiKey(Box<ApiKey>),
    /// The keys and JSON values of the file of dynamic configuration, as it was last loaded.
    ConfigFile(BTreeMap<String, String>),
    /// An outgoing call that the leader must make.
    ReadyCall(ReadyCall),
    /// A worker deployment, by name.
    Deployment(Box<Deployment>),
    /// A version of a worker deployment.
    DeploymentVersion(Box<DeploymentVersion>),
    /// The versions whose workers have polled a task queue.
    QueueVersions(BTreeSet<VersionId>),
    /// An entry of the index of open runs that are pinned to a version.
    PinnedRun(RunRef),
    /// A completion callback, by its number.
    Callback(Box<Callback>),
    /// The numbers of the callbacks that wait for an update, by the update's id.
    UpdateCallbacks(Vec<i64>),
    /// A Nexus endpoint, by id.
    NexusEndpoint(Box<NexusEndpoint>),
    /// The id of a Nexus endpoint, by name.
    NexusEndpointName(NexusEndpointName),
    /// A pending Nexus operation, by scheduled event id.
    NexusOperation(Box<NexusOperation>),
    /// The run of a standalone Nexus operation.
    NexusRun(Box<NexusRun>),
    /// The input of such a run.
    NexusInput(Proto<Payload>),
    /// An encoded part of a run or an activity; see [`large_part`].
    LargePart(Bytes),
    /// A queue's routing has changed, and the scan with this `sequence_end` has not begun yet.
    RoutingChange(u64),
    /// The import of a namespace.
    Import(Box<Import>),
    /// The number of an imported run, by its run id.
    ImportedRun(ImportedRun),
    /// The taken places and the waiting runs of a limit.
    PlaceCounts(PlaceCounts),
    /// The number of open runs that share a place.
    PlaceHolders(u64),
    /// A run that waits for a place.
    WaitingRun(RunRef),
    /// An attempt of an activity that holds a place.
    CountedAttempt(Box<CountedAttempt>),
    /// The end of a run, which the receiver of a rule has not taken yet.
    Notification(Box<Notification>),
    /// The number of a rule's waiting notifications.
    NotificationBacklog(NotificationBacklog),
    /// The cluster was restored, and waits for its release.
    Hold(Hold),
    /// The progress of a namespace's packs.
    NamespacePacks(Box<NamespacePacks>),
    /// A pack in the object store, by its number.
    Pack(Box<Pack>),
    /// A run that waits for its pack, or for the end of its local retention.
    QueuedRun(QueuedRun),
    /// The number of a pack that waits for a rewrite, or for the end of the archive's retention.
    QueuedPack(u64),
    /// An object in the store, by its name and by the time of its retirement.
    PackObject(Box<PackObject>),
    /// The holds that keep retired objects for backups.
    PackHolds(Vec<PackHold>),
}

impl Record {
    /// Fields that came after the first release, encoded; empty when none is set.
    fn added_fields(&self) -> Vec<u8> {
        match self {
            Self::Run(run) => run.added.encode_to_vec(),
            Self::Activity(activity) => activity.added.encode_to_vec(),
            Self::Update(update) => update.added.encode_to_vec(),
            Self::QueueTask(task) => task.added.encode_to_vec(),
            Self::Namespace(namespace) => namespace.added.encode_to_vec(),
            Self::Visibility(row) => row.added.encode_to_vec(),
            Self::Meta(_)
            | Self::Config(_)
            | Self::NamespaceName(_)
            | Self::HistoryBatch(_)
            | Self::BufferedEvent(_)
            | Self::ActivityById(_)
            | Self::UserTimer(_)
            | Self::Request(_)
            | Self::Due(_)
            | Self::ReadyCall(_)
            | Self::OpenUpdate(_)
            | Self::Callback(_)
            | Self::UpdateCallbacks(_)
            | Self::NexusEndpoint(_)
            | Self::NexusEndpointName(_)
            | Self::NexusOperation(_)
            | Self::Child(_)
            | Self::External(_)
            | Self::Message(_)
            | Self::BranchUse(_)
            | Self::ClosedQueue(_)
            | Self::ActivityRun(_)
            | Self::NexusRun(_)
            | Self::NexusInput(_)
            | Self::LargePart(_)
            | Self::RoutingChange(_)
            | Self::Import(_)
            | Self::ImportedRun(_)
            | Self::PlaceCounts(_)
            | Self::PlaceHolders(_)
            | Self::WaitingRun(_)
            | Self::CountedAttempt(_)
            | Self::Notification(_)
            | Self::Hold(_)
            | Self::NotificationBacklog(_)
            | Self::NamespacePacks(_)
            | Self::Pack(_)
            | Self::QueuedRun(_)
            | Self::QueuedPack(_)
            | Self::PackObject(_)
            | Self::PackHolds(_)
            | Self::Schedule(_)
            | Self::ScheduleProgress(_)
            | Self::BatchJob(_)
            | Self::BatchProgress(_)
            | Self::QueueConfig(_)
            | Self::Deployment(_)
            | Self::DeploymentVersion(_)
            | Self::QueueVersions(_)
            | Self::PinnedRun(_)
            | Self::Posting
            | Self::IndexProgress(_)
            | Self::ExecutionCount(_)
            | Self::Quarantine(_)
            | Self::ApiKey(_)
            | Self::ConfigFile(_) => Vec::new(),
        }
    }

    fn add_fields(&mut self, fields: Bytes) -> Result<(), DecodeError> {
        if let Self::Run(run) = self {
            run.added = RunFields::decode(fields)?;
        } else if let Self::Activity(activity) = self {
            activity.added = ActivityFields::decode(fields)?;
        } else if let Self::Update(update) = self {
            update.added = UpdateFields::decode(fields)?;
        } else if let Self::QueueTask(task) = self {
            task.added = QueueTaskFields::decode(fields)?;
        } else if let Self::Visibility(row) = self {
            row.added = RowFields::decode(fields)?;
        } else if let Self::Namespace(namespace) = self {
            namespace.added = NamespaceFields::decode(fields)?;
        }
        Ok(())
    }
}

impl Serialize for Record {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        /// A record as the first release wrote it.
        struct Plain<'a>(&'a Record);
        impl Serialize for Plain<'_> {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                Record::serialize(self.0, serializer)
            }
        }
        extension::serialize(serializer, self.added_fields(), &Plain(self))
    }
}

impl<'de> Deserialize<'de> for Record {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut fields = Bytes::new();
        let mut record = Record::deserialize(Extended::new(deserializer, &mut fields))?;
        if !fields.is_empty() {
            record.add_fields(fields).map_err(D::Error::custom)?;
        }
        Ok(record)
    }
}
