//! The engine's records as the state store keeps them, and views of them as the engine reads them.

use prost::Message;
use std::ops::{Bound, Range};
use std::sync::Arc;
use steadfast_engine::id::{NamespaceNumber, TaskKind};
use steadfast_engine::limits::Scope;
use steadfast_engine::read::namespace::{by_number, setting_in};
use steadfast_engine::tables::{Changes, KEY_BYTES_MAX, RECORD_BYTES_MAX, keys::SETTINGS};
use steadfast_engine::{Fault, Key, Record, Tables};
use steadfast_planted::{Bug, planted};
use steadfast_storage::codec;
use steadfast_storage::state::{self, DecodeError, MAX_VALUE_BYTES, StateFault};

const VALUE_BYTES: u64 = MAX_VALUE_BYTES as u64 - 1;
// The storage can hold all that the engine writes.
const _: () = assert!(RECORD_BYTES_MAX <= VALUE_BYTES && KEY_BYTES_MAX <= state::MAX_KEY_BYTES);

/// The memory of even the smallest record: the enum, two `Arc`s, and the allocation of its key.
const SHARED_BYTES: usize = size_of::<Record>() + 192;

/// A record of the state. Views share it through the `Arc`.
#[derive(Debug, Clone)]
pub struct StateRecord(Arc<Record>);

impl state::Record for StateRecord {
    fn encode(&self) -> Vec<u8> {
        match codec::encode(&*self.0, VALUE_BYTES) {
            Ok(bytes) => bytes,
            // The engine's write set refuses larger records.
            Err(error) => panic!("a record fits its bound: {error}"),
        }
    }

    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut record =
            codec::decode(bytes, VALUE_BYTES).map_err(|error| DecodeError(error.to_string()))?;
        if let Record::Request(request) = &mut record
            && planted(Bug::RequestIdsNotInFiles)
        {
            request.event_type = 0;
        }
        Ok(Self(Arc::new(record)))
    }

    fn weight(&self) -> usize {
        let own = match &*self.0 {
            Record::HistoryBatch(batch) => 256 + batch.events.len(),
            Record::BufferedEvent(event) => 256 + event.event.len(),
            Record::Run(run) => 2_048 + run.payload_bytes(),
            Record::NexusRun(run) => 2_048 + run.payload_bytes(),
            Record::LargePart(encoded) => 256 + encoded.len(),
            Record::NexusInput(input) => 256 + input.data.len(),
            Record::ActivityRun(run) => {
                let outcome = run.outcome.as_ref();
                1_024 + outcome.map_or(0, |outcome| outcome.0.encoded_len())
            }
            Record::Schedule(schedule) => 2_048 + schedule.payload_bytes(),
            Record::ScheduleProgress(progress) => 1_024 + progress.payload_bytes(),
            Record::BatchJob(job) => 1_024 + job.request.0.encoded_len(),
            Record::Update(it) => 512 + it.request.as_deref().map_or(0, Message::encoded_len),
            Record::NexusEndpoint(endpoint) => 512 + endpoint.spec.encoded_len(),
            Record::NexusOperation(operation) => 1_024 + operation.variable_bytes(),
            Record::Message(message) => 1_024 + message.payload_bytes(),
            Record::Activity(activity) => 1_024 + activity.payload_bytes(),
            Record::Deployment(deployment) => 1_024 + 128 * deployment.build_ids.len(),
            Record::DeploymentVersion(version) => version_weight(version),
            Record::Import(import) => 1_024 + 64 * import.endpoints.len(),
            Record::Visibility(row) => 256 + 3 * row.added.encoded_len(),
            Record::QueueVersions(versions) => 256 * versions.len(),
            Record::Pack(pack) => 1_024 + pack.frames as usize / 4,
            Record::PackHolds(holds) => holds.iter().map(|hold| 64 + hold.name.len()).sum(),
            Record::Notification(notification) => 1_024 + notification.workflow.encoded_len(),
            Record::Callback(callback) => {
                let failure = callback.update_failure.as_ref();
                1_024 + callback.target.encoded_len() + failure.map_or(0, |it| it.encoded_len())
            }
            Record::Child(_)
            | Record::UpdateCallbacks(_)
            | Record::External(_)
            | Record::BatchProgress(_)
            | Record::QueueConfig(_)
            | Record::Config(_)
            | Record::ConfigFile(_)
            | Record::Hold(_)
            | Record::ApiKey(_)
            | Record::Namespace(_) => 1_024,
            Record::Meta(_)
            | Record::NamespaceName(_)
            | Record::NexusEndpointName(_)
            | Record::ActivityById(_)
            | Record::UserTimer(_)
            | Record::Request(_)
            | Record::BranchUse(_)
            | Record::Due(_)
            | Record::ReadyCall(_)
            | Record::QueueTask(_)
            | Record::OpenUpdate(_)
            | Record::ClosedQueue(_)
            | Record::Quarantine(_)
            | Record::PinnedRun(_)
            | Record::RoutingChange(_)
            | Record::ImportedRun(_)
            | Record::PlaceCounts(_)
            | Record::PlaceHolders(_)
            | Record::WaitingRun(_)
            | Record::CountedAttempt(_)
            | Record::NotificationBacklog(_)
            | Record::NamespacePacks(_)
            | Record::QueuedRun(_)
            | Record::QueuedPack(_)
            | Record::PackObject(_)
            | Record::IndexProgress(_) => 256,
            Record::Posting | Record::ExecutionCount(_) => 0,
        };
        SHARED_BYTES + own
    }

    fn resident_keys() -> Range<&'static [u8]> {
        SETTINGS
    }
}

