//! `steadfast inspect`: shows the log and the state of a stopped node.
//!
//! It changes only what a start of the node would change too: it cuts a torn tail off the log, and
//! brings an outdated index up to date.

use crate::cli::{Failure, Output, say};
use std::collections::BTreeMap;
use std::ops::Bound;
use std::path::PathBuf;
use std::sync::Arc;
use steadfast_engine::mutation::Proposed;
use steadfast_engine::tables::{Record, grouping};
use steadfast_server::shard::{LogItem, decode_item};
use steadfast_storage::codec;
use steadfast_storage::directory::Directory;
use steadfast_storage::disk::{Disk, RealDisk};
use steadfast_storage::log::{Log, LogEntry, LogOptions};
use steadfast_storage::state::{
    self, DecodeError, MAX_VALUE_BYTES, SledIndexFactory, StateOptions, StateStore,
};

/// Limits the payload bytes of the log that are read at once.
const READ_BYTES: usize = 4 << 20;
/// Limits the records of the state that are read at once.
const PAGE_RECORDS: usize = 1_000;
/// The cache of the index is small, because each record is read only once.
const CACHE_BYTES: u64 = 16 << 20;

/// Options of `steadfast inspect`.
#[derive(Debug, Clone, clap::Args)]
pub struct InspectArgs {
    /// Read the data directory of a stopped node
    #[arg(
        long,
        env = "STEADFAST_DATA_DIR",
        default_value = "steadfast-data",
        value_name = "DIR"
    )]
    pub data_dir: PathBuf,
    /// Also print each mutation of the log as a line of JSON
    #[arg(long, env = "STEADFAST_ENTRIES")]
    pub entries: bool,
    /// Print the result as text or json
    #[arg(long, env = "STEADFAST_OUTPUT", default_value = "text")]
    pub output: Output,
}

/// The contents of a data directory.
#[derive(Debug, Clone, Default, serde::Serialize)]
pub struct Inspection {
    /// The cluster's id in the state files; empty before the first mark.
    pub cluster_id: String,
    pub cluster_name: String,
    pub node_id: u64,
    pub node_uuid: String,
    pub log: LogInspection,
    /// The state files.
    pub state: StateInspection,
}

/// The contents of the log.
#[derive(Debug, Clone, Default, serde::Serialize)]
pub struct LogInspection {
    /// Index of the last purged entry; 0 when no entry was purged.
    pub purged: u64,
    /// Index up to which entries are known to be committed. More entries may be committed.
    pub committed: u64,
    /// Index of the last entry.
    pub last: u64,
    /// Term of the last entry.
    pub term: u64,
    /// Entries by kind: blank, membership, batch, mark.
    pub entries: BTreeMap<&'static str, u64>,
    /// Mutations in batches, by kind.
    pub mutations: BTreeMap<&'static str, u64>,
    /// Bytes of all payloads.
    pub bytes: u64,
}

/// The contents of the state files, which are those of the newest durable mark.
#[derive(Debug, Clone, Default, serde::Serialize)]
pub struct StateInspection {
    /// Index of the last applied entry; 0 when no entry was applied.
    pub applied: u64,
    /// Records by kind.
    pub records: BTreeMap<&'static str, u64>,
    /// The digest, computed from the files.
    pub digest: Option<String>,
}

/// Reads a data directory and prints its contents.
pub fn run(args: &InspectArgs) -> Result<(), Failure> {
    if !args.data_dir.is_dir() {
        return Err(Failure::Usage(format!(
            "{} is not a directory",
            args.data_dir.display()
        )));
    }
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    let directory = Directory::open(disk.clone(), &args.data_dir).map_err(Failure::failed)?;
    let Some(identity) = directory.identity().cloned() else {
        return Err(Failure::failed(format!(
            "{} is not a node's data directory; `steadfast dev` has one for each node: node-1, \
             node-2, …",
            args.data_dir.display()
        )));
    };
    let (state, cluster_id) = inspect_state(&disk, &directory)?;
    let inspection = Inspection {
        cluster_id,
        cluster_name: identity.cluster_name,
        node_id: identity.node_id,
        node_uuid: identity.node_uuid.to_string(),
        log: inspect_log(&disk, &directory, args.entries)?,
        state,
    };
    match args.output {
        Output::Json => say(&serde_json::to_string(&inspection).map_err(Failure::failed)?),
        Output::Text => show(&inspection),
    }
    Ok(())
}

