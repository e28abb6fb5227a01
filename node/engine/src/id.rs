//! Identities: namespaces, executions, runs, queues, polls.

use crate::time::Timestamp;
use serde::ser::SerializeStruct;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use steadfast_proto::temporal::enums::v1::TaskQueueType;

/// A namespace's dense number; the name may change, this does not. 0 is never used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NamespaceNumber(pub u32);

/// The kinds of execution. Each kind has its own ids, and its own list in each namespace.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ExecutionKind {
    #[default]
    Workflow,
    /// An activity that no workflow has scheduled.
    Activity,
    Schedule,
    BatchJob,
    /// A standalone Nexus operation.
    NexusOperation,
}

/// One run of one execution. Due times, queued tasks, task tokens and rows of lists belong to it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RunRef {
    pub namespace: NamespaceNumber,
    /// The workflow id, the id of a standalone activity or operation, the schedule id or the job id.
    pub id: String,
    /// A consecutive number that `apply` assigns, and never assigns twice.
    pub number: u64,
    pub kind: ExecutionKind,
}

/// Bits of a [`Division`] that hold the number of the namespace.
const NAMESPACE_BITS: u32 = 24;

/// The executions of one kind in one namespace. Keys and encodings hold a division as one number,
/// with the kind in the highest byte and the namespace below. So the division of workflows equals
/// the namespace's number, as the first release stored it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Division(u32);

impl Division {
    pub(crate) fn new(kind: ExecutionKind, namespace: NamespaceNumber) -> Self {
        assert!(
            namespace.0 < 1 << NAMESPACE_BITS,
            "there are fewer than 16 million namespaces"
        );
        let kind = match kind {
            ExecutionKind::Workflow => 0,
            ExecutionKind::Activity => 1,
            ExecutionKind::Schedule => 2,
            ExecutionKind::BatchJob => 3,
            ExecutionKind::NexusOperation => 4,
        };
        Self(kind << NAMESPACE_BITS | namespace.0)
    }

    pub(crate) fn number(self) -> u32 {
        self.0
    }

    /// Returns the kind and the namespace; `None` for a kind that this program does not know.
    fn parts(self) -> Option<(ExecutionKind, NamespaceNumber)> {
        let kind = match self.0 >> NAMESPACE_BITS {
            0 => ExecutionKind::Workflow,
            1 => ExecutionKind::Activity,
            2 => ExecutionKind::Schedule,
            3 => ExecutionKind::BatchJob,
            4 => ExecutionKind::NexusOperation,
            _ => return None,
        };
        let namespace = self.0 & ((1 << NAMESPACE_BITS) - 1);
        Some((kind, NamespaceNumber(namespace)))
    }
}

impl RunRef {
    /// Names a run of a workflow.
    #[must_use]
    pub fn workflow(namespace: NamespaceNumber, id: String, number: u64) -> Self {
        let kind = ExecutionKind::Workflow;
        Self {
            namespace,
            id,
            number,
            kind,
        }
    }

    pub(crate) fn division(&self) -> Division {
        Division::new(self.kind, self.namespace)
    }
}

impl Serialize for RunRef {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_struct("RunRef", 3)?;
        fields.serialize_field("namespace", &self.division())?;
        fields.serialize_field("workflow_id", &self.id)?;
        fields.serialize_field("number", &self.number)?;
        fields.end()
    }
}

impl<'de> Deserialize<'de> for RunRef {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(rename = "RunRef")]
        struct Stored {
            namespace: Division,
            workflow_id: String,
            number: u64,
        }
        let stored = Stored::deserialize(deserializer)?;
        let (kind, namespace) = stored
            .namespace
            .parts()
            .ok_or_else(|| serde::de::Error::custom("a run of an unknown kind"))?;
        Ok(Self {
            namespace,
            id: stored.workflow_id,
            number: stored.number,
            kind,
        })
    }
}

/// Returns the 16-bit slot of an execution, a folded FNV-1a hash. A shard is a range of slots.
#[must_use]
pub(crate) fn slot(division: Division, id: &str) -> u16 {
    let hash = fnv1a(
        division
            .number()
            .to_be_bytes()
            .into_iter()
            .chain(id.bytes()),
    );
    let folded = hash ^ (hash >> 32);
    u16::try_from((folded ^ (folded >> 16)) & 0xffff).unwrap_or_default()
}

