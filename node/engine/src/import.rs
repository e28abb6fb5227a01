//! Takes over a namespace from another cluster, and single executions from files.
//!
//! | state of the namespace | step | next state |
//! |---|---|---|
//! | missing, or empty | begin | held |
//! | held | a copy of anything, which replaces an older copy | held |
//! | held | release | releasing, then released |
//! | held | abort | deleted |
//! | not held | an execution from a file | released |
//!
//! A step writes records as any mutation does. [`hold`] then moves its due items, messages and calls
//! out of the indexes that the leader reads, so nothing fires before the release.

mod begin;
mod deployment;
mod foreign_token;
pub(crate) mod hold;
mod parts;
pub(crate) mod place;
pub mod read;
mod settings;
mod standalone;
mod workflow;

pub use crate::search_attribute::removes_attribute;
pub(crate) use foreign_token::foreign_claim;
pub use foreign_token::{ForeignTask, callback_token, stays_inside};

use crate::causes;
use crate::id::{ExecutionKind, NamespaceNumber};
use crate::read::namespace::{by_name, by_number};
use crate::reply::{Fault, Refusal, Stop};
use crate::tables::{Import, ImportWork, Namespace, Record, Tables, WriteSet, keys, wrong_record};
use crate::time::Timestamp;
use bytes::Bytes;
use prost::{Message, Name};
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{ImportKind, ImportOutcome, ImportRequest, ImportState};

/// The key in the data of a held namespace's description. Its value says what happens.
pub const NOTE_KEY: &str = "steadfast.import";

/// Limits the runs of one confirmation or question.
pub const RUNS_MAX: usize = 1_000;
/// Limits the request ids of signals in a step. Temporal lets a run take as many signals.
pub const REQUEST_IDS_MAX: usize = 10_000;

impl Namespace {
    /// Returns whether the namespace refuses all calls but reads.
    pub fn is_importing(&self) -> bool {
        matches!(
            self.added.import(),
            ImportState::Held | ImportState::Releasing
        )
    }

    pub(crate) fn is_held(&self) -> bool {
        self.added.import() == ImportState::Held
    }

    /// Returns whether an import has written to the namespace.
    pub fn has_imports(&self) -> bool {
        self.added.import() != ImportState::None
    }

    /// Returns the text with which a call is refused during the import.
    pub fn importing_text(&self) -> String {
        format!(
            "the namespace {} is being imported, and takes only reads until `steadfast import \
             --release`",
            self.name
        )
    }
}

/// The namespace that a step changes.
#[derive(Debug)]
pub(crate) struct Target<'request> {
    pub(crate) request: &'request ImportRequest,
    pub(crate) namespace: Namespace,
    /// Is written back after the step.
    import: Import,
}

pub(crate) fn apply(
    set: &mut WriteSet<'_>,
    request: &ImportRequest,
) -> Result<ImportOutcome, Stop> {
    let step = request.step.as_ref();
    let step = step.ok_or_else(|| invalid("the request has no step"))?;
    check_id(set, "the id", &request.id)?;
    let mut target = match step {
        Step::Begin(begin) => return begin::apply(set, &request.namespace, begin),
        Step::Release(_) => return begin::release(set, &request.namespace),
        Step::Abort(_) => return begin::abort(set, &request.namespace),
        Step::Part(_) | Step::Workflow(_) | Step::Activity(_) if request.from_file => {
            begin::for_file(set, request)?
        }
        Step::Part(_)
        | Step::Workflow(_)
        | Step::Activity(_)
        | Step::NexusOperation(_)
        | Step::Schedule(_)
        | Step::Deployment(_)
        | Step::Endpoint(_)
        | Step::Queue(_)
        | Step::Remove(_)
        | Step::Confirm(_) => begin::held(set, request)?,
    };
    let before = target.import.clone();
    let outcome = copy(set, &mut target, step)?;
    if target.import != before {
        put(set, target.namespace.number, target.import);
    }
    Ok(outcome)
}

fn copy(
    set: &mut WriteSet<'_>,
    target: &mut Target<'_>,
    step: &Step,
) -> Result<ImportOutcome, Stop> {
    match step {
        Step::Workflow(given) => return workflow::copy(set, target, given),
        Step::Activity(described) => return standalone::copy_activity(set, target, described),
        Step::NexusOperation(given) => return standalone::copy_operation(set, target, given),
        Step::Endpoint(endpoint) => return settings::copy_endpoint(set, target, endpoint),
        Step::Part(part) => parts::store(set, target.namespace.number, part)?,
        Step::Schedule(given) => settings::copy_schedule(set, target, given)?,
        Step::Deployment(given) => deployment::copy(set, target, given)?,
        Step::Queue(queue) => settings::copy_queue(set, target, queue)?,
        Step::Remove(kind) => remove(set, target, *kind)?,
        Step::Confirm(confirm) => place::confirm(set, target.namespace.number, &confirm.runs)?,
        Step::Begin(_) | Step::Release(_) | Step::Abort(_) => unreachable!("these copy nothing"),
    }
    Ok(ImportOutcome::Done)
}

