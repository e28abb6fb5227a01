//! Task tokens and page tokens, which clients store for the server. Clients cannot read them. Each
//! token has a version, and any other bytes return INVALID_ARGUMENT.

use super::Api;
use super::status::{convert_fault, not_found};
use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use steadfast_engine::id::{NamespaceNumber, RunRef, TaskKind};
use steadfast_engine::import::ForeignTask;
use steadfast_engine::mutation::TaskToken;
use steadfast_engine::read::namespace;
use steadfast_engine::read::visibility::SortPosition;
use steadfast_engine::rules::Rule;
use steadfast_engine::{Fault, Tables};
use tonic::Status;

/// The first byte of each token: its kind and version.
const TASK: u8 = 0x11;
const DIRECT: u8 = 0x21;
const HISTORY: u8 = 0x31;
const LIST: u8 = 0x41;
const SORTED_LIST: u8 = 0x42;
const ARCHIVE: u8 = 0x43;
const NAMESPACES: u8 = 0x51;
const ACTIVITY: u8 = 0x61;
const ACTIVITY_OF_RUN: u8 = 0x62;
const TASK_QUEUES: u8 = 0x71;
/// Limit of a token in bytes. It holds an id of at most 60,000 bytes (`limit.maxIDLength`), a run id
/// and a few numbers.
const BYTES_MAX: u64 = 64 * 1024;
/// The error for a worker that got its task before the cluster was restored from a backup.
const OTHER_CLUSTER: &str = "the task is of another cluster: this one was restored from a backup";

/// Names a query without a workflow task, or a Nexus task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DirectToken {
    /// The namespace, which must be the request's.
    pub(crate) namespace: NamespaceNumber,
    /// The id of the task in the office.
    pub(crate) id: String,
}

/// Where the next page of a history begins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HistoryToken {
    /// The run to which the token belongs.
    pub(crate) run_id: String,
    /// The first event of the next page.
    pub(crate) next: i64,
    /// The last event when the first page was read. Later pages end there, unless they wait for new
    /// events.
    pub(crate) until: i64,
    /// Whether the newest events come first.
    pub(crate) backward: bool,
}

/// Where the next page of a list begins: after this key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ListToken {
    pub(crate) after: Bytes,
}

/// Where the next page of the archive begins: below this frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ArchiveToken {
    pub(crate) pack: u64,
    pub(crate) frame: u32,
}

/// Where the next page of task queues begins: after this queue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TaskQueuesToken {
    /// Whether the list has reached the queues with pollers.
    pub(crate) is_second_part: bool,
    pub(crate) kind: TaskKind,
    pub(crate) name: String,
}

/// The state of a standalone activity that a caller has seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ActivityToken {
    /// The numbers of state transitions and of heartbeats.
    pub(crate) changes: (i64, i64),
    /// The number of the run. Older programs neither write nor read it.
    pub(crate) run: Option<u64>,
}

impl ActivityToken {
    /// Names the run only if all nodes can read that, because the next call may reach another leader.
    pub(crate) fn new(api: &Api, run: &RunRef, changes: (i64, i64)) -> Self {
        let names_run = api.require_rule(Rule::OperatedStandaloneActivities).is_ok();
        let run = names_run.then_some(run.number);
        Self { changes, run }
    }

    pub(crate) fn is_of(&self, run: &RunRef) -> bool {
        self.run.is_none_or(|number| number == run.number)
    }

    /// Refuses the token of another run.
    pub(crate) fn check_run(&self, run: &RunRef) -> Result<(), Status> {
        match self.is_of(run) {
            true => Ok(()),
            false => Err(Status::invalid_argument(
                "long poll token does not match execution",
            )),
        }
    }
}

/// The content of a task token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum AnyTask {
    /// A workflow task or an activity task.
    Task(TaskToken),
    /// A query without a workflow task, or a Nexus task.
    Direct(DirectToken),
}

/// Names the cluster of a token by a short digest of the cluster's id. A cluster that was restored
/// from a backup has an id of its own, so a worker of the old cluster cannot answer a task of the
/// new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClusterDigest(u32);

impl ClusterDigest {
    /// Returns the digest of the cluster that has this state.
    pub(crate) fn of(tables: &dyn Tables) -> Result<Self, Fault> {
        let meta = namespace::meta(tables)?;
        Ok(Self(crc32fast::hash(meta.cluster_id.as_bytes())))
    }
}

/// Encodes a task token.
pub(crate) fn task(token: &TaskToken, cluster: ClusterDigest) -> Bytes {
    encode(TASK, &(cluster, token))
}

/// Encodes the token of a direct task.
pub(crate) fn direct(token: &DirectToken) -> Bytes {
    encode(DIRECT, token)
}

/// Encodes a history page token.
pub(crate) fn history(token: &HistoryToken) -> Bytes {
    encode(HISTORY, token)
}

/// Encodes a list page token.
pub(crate) fn list(token: &ListToken) -> Bytes {
    encode(LIST, token)
}

/// Encodes a page token of a sorted list: the place of the last row of the page.
pub(crate) fn sorted_list(last: &SortPosition) -> Bytes {
    encode(SORTED_LIST, last)
}

