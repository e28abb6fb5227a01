//! Callers of operations. Attempts, retries and time-outs are the same for each kind of caller. A
//! new kind implements [`Caller`], and gets an arm in each function here.

use crate::execution::{self, Execution};
use crate::id::{ExecutionKind, RunRef};
use crate::nexus_execution::NexusExecution;
use crate::owner::Owner;
use crate::read;
use crate::reply::Fault;
use crate::tables::{NexusOperation, Tables, WriteSet};
use crate::time::Timestamp;
use steadfast_proto::temporal::common::v1::{Link, Payload};
use steadfast_proto::temporal::failure::v1::Failure;

/// How an operation ended. A failure is the bare reason, without a wrapper that names the operation.
#[derive(Debug)]
pub(crate) enum OperationEnd {
    Completed(Payload),
    Failed(Failure),
    Canceled(Failure),
    TimedOut(Failure),
}

impl OperationEnd {
    /// SDKs decode the result, so a missing one becomes a null payload, as in Temporal.
    pub(crate) fn completed(result: Option<&Payload>) -> Self {
        Self::Completed(result.cloned().unwrap_or_else(|| {
            let encoding = ("encoding".to_owned(), "binary/null".into());
            Payload {
                metadata: [encoding].into(),
                ..Payload::default()
            }
        }))
    }
}

/// An execution that has operations, loaded for a change.
pub(crate) trait Caller<'tables> {
    fn write_set(&mut self) -> &mut WriteSet<'tables>;

    fn run_ref(&self) -> RunRef;

    /// Records that an operation has become asynchronous. If its end came first, `at` is the time
    /// that the handler names, and the end follows at once.
    fn operation_started(
        &mut self,
        operation: &NexusOperation,
        at: Timestamp,
        links: Vec<Link>,
    ) -> Result<(), Fault>;

    /// Records the last answer to a cancel request, which the operation's record shows already.
    /// `failure` is `None` if the handler has taken the request.
    fn cancel_answered(
        &mut self,
        operation: &NexusOperation,
        failure: Option<Failure>,
    ) -> Result<(), Fault>;

    /// Records the end of an operation. Its record, due items and calls are removed already.
    fn operation_ended(
        &mut self,
        operation: &NexusOperation,
        end: OperationEnd,
        links: Vec<Link>,
    ) -> Result<(), Fault>;
}

/// Loads a caller, lets `act` change it, and writes it back. Does nothing unless the caller is open
/// and not quarantined.
pub(crate) fn change<'tables>(
    set: &mut WriteSet<'tables>,
    run: &RunRef,
    act: impl FnOnce(&mut dyn Caller<'tables>) -> Result<(), Fault>,
) -> Result<(), Fault> {
    match run.kind {
        ExecutionKind::Workflow => {
            let Some(mut execution) = Execution::load(set, run)?.filter(Owner::is_active) else {
                return Ok(());
            };
            act(&mut execution)?;
            execution.finish()
        }
        ExecutionKind::NexusOperation => {
            let execution = NexusExecution::load(set, run)?;
            let Some(mut execution) = execution.filter(NexusExecution::is_active) else {
                return Ok(());
            };
            act(&mut execution)?;
            execution.finish()
        }
        ExecutionKind::Activity | ExecutionKind::Schedule | ExecutionKind::BatchJob => Ok(()),
    }
}

/// Returns the open run of the same id, which may be quarantined. A reset moves operations there.
pub(crate) fn open_run(tables: &dyn Tables, run: &RunRef) -> Result<Option<RunRef>, Fault> {
    match run.kind {
        ExecutionKind::Workflow => {
            let found = match read::run(tables, run)? {
                Some(named) if named.close.is_none() => Some(named),
                Some(_) | None => read::target::current_run(tables, run.namespace, &run.id)?,
            };
            let open = found.filter(|found| found.close.is_none());
            Ok(open.map(|open| open.run.clone()))
        }
        ExecutionKind::NexusOperation => {
            let found = read::nexus_execution::find(tables, run)?;
            let is_open = found.is_some_and(|found| found.closed_at.is_none());
            Ok(is_open.then(|| run.clone()))
        }
        ExecutionKind::Activity | ExecutionKind::Schedule | ExecutionKind::BatchJob => Ok(None),
    }
}

/// Returns the input of an operation, and the links from its handler's work to its caller.
pub(super) fn input_and_links(
    tables: &dyn Tables,
    run: &RunRef,
    operation: &NexusOperation,
) -> Result<(Option<Payload>, Vec<Link>), Fault> {
    match run.kind {
        ExecutionKind::Workflow => execution::nexus::input_and_links(tables, run, operation),
        ExecutionKind::NexusOperation => {
            let link = read::nexus_execution::link(tables, run)?;
            let input = read::nexus_execution::input(tables, run)?;
            Ok((input, Vec::from_iter(link)))
        }
        ExecutionKind::Activity | ExecutionKind::Schedule | ExecutionKind::BatchJob => {
            Err(Fault::Decode("an operation has no caller".to_owned()))
        }
    }
}