fn version_weight(version: &steadfast_engine::tables::DeploymentVersion) -> usize {
    let metadata = version.metadata.as_ref().map_or(0, |it| it.encoded_len());
    let compute = version.compute_config.as_ref();
    let compute = compute.map_or(0, |it| it.encoded_len());
    1_024 + 128 * version.queues.len() + metadata + compute
}

/// Converts a mutation's changes for the store.
pub(crate) fn convert_changes(changes: Changes) -> Vec<(Key, Option<Arc<StateRecord>>)> {
    changes
        .into_iter()
        .map(|(key, change)| (key, change.map(|record| Arc::new(StateRecord(record)))))
        .collect()
}

/// A consistent view of this node's applied state. Drop it soon, because it costs memory.
#[derive(Debug, Clone)]
pub struct View(pub(super) state::View<StateRecord>);

impl View {
    /// Creates a view of a store that belongs to no shard.
    pub(crate) fn of(store: &state::StateStore<StateRecord>) -> Self {
        Self(store.view())
    }

    /// Returns the value of a key of the dynamic configuration in a namespace, or in its queue.
    pub(crate) fn setting(
        &self,
        key: &str,
        namespace: NamespaceNumber,
        queue: Option<(&str, TaskKind)>,
    ) -> Result<Option<serde_json::Value>, Fault> {
        let found = by_number(self, namespace)?;
        let namespace = found.as_ref().map_or("", |found| &found.name);
        setting_in(self, key, &Scope { namespace, queue })
    }

    /// Returns the index of the last log entry that the view contains; 0 before the first.
    #[must_use]
    pub fn applied(&self) -> u64 {
        self.0.position().map_or(0, |position| position.index)
    }
}

impl Tables for View {
    fn get(&self, key: &[u8]) -> Result<Option<Arc<Record>>, Fault> {
        let found = self.0.get(key).map_err(|error| fault(&error))?;
        Ok(found.map(|record| record.0.clone()))
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        limit: usize,
        reverse: bool,
    ) -> Result<Vec<(Key, Arc<Record>)>, Fault> {
        let found = self
            .0
            .scan(Bound::Included(from), Bound::Excluded(to), limit, reverse);
        let found = found.map_err(|error| fault(&error))?;
        Ok(found
            .into_iter()
            .map(|(key, record)| (key, record.0.clone()))
            .collect())
    }

    fn keys(&self, from: &[u8], to: &[u8], limit: usize, reverse: bool) -> Result<Vec<Key>, Fault> {
        let (from, to) = (Bound::Included(from), Bound::Excluded(to));
        let found = self.0.keys(from, to, limit, reverse);
        found.map_err(|error| fault(&error))
    }
}

fn fault(error: &StateFault) -> Fault {
    Fault::Storage(error.to_string())
}
