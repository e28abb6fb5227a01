//! The leader's loop for batch jobs. It finds the executions of each job and proposes one mutation for
//! each of them, at a limited rate.

use super::Leader;
use crate::packs::{PackError, recall};
use crate::readers::{Lane, ReadError};
use crate::shard::{Class, Core, Office, Unavailable};
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::time::Duration;
use steadfast_engine::id::RunRef;
use steadfast_engine::mutation::{BatchStep, BatchTarget};
use steadfast_engine::read::batch::{self, StoredBatchJob, Targets};
use steadfast_engine::{Fault, Mutation, Refusal};
use steadfast_proto::temporal::workflowservice::v1::StartBatchOperationRequest;
use steadfast_proto::temporal::workflowservice::v1::start_batch_operation_request::Operation;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until};

/// Limits the jobs of one namespace that run at once. The engine admits fewer.
const JOBS_MAX: usize = 16;
/// The setting that limits the operations per second of a job, and its default.
const RATE_KEY: &str = "worker.batcherRPS";
const RATE: f64 = 50.0;
/// Lower rates count as this one: one operation a day.
const RATE_MIN: f64 = 1.0 / 86_400.0;
/// How often a slow job checks whether it was stopped, and whether its rate has changed.
const RECHECK: Duration = Duration::from_secs(1);
/// The number of proposals per second. Each proposal has as many operations as the rate needs.
const ROUNDS_PER_SECOND: f64 = 10.0;
/// Limits the operations proposed at once, so that users' proposals can come between.
const OPERATIONS_MAX: f64 = 256.0;
/// The pause after a fault, and after a step that could not be proposed.
const PAUSE: Duration = Duration::from_millis(100);

/// Wakes the loop when a job begins.
#[derive(Debug, Default)]
pub(crate) struct BatchJobs {
    begun: Notify,
}

impl BatchJobs {
    pub(crate) fn wake(&self) {
        self.begun.notify_one();
    }
}

/// Runs all batch jobs until cancelled.
pub(super) async fn run(core: &Core, office: &Office) {
    let (mut known, mut jobs) = (BTreeSet::new(), FuturesUnordered::new());
    loop {
        match batch::all_running(&core.view(), JOBS_MAX) {
            Ok(running) => {
                for job in running {
                    if known.insert(job.clone()) {
                        jobs.push(run_job(core, office, job));
                    }
                }
            }
            Err(fault) => {
                tracing::error!(%fault, "the batch jobs cannot be read");
                sleep(PAUSE).await;
                continue;
            }
        }
        tokio::select! {
            () = Leader::of(office).batch_jobs.begun.notified() => {}
            Some(ended) = jobs.next() => {
                known.remove(&ended);
            }
        }
    }
}

/// Runs one job to its end and returns it.
async fn run_job(core: &Core, office: &Office, job: RunRef) -> RunRef {
    loop {
        let steps = AssertUnwindSafe(run_steps(core, office, &job));
        match steps.catch_unwind().await {
            Ok(Ok(true)) => return job,
            // The search begins anew after the last operation.
            Ok(Ok(false)) => {}
            Err(_) => {
                core.telemetry.panics.add(1);
                // The job fails, because it would panic again on each leader.
                if let Ok(Some(stored)) = find_open(core, &job) {
                    let job = &job;
                    Steps { core, office, job }.end(&stored, false).await;
                }
            }
            Ok(Err(fault)) => tracing::error!(%fault, job = job.id, "a batch job cannot go on"),
        }
        sleep(PAUSE).await;
    }
}