/// Encodes a page token of the archive.
pub(crate) fn archive(token: ArchiveToken) -> Bytes {
    encode(ARCHIVE, &token)
}

/// Encodes a page token of ListNamespaces: the last namespace of the page.
pub(crate) fn namespaces(last: NamespaceNumber) -> Bytes {
    encode(NAMESPACES, &last)
}

/// Encodes a page token of ListTaskQueues.
pub(crate) fn task_queues(token: &TaskQueuesToken) -> Bytes {
    encode(TASK_QUEUES, token)
}

/// Encodes a long-poll token of DescribeActivityExecution.
pub(crate) fn activity(token: &ActivityToken) -> Bytes {
    match token.run {
        Some(run) => encode(ACTIVITY_OF_RUN, &(token.changes, run)),
        None => encode(ACTIVITY, &token.changes),
    }
}

/// Decodes a long-poll token of DescribeActivityExecution; `None` if it is empty.
pub(crate) fn read_activity(bytes: &[u8]) -> Result<Option<ActivityToken>, Status> {
    if bytes.is_empty() {
        return Ok(None);
    }
    let of_run = decode(ACTIVITY_OF_RUN, bytes).map(|(changes, run)| (changes, Some(run)));
    of_run
        .or_else(|| Some((decode(ACTIVITY, bytes)?, None)))
        .map(|(changes, run)| Some(ActivityToken { changes, run }))
        .ok_or_else(|| Status::invalid_argument("invalid long poll token"))
}

/// Decodes a worker's task token, which must be of this cluster.
pub(crate) fn read_task(bytes: &[u8], tables: &dyn Tables) -> Result<AnyTask, Status> {
    let (task, of) = read_any_task(bytes)?;
    let own = ClusterDigest::of(tables).map_err(|fault| convert_fault(&fault))?;
    match of {
        Some(of) if of != own => Err(not_found(OTHER_CLUSTER)),
        Some(_) | None => Ok(task),
    }
}

/// As [`read_task`], but also takes the token that the source of an import has given out. `named` is
/// the namespace of the request.
pub(crate) fn read_own_or_imported_task(
    bytes: &[u8],
    tables: &dyn Tables,
    named: Option<NamespaceNumber>,
) -> Result<AnyTask, Status> {
    let refusal = match read_task(bytes, tables) {
        Ok(own) => return Ok(own),
        Err(refusal) => refusal,
    };
    let fault = |fault| convert_fault(&fault);
    let foreign = match read_any_task(bytes) {
        Ok((AnyTask::Task(token), _)) => Some(ForeignTask {
            namespace_id: None,
            token,
        }),
        Ok((AnyTask::Direct(_), _)) | Err(_) => ForeignTask::of_temporal(bytes),
    };
    // Another Steadfast cluster names a namespace only by its own number, so the request must name it.
    let found = match (
        foreign.as_ref().and_then(|it| it.namespace_id.as_ref()),
        named,
    ) {
        (Some(id), _) => namespace::by_id(tables, id).map_err(fault)?,
        (None, Some(number)) => namespace::by_number(tables, number).map_err(fault)?,
        (None, None) => None,
    };
    let (Some(foreign), Some(found)) = (foreign, found) else {
        return Err(refusal);
    };
    if found.is_importing() {
        return Err(Status::unavailable(found.importing_text()));
    }
    match foreign.translate(tables, found.number).map_err(fault)? {
        Some(token) => Ok(AnyTask::Task(token)),
        None if foreign.namespace_id.is_some() => Err(not_found(
            "the run of this task token was not imported, or is deleted",
        )),
        None => Err(refusal),
    }
}

/// Like [`read_task`], but accepts any cluster. A direct task's token names none, because it belongs to
/// one process.
pub(crate) fn read_any_task(bytes: &[u8]) -> Result<(AnyTask, Option<ClusterDigest>), Status> {
    if bytes.is_empty() {
        return Err(Status::invalid_argument("Task token not set on request."));
    }
    decode(TASK, bytes)
        .map(|(cluster, token)| (AnyTask::Task(token), Some(cluster)))
        .or_else(|| decode(DIRECT, bytes).map(|token| (AnyTask::Direct(token), None)))
        .ok_or_else(|| Status::invalid_argument("Error deserializing task token."))
}

/// Decodes a history page token.
pub(crate) fn read_history(bytes: &[u8], backward: bool) -> Result<Option<HistoryToken>, Status> {
    let token: Option<HistoryToken> = read_page(HISTORY, bytes)?;
    match token {
        Some(token) if token.backward != backward => Err(bad_page_token()),
        token => Ok(token),
    }
}

/// Decodes a list page token.
pub(crate) fn read_list(bytes: &[u8]) -> Result<Option<ListToken>, Status> {
    read_page(LIST, bytes)
}

/// Decodes a page token of a sorted list.
pub(crate) fn read_sorted_list(bytes: &[u8]) -> Result<Option<SortPosition>, Status> {
    read_page(SORTED_LIST, bytes)
}

