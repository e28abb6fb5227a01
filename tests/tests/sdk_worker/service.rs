//! A Nexus service, and workflows that call it. `nexus_peer.py` and `nexus_peer.go` in `tests/sdk` have the
//! same.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use steadfast_sdk::nexus::{HandlerErrorType, Started};
use steadfast_sdk::worker::WorkerBuilder;
use steadfast_sdk::workflow::{self as wf, NexusCancellationType, Shared};
use steadfast_sdk::{
    Failure, NexusContext, NexusOperation, Result, WorkflowIdConflictPolicy, workflow,
};

/// Answers at once. The input says how.
pub(crate) const ECHO: NexusOperation<String, String> = NexusOperation::named("peer", "echo");
/// Runs [`Job`], with the input as its workflow id.
pub(crate) const JOB: NexusOperation<String, String> = NexusOperation::named("peer", "job");

const MINUTE: Duration = Duration::from_secs(60);

/// Ends at once if its id ends with `done` or `fails`, else after a signal.
#[derive(Default)]
pub(crate) struct Job {
    finished: bool,
}

#[workflow]
impl Job {
    #[run]
    pub(crate) async fn run(state: Shared<Self>, id: String) -> Result<String> {
        if id.ends_with("fails") {
            return Err(Failure::non_retryable("Broken", "the job failed"));
        }
        if !id.ends_with("done") {
            state.wait_until(|job| job.finished).await?;
        }
        Ok("finished".to_owned())
    }

    #[signal]
    pub(crate) fn finish(&mut self) {
        self.finished = true;
    }
}

async fn echo(context: NexusContext, input: String, calls: Arc<AtomicU32>) -> Result<String> {
    match input.as_str() {
        "refuse" => Err(Failure::handler(HandlerErrorType::BadRequest, "refused")),
        "fail" => Err(Failure::non_retryable("Declined", "no money")),
        "give up" => Err(Failure::canceled("given up")),
        "panic once" if calls.fetch_add(1, Ordering::SeqCst) == 0 => panic!("once"),
        "hang" => std::future::pending().await,
        "header" => Ok(context.header("Tenant").unwrap_or_default().to_owned()),
        _ => Ok(input),
    }
}

async fn job(context: NexusContext, id: String) -> Result<Started<String>> {
    if id == "known" {
        return Ok(Started::completed("at once".to_owned()));
    }
    let options = context.start_options().id(&id);
    let options = options.id_conflict_policy(WorkflowIdConflictPolicy::UseExisting);
    context.start_workflow(Job::RUN, id, options).await
}

/// Adds the service and its callers to a worker.
pub(crate) fn register(worker: WorkerBuilder) -> WorkerBuilder {
    let calls = Arc::new(AtomicU32::new(0));
    worker
        .nexus_operation(ECHO, move |context, input| {
            echo(context, input, calls.clone())
        })
        .nexus_workflow_operation(JOB, job)
        .workflow::<Job>()
        .workflow::<Call>()
        .workflow::<Cancel>()
}

/// Describes an outcome in the words of the peers.
fn describe(outcome: Result<String>) -> String {
    let failure = match outcome {
        Ok(result) => return result,
        Err(failure) => failure,
    };
    match failure.handler_error() {
        Some(error) => error.error_type.name().to_owned(),
        None if failure.is_canceled() => "canceled".to_owned(),
        None if failure.is_timeout() => "timed out".to_owned(),
        None => format!("failed: {}", failure.root_cause().message()),
    }
}

/// Calls an operation, and describes its outcome.
#[workflow]
pub(crate) async fn call(endpoint: String, operation: String, input: String) -> Result<String> {
    let operation = NexusOperation::<String, String>::of_name("peer", operation);
    let (hangs, slow) = (input == "hang", input.ends_with("slow"));
    let call = wf::nexus_operation(endpoint, operation, input).header("TENANT", "acme");
    let call = match (hangs, slow) {
        (true, _) => call.schedule_to_start(Duration::from_secs(3)),
        (_, true) => call.start_to_close(Duration::from_secs(1)),
        _ => call.schedule_to_close(MINUTE),
    };
    Ok(describe(call.await))
}

/// Starts a job, cancels it, and waits for a signal.
#[derive(Default)]
pub(crate) struct Cancel {
    may_end: bool,
}

#[workflow]
impl Cancel {
    #[run]
    pub(crate) async fn run(
        state: Shared<Self>,
        endpoint: String,
        id: String,
        how: String,
    ) -> Result<String> {
        let cancellation = match how.as_str() {
            "abandon" => NexusCancellationType::Abandon,
            "try" => NexusCancellationType::TryCancel,
            "requested" => NexusCancellationType::WaitCancellationRequested,
            _ => NexusCancellationType::WaitCancellationCompleted,
        };
        let job = wf::nexus_operation(endpoint, JOB, id).cancellation(cancellation);
        let job = job.start().await?;
        job.token().ok_or("an operation that runs has a token")?;
        job.cancel();
        let outcome = describe(job.await);
        wf::upsert_memo("outcome", &outcome)?;
        state.wait_until(|state| state.may_end).await?;
        Ok(outcome)
    }

    #[signal]
    pub(crate) fn end(&mut self) {
        self.may_end = true;
    }
}