/// Returns the FNV-1a hash of some bytes. Keys contain it, so it never changes.
pub(crate) fn fnv1a(bytes: impl Iterator<Item = u8>) -> u64 {
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

const RUN_NUMBER_MAX: u64 = (1 << 48) - 1;

/// Makes a run id (a UUID's text) from random bits and the run's number, so that a run can be found by
/// its id without an index. The number is masked with the random part, but it is not a secret.
#[must_use]
pub fn run_id(entropy: [u8; 16], number: u64) -> String {
    assert!(number <= RUN_NUMBER_MAX, "run numbers stay below 2^48");
    let mut bytes = entropy;
    bytes[6] = (bytes[6] & 0x0f) | 0x40;
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    let masked = number ^ mask(&bytes);
    bytes[10..16].copy_from_slice(&masked.to_be_bytes()[2..8]);
    uuid_text(&bytes)
}

/// As [`run_id`], but a UUID of version 7, which begins with the time in milliseconds.
#[must_use]
pub fn time_ordered_run_id(now: Timestamp, entropy: [u8; 16], number: u64) -> String {
    assert!(number <= RUN_NUMBER_MAX, "run numbers stay below 2^48");
    let mut bytes = entropy;
    let millis = now.0.max(0).unsigned_abs() / 1_000_000;
    bytes[..6].copy_from_slice(&millis.to_be_bytes()[2..]);
    bytes[6] = (bytes[6] & 0x0f) | 0x70;
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    let masked = number ^ mask(&bytes);
    bytes[10..16].copy_from_slice(&masked.to_be_bytes()[2..8]);
    uuid_text(&bytes)
}

/// Returns the run number in a run id; `None` when the text is not a UUID. A foreign UUID also gives
/// some number, so the caller must compare the run's stored id.
#[must_use]
pub fn run_number(run_id: &str) -> Option<u64> {
    let bytes = uuid_bytes(run_id)?;
    let mut low = [0_u8; 8];
    low[2..8].copy_from_slice(&bytes[10..16]);
    Some(u64::from_be_bytes(low) ^ mask(&bytes))
}

fn mask(bytes: &[u8; 16]) -> u64 {
    let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
    for byte in &bytes[..10] {
        hash ^= u64::from(*byte);
        hash = hash.wrapping_mul(0x0100_0000_01b3);
    }
    (hash ^ (hash >> 29)) & RUN_NUMBER_MAX
}

/// A UUID's canonical text.
#[must_use]
pub fn uuid_text(bytes: &[u8; 16]) -> String {
    const HEX: &[u8; 16] = b"0123456789abcdef";
    let mut text = String::with_capacity(36);
    for (position, byte) in bytes.iter().enumerate() {
        if matches!(position, 4 | 6 | 8 | 10) {
            text.push('-');
        }
        text.push(char::from(HEX[usize::from(byte >> 4)]));
        text.push(char::from(HEX[usize::from(byte & 15)]));
    }
    text
}

/// The 16 bytes of a UUID's canonical text, in either case.
#[must_use]
pub fn uuid_bytes(text: &str) -> Option<[u8; 16]> {
    if text.len() != 36 {
        return None;
    }
    let mut bytes = [0_u8; 16];
    let mut digits = 0_usize;
    for (position, character) in text.chars().enumerate() {
        if matches!(position, 8 | 13 | 18 | 23) {
            if character != '-' {
                return None;
            }
            continue;
        }
        let digit = u8::try_from(character.to_digit(16)?).ok()?;
        bytes[digits / 2] = bytes[digits / 2] << 4 | digit;
        digits += 1;
    }
    Some(bytes)
}

/// The kinds of task that workers poll for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum TaskKind {
    /// Workflow tasks, on normal and sticky queues.
    Workflow,
    Activity,
    /// Nexus tasks go from the leader to a waiting poll. They are never stored.
    Nexus,
}

impl TaskKind {
    #[must_use]
    pub fn to_proto(self) -> TaskQueueType {
        match self {
            Self::Workflow => TaskQueueType::Workflow,
            Self::Activity => TaskQueueType::Activity,
            Self::Nexus => TaskQueueType::Nexus,
        }
    }

    /// Returns the byte that stands for the kind in keys.
    pub(crate) fn byte(self) -> u8 {
        match self {
            Self::Workflow => 0,
            Self::Activity => 1,
            Self::Nexus => 2,
        }
    }

    /// Returns `None` for a kind that this program does not know.
    pub(crate) fn of_byte(byte: u8) -> Option<Self> {
        let all = [Self::Workflow, Self::Activity, Self::Nexus];
        all.into_iter().find(|kind| kind.byte() == byte)
    }
}

/// A task queue of one kind. A sticky queue is a queue of workflow tasks with a worker's own name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct QueueKey {
    pub namespace: NamespaceNumber,
    pub kind: TaskKind,
    /// The queue's name, at most 1,000 bytes.
    pub name: String,
}

impl QueueKey {
    #[must_use]
    pub fn new(namespace: NamespaceNumber, kind: TaskKind, name: &str) -> Self {
        Self {
            namespace,
            kind,
            name: name.to_owned(),
        }
    }
}

/// One waiting poll: the node process that holds the connection, and a number within it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PollId {
    /// Random number of the node process ("boot id"); a restarted node has another.
    pub boot: u64,
    /// Counts the polls of that process.
    pub sequence: u64,
}

/// A waiting poll. The mutation that creates a task can assign it to the poll, which saves a mutation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    pub queue: QueueKey,
    pub poll: PollId,
    /// The worker's identity, written into started events.
    pub identity: String,
    /// The version that the worker reported, copied into events.
    pub worker: WorkerVersion,
}

/// A worker's version, as polls and completions carry it. Empty strings when not given.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerVersion {
    /// Build id of `worker_version_capabilities` or of deployment options.
    pub build_id: String,
    /// Whether the old build-id versioning is used.
    pub use_versioning: bool,
    /// Deployment name; empty without deployments.
    pub deployment_name: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_number_is_found_in_run_id() {
        for number in [1, 2, 77, 123_456_789, RUN_NUMBER_MAX] {
            let id = run_id([7; 16], number);
            assert_eq!(run_number(&id), Some(number));
            assert_eq!(uuid_text(&uuid_bytes(&id).unwrap()), id);
            let ordered =
                time_ordered_run_id(Timestamp(1_700_000_000_000_000_000), [7; 16], number);
            assert_eq!(run_number(&ordered), Some(number));
            assert!(ordered.starts_with("018bcfe5-6800-7707-8707-"), "{ordered}");
        }
        assert_eq!(run_number("no uuid"), None);
    }
}