/// Decodes a page token of the archive.
pub(crate) fn read_archive(bytes: &[u8]) -> Result<Option<ArchiveToken>, Status> {
    read_page(ARCHIVE, bytes)
}

/// Decodes a page token of ListNamespaces.
pub(crate) fn read_namespaces(bytes: &[u8]) -> Result<Option<NamespaceNumber>, Status> {
    read_page(NAMESPACES, bytes)
}

/// Decodes a page token of ListTaskQueues.
pub(crate) fn read_task_queues(bytes: &[u8]) -> Result<Option<TaskQueuesToken>, Status> {
    // The name must fit into a key of the state.
    if bytes.len() as u64 >= BYTES_MAX {
        return Err(bad_page_token());
    }
    read_page(TASK_QUEUES, bytes)
}

fn read_page<T: DeserializeOwned>(kind: u8, bytes: &[u8]) -> Result<Option<T>, Status> {
    if bytes.is_empty() {
        return Ok(None);
    }
    decode(kind, bytes).map(Some).ok_or_else(bad_page_token)
}

fn bad_page_token() -> Status {
    Status::invalid_argument("Invalid NextPageToken.")
}

fn options() -> impl bincode::Options {
    use bincode::Options;
    bincode::DefaultOptions::new()
        .with_varint_encoding()
        .with_limit(BYTES_MAX)
        .reject_trailing_bytes()
}

fn encode<T: Serialize>(kind: u8, token: &T) -> Bytes {
    use bincode::Options;
    let mut bytes = vec![kind];
    let written = options().serialize_into(&mut bytes, token);
    assert!(
        written.is_ok(),
        "ids are checked at the border, so a token stays below {BYTES_MAX} bytes"
    );
    bytes.into()
}

fn decode<T: DeserializeOwned>(kind: u8, bytes: &[u8]) -> Option<T> {
    use bincode::Options;
    let (first, rest) = bytes.split_first()?;
    if *first != kind {
        return None;
    }
    options().deserialize(rest).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_come_back_and_garbage_is_refused() {
        let token = TaskToken {
            kind: TaskKind::Activity,
            run: RunRef::workflow(NamespaceNumber(3), "w".repeat(60_000), 9),
            run_id: "r".to_owned(),
            scheduled_event_id: 5,
            started_event_id: 0,
            attempt: 2,
            claim: 7,
        };
        let cluster = ClusterDigest(7);
        let bytes = task(&token, cluster);
        let read = read_any_task(&bytes).unwrap();
        assert_eq!(read, (AnyTask::Task(token), Some(cluster)));
        let query_token = DirectToken {
            namespace: NamespaceNumber(3),
            id: "q".to_owned(),
        };
        assert_eq!(
            read_any_task(&direct(&query_token)).unwrap(),
            (AnyTask::Direct(query_token), None)
        );
        for garbage in [
            &b"garbage"[..],
            &[TASK],
            &[TASK, 0xff, 0xff],
            &bytes[..bytes.len() - 1],
            b"\x31\0",
        ] {
            assert_eq!(
                read_any_task(garbage).unwrap_err().message(),
                "Error deserializing task token."
            );
        }
        let mut longer = bytes.to_vec();
        longer.push(0);
        assert!(read_any_task(&longer).is_err());
        assert_eq!(
            read_any_task(b"").unwrap_err().message(),
            "Task token not set on request."
        );
        assert_eq!(
            read_history(b"garbage", false).unwrap_err().message(),
            "Invalid NextPageToken."
        );
        assert!(read_list(&bytes).is_err());
        assert_eq!(read_namespaces(b"").unwrap(), None);
    }

    #[test]
    fn a_task_token_of_the_first_release_is_read_and_written_as_it_was() {
        // Written by commit 471853f. Workers keep such tokens during an upgrade.
        let bytes = b"\x11\x07\x01\x03\x05order\x09\x03run\x0a\x00\x04\x07";
        let token = TaskToken {
            kind: TaskKind::Activity,
            run: RunRef::workflow(NamespaceNumber(3), "order".to_owned(), 9),
            run_id: "run".to_owned(),
            scheduled_event_id: 5,
            started_event_id: 0,
            attempt: 2,
            claim: 7,
        };
        let cluster = ClusterDigest(7);
        assert_eq!(&*task(&token, cluster), bytes);
        let read = read_any_task(bytes).unwrap();
        assert_eq!(read, (AnyTask::Task(token), Some(cluster)));
    }

    #[test]
    fn a_long_poll_token_without_a_run_fits_any_run() {
        let token = read_activity(b"\x61\x04\x02").unwrap().unwrap();
        assert_eq!((token.changes, token.run), ((2, 1), None));
        assert!(token.is_of(&RunRef::workflow(NamespaceNumber(3), String::new(), 9)));
    }

    #[test]
    fn a_page_token_keeps_its_direction() {
        let token = HistoryToken {
            run_id: "r".to_owned(),
            next: 9,
            until: 20,
            backward: true,
        };
        let bytes = history(&token);
        assert_eq!(read_history(&bytes, true).unwrap(), Some(token));
        assert!(read_history(&bytes, false).is_err());
    }
}