fn inspect_log(
    disk: &Arc<dyn Disk>,
    directory: &Directory,
    print: bool,
) -> Result<LogInspection, Failure> {
    // No cache: each entry is read from the files only once.
    let options = LogOptions {
        cache_bytes: 0,
        ..LogOptions::default()
    };
    let (log, _writer, recovered) =
        Log::open(disk.clone(), &directory.log_dir(), options).map_err(Failure::failed)?;
    let mut found = LogInspection {
        purged: recovered.purged.map_or(0, |position| position.index),
        committed: recovered.committed.map_or(0, |position| position.index),
        last: recovered.last.map_or(0, |position| position.index),
        term: recovered.last.map_or(0, |position| position.term),
        ..LogInspection::default()
    };
    let Some(last) = recovered.last else {
        return Ok(found);
    };
    let mut next = recovered.purged.map_or(0, |position| position.index + 1);
    while next <= last.index {
        let entries = log
            .read(next, last.index + 1, READ_BYTES)
            .map_err(Failure::failed)?;
        let Some(newest) = entries.last() else {
            // The log begins at 1 when nothing was purged.
            next += 1;
            continue;
        };
        next = newest.position.index + 1;
        for entry in &entries {
            count_entry(entry, &mut found, print)?;
        }
    }
    Ok(found)
}

fn count_entry(entry: &LogEntry, found: &mut LogInspection, print: bool) -> Result<(), Failure> {
    found.bytes += entry.payload.len() as u64;
    let kind = match entry.payload.split_first() {
        Some((0, _)) => "blank",
        Some((2, _)) => "membership",
        Some((1, content)) => {
            let item = decode_item(content).map_err(|error| {
                Failure::failed(format!("log entry {}: {error}", entry.position.index))
            })?;
            match item {
                LogItem::Mark => "mark",
                LogItem::Batch(batch) => {
                    for proposed in &batch {
                        let kind = proposed.mutation.name();
                        *found.mutations.entry(kind).or_default() += 1;
                        if print {
                            say(&line_of(entry, kind, proposed));
                        }
                    }
                    "batch"
                }
            }
        }
        Some(_) | None => "unknown",
    };
    *found.entries.entry(kind).or_default() += 1;
    Ok(())
}

fn line_of(entry: &LogEntry, kind: &str, proposed: &Proposed) -> String {
    serde_json::json!({
        "index": entry.position.index,
        "term": entry.position.term,
        "kind": kind,
        "now": format!("{:?}", proposed.now),
        "reservations": proposed.reservations.len(),
        "mutation": format!("{:?}", proposed.mutation),
    })
    .to_string()
}

/// A record of the state, decoded so that damage is found.
#[derive(Debug)]
struct Read(Record);

impl state::Record for Read {
    fn encode(&self) -> Vec<u8> {
        // Only a store with writes calls this, and this command writes nothing.
        codec::encode(&self.0, MAX_VALUE_BYTES as u64 - 1).unwrap_or_default()
    }

    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode(bytes, MAX_VALUE_BYTES as u64 - 1)
            .map(Read)
            .map_err(|error| DecodeError(error.to_string()))
    }
}

/// Returns the contents of the state, and the cluster's id in the state.
fn inspect_state(
    disk: &Arc<dyn Disk>,
    directory: &Directory,
) -> Result<(StateInspection, String), Failure> {
    let index = Arc::new(SledIndexFactory::new(CACHE_BYTES));
    let options = StateOptions::new(grouping);
    let (store, _keeper) =
        StateStore::<Read>::open(disk.clone(), index, &directory.state_dir(), options)
            .map_err(Failure::failed)?;
    let digest = store.recompute_digest().map_err(Failure::failed)?;
    let mut found = StateInspection {
        applied: store.applied().map_or(0, |position| position.index),
        digest: digest.map(|mark| format!("{:032x}", mark.digest)),
        ..StateInspection::default()
    };
    let view = store.view();
    let mut cluster_id = String::new();
    let mut last: Option<state::Key> = None;
    loop {
        let from = match &last {
            Some(key) => Bound::Excluded(&**key),
            None => Bound::Unbounded,
        };
        let page = view
            .scan(from, Bound::Unbounded, PAGE_RECORDS, false)
            .map_err(Failure::failed)?;
        for (_, record) in &page {
            *found.records.entry(record_kind(&record.0)).or_default() += 1;
            if let Record::Meta(meta) = &record.0 {
                cluster_id.clone_from(&meta.cluster_id);
            }
        }
        let is_last = page.len() < PAGE_RECORDS;
        last = page.into_iter().next_back().map(|(key, _)| key);
        if is_last {
            return Ok((found, cluster_id));
        }
    }
}