/// Operates on the executions that are left. Returns false if it has left out some of them.
async fn run_steps(core: &Core, office: &Office, job: &RunRef) -> Result<bool, ReadError> {
    let Some(stored) = find_open(core, job)? else {
        return Ok(true);
    };
    let steps = Steps { core, office, job };
    let Some(mut targets) = begin_search(core, &stored).await? else {
        steps.end(&stored, false).await;
        return Ok(true);
    };
    if stored.progress().total.is_none() {
        steps.count(&stored).await?;
    }
    let mut last_round = None;
    while let Some(stored) = find_open(core, job)? {
        if core.is_disk_low() && fills_disk(&stored.job().request) {
            sleep(RECHECK).await;
            continue;
        }
        let rate = rate(core, &stored);
        let at_once = (rate / ROUNDS_PER_SECOND).ceil().clamp(1.0, OPERATIONS_MAX);
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "it is a small number"
        )]
        let at_once = at_once as usize;
        let mut found;
        (targets, found) = search(core, &stored, targets, at_once).await?;
        if found.is_empty() {
            if targets.is_at_end() {
                steps.end(&stored, true).await;
                return Ok(true);
            }
            continue;
        }
        // The search comes before the wait, so that a job ends right after its last operation.
        if let Some((began, operations)) = last_round {
            keep_rate(core, job, began, operations).await?;
        }
        let operations = f64::from(u32::try_from(found.len()).unwrap_or(u32::MAX));
        last_round = Some((Instant::now(), operations));
        for target in &mut found {
            // Engine version 2 does not do this when it applies the step.
            batch::follow_chain(&core.view(), stored.job(), target)?;
        }
        if !steps.operate(&stored, found).await {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Whether a job adds work. A client's call for the same operation is refused on a low disk.
pub(crate) fn fills_disk(request: &StartBatchOperationRequest) -> bool {
    matches!(
        request.operation,
        Some(Operation::SignalOperation(_) | Operation::ResetOperation(_))
    )
}

/// Returns `None` if the job's query is not possible, for example with an unknown attribute.
async fn begin_search(core: &Core, stored: &StoredBatchJob) -> Result<Option<Targets>, ReadError> {
    let (view, own) = (core.view(), stored.clone());
    let begin = move || Targets::new(&view, &own);
    let targets = core.readers.slice(Lane::Long, begin).await??;
    if let Err(error) = &targets {
        tracing::warn!(
            job = stored.job().run.id,
            "a batch job fails: {:.200}",
            error.0
        );
    }
    Ok(targets.ok())
}

/// Takes up to `limit` executions. Searches one slice if none is at hand.
async fn search(
    core: &Core,
    stored: &StoredBatchJob,
    mut targets: Targets,
    limit: usize,
) -> Result<(Targets, Vec<BatchTarget>), ReadError> {
    let (view, stored, has_found) = (core.view(), stored.clone(), targets.has_found());
    let next = move || {
        let found = targets.next(&view, &stored, limit)?;
        Ok((targets, found))
    };
    if has_found {
        return next();
    }
    core.readers.slice(Lane::Long, next).await?
}

/// Waits until the rate allows the next operations, or until the job is stopped.
async fn keep_rate(
    core: &Core,
    job: &RunRef,
    began: Instant,
    operations: f64,
) -> Result<(), Fault> {
    while let Some(stored) = find_open(core, job)? {
        let until = began + Duration::from_secs_f64(operations / rate(core, &stored));
        let recheck = Instant::now() + RECHECK;
        sleep_until(until.min(recheck)).await;
        if until <= recheck {
            break;
        }
    }
    Ok(())
}

fn find_open(core: &Core, job: &RunRef) -> Result<Option<StoredBatchJob>, Fault> {
    let stored = batch::find(&core.view(), job)?;
    Ok(stored.filter(StoredBatchJob::is_open))
}

/// Returns the number of operations per second: what the request asks for, up to the setting.
fn rate(core: &Core, stored: &StoredBatchJob) -> f64 {
    let setting = core
        .view()
        .setting(RATE_KEY, stored.job().run.namespace, None)
        .ok()
        .flatten();
    let setting = setting.and_then(|value| value.as_f64());
    limited_rate(stored.job().request.max_operations_per_second, setting)
}

/// A rate that is not a positive number counts as not set.
fn limited_rate(asked: f32, setting: Option<f64>) -> f64 {
    let limit = setting.filter(|rate| *rate > 0.0).unwrap_or(RATE);
    let asked = f64::from(asked);
    let rate = if asked > 0.0 { asked.min(limit) } else { limit };
    rate.max(RATE_MIN)
}

/// Proposes the steps of one job.
struct Steps<'a> {
    core: &'a Core,
    office: &'a Office,
    job: &'a RunRef,
}