fn remove(set: &mut WriteSet<'_>, target: &mut Target<'_>, kind: i32) -> Result<(), Stop> {
    let kind = ImportKind::try_from(kind).map_err(|_| invalid("the kind is unknown"))?;
    match (kind, execution_kind(kind)) {
        (_, Some(kind)) => Ok(place::remove(set, target, kind)?),
        (ImportKind::Schedule, None) => Ok(settings::remove_schedule(set, target)?),
        (ImportKind::Endpoint, None) => Ok(settings::remove_endpoint(
            set,
            &mut target.import,
            &target.request.id,
        )?),
        (_, None) => Ok(deployment::remove(set, target)?),
    }
}

/// Returns `None` for what has no run id.
fn execution_kind(kind: ImportKind) -> Option<ExecutionKind> {
    match kind {
        ImportKind::Workflow => Some(ExecutionKind::Workflow),
        ImportKind::Activity => Some(ExecutionKind::Activity),
        ImportKind::NexusOperation => Some(ExecutionKind::NexusOperation),
        ImportKind::Schedule | ImportKind::Deployment | ImportKind::Endpoint => None,
    }
}

/// Fires a due item of an import.
pub(crate) fn fire(
    set: &mut WriteSet<'_>,
    owner: &crate::id::RunRef,
    work: ImportWork,
) -> Result<(), Fault> {
    match work {
        ImportWork::Release => hold::release_slice(set, owner.namespace),
        ImportWork::Schedule => crate::schedule::imported::activate(set, owner),
        ImportWork::DropParts { upload } => parts::delete(set, owner.namespace, upload),
    }
}

pub(crate) fn find(tables: &dyn Tables, number: NamespaceNumber) -> Result<Option<Import>, Fault> {
    match tables.get(&keys::import_key(number))?.as_deref() {
        Some(Record::Import(import)) => Ok(Some((**import).clone())),
        Some(other) => Err(wrong_record(other)),
        None => Ok(None),
    }
}

fn put(set: &mut WriteSet<'_>, number: NamespaceNumber, import: Import) {
    set.put(keys::import_key(number), Record::Import(Box::new(import)));
}

/// Returns whether runs of the namespace can have ids that do not hold their numbers.
pub(crate) fn has_imports(tables: &dyn Tables, number: NamespaceNumber) -> Result<bool, Fault> {
    Ok(by_number(tables, number)?.is_some_and(|found| found.has_imports()))
}

/// Returns a copy of the namespace with this name, unless it is missing or deleted.
fn existing(tables: &dyn Tables, name: &str) -> Result<Option<Namespace>, Fault> {
    let found = by_name(tables, name)?.map(|found| (*found).clone());
    Ok(found.filter(|found| !found.is_deleted()))
}

pub(crate) fn invalid(text: impl ToString) -> Stop {
    Refusal::InvalidArgument(text.to_string()).into()
}

fn conflict(text: String) -> Stop {
    Refusal::FailedPrecondition(text).into()
}

/// Decodes a message of the source. Its chains of failures are cut, so that it can be read again.
pub(crate) fn decode<M: Message + Name + Default>(
    set: &WriteSet<'_>,
    bytes: &Bytes,
) -> Result<M, Stop> {
    let decoded = set.decode(&causes::cut::<M>(bytes.clone()));
    decoded.map_err(|error| invalid(format!("the {} cannot be read: {error}", M::NAME)))
}

/// Refuses a text that becomes a part of a key, if it is too long.
pub(crate) fn check_id(set: &WriteSet<'_>, what: &str, id: &str) -> Result<(), Stop> {
    let limit = set.limits().id_length_max;
    if id.len() as u64 > limit {
        return Err(invalid(format!(
            "{what} exceeds limit.maxIDLength, which is {limit} bytes"
        )));
    }
    Ok(())
}

/// Reads a time of the source. Go's zero time and 1970 mean that there is none.
pub(crate) fn time(given: Option<&prost_types::Timestamp>) -> Option<Timestamp> {
    given.map(Timestamp::from_proto).filter(|at| at.0 > 0)
}