fn record_kind(record: &Record) -> &'static str {
    match record {
        Record::Meta(_) => "meta",
        Record::Config(_) => "config",
        Record::Namespace(_) => "namespace",
        Record::NamespaceName(_) => "namespace_name",
        Record::Run(_) => "run",
        Record::NexusRun(_) => "operation run",
        Record::NexusInput(_) => "operation input",
        Record::LargePart(_) => "large_part",
        Record::ActivityRun(_) => "activity run",
        Record::Schedule(_) => "schedule",
        Record::ScheduleProgress(_) => "schedule_progress",
        Record::BatchJob(_) => "batch_job",
        Record::BatchProgress(_) => "batch_progress",
        Record::QueueConfig(_) => "queue_config",
        Record::Deployment(_) => "deployment",
        Record::DeploymentVersion(_) => "deployment_version",
        Record::QueueVersions(_) => "queue_versions",
        Record::PinnedRun(_) => "pinned_run",
        Record::RoutingChange(_) => "routing_change",
        Record::Import(_) => "import",
        Record::ImportedRun(_) => "imported_run",
        Record::PlaceCounts(_) => "place_counts",
        Record::PlaceHolders(_) => "place_holders",
        Record::WaitingRun(_) => "waiting_run",
        Record::CountedAttempt(_) => "counted_attempt",
        Record::Notification(_) => "notification",
        Record::NotificationBacklog(_) => "notification_backlog",
        Record::NamespacePacks(_) => "namespace_packs",
        Record::Pack(_) => "pack",
        Record::QueuedRun(_) => "queued_run",
        Record::QueuedPack(_) => "queued_pack",
        Record::PackObject(_) => "pack_object",
        Record::PackHolds(_) => "pack_holds",
        Record::ApiKey(_) => "api_key",
        Record::NexusEndpoint(_) => "nexus_endpoint",
        Record::NexusEndpointName(_) => "nexus_endpoint_name",
        Record::NexusOperation(_) => "nexus_operation",
        Record::ConfigFile(_) => "config_file",
        Record::Hold(_) => "hold",
        Record::Posting => "posting",
        Record::ReadyCall(_) => "ready_call",
        Record::IndexProgress(_) => "index_progress",
        Record::ExecutionCount(_) => "execution_count",
        Record::Quarantine(_) => "quarantine",
        Record::Callback(_) => "callback",
        Record::UpdateCallbacks(_) => "update_callbacks",
        Record::HistoryBatch(_) => "history_batch",
        Record::BufferedEvent(_) => "buffered_event",
        Record::Activity(_) => "activity",
        Record::ActivityById(_) => "activity_by_id",
        Record::UserTimer(_) => "user_timer",
        Record::Request(_) => "request",
        Record::Due(_) => "due",
        Record::QueueTask(_) => "queue_task",
        Record::Visibility(_) => "visibility",
        Record::Update(_) => "update",
        Record::OpenUpdate(_) => "open_update",
        Record::Child(_) => "child",
        Record::External(_) => "external",
        Record::Message(_) => "message",
        Record::BranchUse(_) => "branch_use",
        Record::ClosedQueue(_) => "closed_queue",
    }
}

fn show(inspection: &Inspection) {
    let Inspection {
        cluster_id,
        cluster_name,
        node_id,
        node_uuid,
        log,
        state,
    } = inspection;
    say(&format!(
        "node {node_id} ({node_uuid}) of cluster {cluster_name} ({cluster_id})"
    ));
    say(&format!(
        "log: entries {} to {}, term {}, committed to {} or further, {} bytes",
        log.purged + 1,
        log.last,
        log.term,
        log.committed,
        log.bytes
    ));
    for (kind, count) in &log.entries {
        say(&format!("  {count:>10}  {kind}"));
    }
    say("mutations:");
    for (kind, count) in &log.mutations {
        say(&format!("  {count:>10}  {kind}"));
    }
    let digest = state.digest.as_deref().unwrap_or("none yet");
    say(&format!(
        "state at rest: applied to {}, digest {digest}",
        state.applied
    ));
    for (kind, count) in &state.records {
        say(&format!("  {count:>10}  {kind}"));
    }
}