impl Steps<'_> {
    /// Counts the executions that the job will operate on.
    async fn count(&self, stored: &StoredBatchJob) -> Result<(), ReadError> {
        let Some(mut targets) = begin_search(self.core, stored).await? else {
            return Ok(());
        };
        let mut total = 0;
        while !targets.is_at_end() {
            if find_open(self.core, self.job)?.is_none() {
                return Ok(());
            }
            let found;
            (targets, found) = search(self.core, stored, targets, usize::MAX).await?;
            total += u64::try_from(found.len()).unwrap_or(u64::MAX);
        }
        self.propose(stored, vec![BatchStep::Count(total)]).await;
        Ok(())
    }

    async fn end(&self, stored: &StoredBatchJob, succeeded: bool) {
        let step = BatchStep::End { succeeded };
        while self.propose(stored, vec![step.clone()]).await == Proposed::Unavailable {
            sleep(PAUSE).await;
        }
    }

    /// Operates on executions. Returns false if some of them were left out.
    async fn operate(&self, stored: &StoredBatchJob, targets: Vec<BatchTarget>) -> bool {
        let first = targets.first().cloned();
        let steps = targets.into_iter().map(BatchStep::Operate).collect();
        match (self.propose(stored, steps).await, first) {
            (Proposed::All, _) => true,
            (Proposed::Refused, Some(first)) => {
                // Not even the first step was applied, although it was the next one. So it panics,
                // or its history is lost.
                self.propose(stored, vec![BatchStep::Skip(first)]).await;
                false
            }
            (Proposed::Refused | Proposed::Some | Proposed::Unavailable, _) => false,
        }
    }

    /// Proposes steps in order, each with the number of operations before it.
    async fn propose(&self, stored: &StoredBatchJob, steps: Vec<BatchStep>) -> Proposed {
        let wanted = steps.len();
        let mut replies = Vec::new();
        for (operations, step) in (stored.progress().operations()..).zip(steps) {
            let mutation = Mutation::AdvanceBatchOperation {
                job: self.job.clone(),
                operations,
                step,
            };
            match self.core.propose(self.office, Class::Drains, mutation) {
                Ok(reply) => replies.push(reply),
                Err(_) => break,
            }
        }
        let outcomes = join_all(replies).await;
        let outcomes = outcomes
            .into_iter()
            .map(|outcome| outcome.unwrap_or(Err(Unavailable::Unknown)));
        let (mut applied, mut refused, mut moved) = (0, 0, None);
        for outcome in outcomes {
            match outcome {
                Ok(Ok(_)) => applied += 1,
                Ok(Err(Refusal::Moved(runs))) => moved = moved.or(Some(runs)),
                Ok(Err(_)) => refused += 1,
                Err(_) => {}
            }
        }
        if let Some(runs) = moved {
            // The steps after the refused one were out of turn, so they come again too.
            match recall(self.core, runs).await {
                Ok(()) => {}
                Err(PackError::Lost(_)) if applied == 0 => return Proposed::Refused,
                Err(_) => sleep(RECHECK).await,
            }
            return Proposed::Some;
        }
        match (applied, refused) {
            (applied, _) if applied == wanted => Proposed::All,
            (0, refused) if refused == wanted => Proposed::Refused,
            (0, _) => Proposed::Unavailable,
            (_, _) => Proposed::Some,
        }
    }
}

/// What became of proposed steps.
#[derive(Debug, PartialEq, Eq)]
enum Proposed {
    All,
    Some,
    /// All of them were refused.
    Refused,
    /// None was applied. The outcome may be unknown.
    Unavailable,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_stored_rate_gives_a_usable_one() {
        for unset in [0.0, -1.0, f32::NAN, f32::INFINITY, f32::NEG_INFINITY] {
            assert_eq!(limited_rate(unset, None), RATE);
        }
        assert_eq!(limited_rate(0.5, None), 0.5);
        assert_eq!(limited_rate(1e-20, None), RATE_MIN);
        assert_eq!(limited_rate(5.0, Some(1e-300)), RATE_MIN);
        assert_eq!(limited_rate(0.0, Some(-1.0)), RATE);
    }
}
