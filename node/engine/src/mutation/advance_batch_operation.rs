//! The next step of a batch job: applies its operation to one execution and counts it.
//!
//! The leader proposes one step for each execution. A step names the number of operations before it,
//! so a repeated step, or one of an earlier leader, changes nothing.

use super::handler::{Handler, Source};
use super::target::{find_run, next_queue};
use super::{BatchStep, BatchTarget};
use crate::batch;
use crate::id::{ExecutionKind, QueueKey, RunRef};
use crate::read::batch::{StoredBatchJob, find, follow_chain, kind_of};
use crate::read::namespace;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Record, Tables, WriteSet, keys};
use steadfast_proto::temporal::enums::v1::BatchOperationState;

pub(super) struct AdvanceBatchOperation<'a> {
    pub(super) job: &'a RunRef,
    pub(super) operations: &'a u64,
    pub(super) step: &'a BatchStep,
}

impl Handler for AdvanceBatchOperation<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self {
            job,
            operations,
            step,
        } = *self;
        let stored = find(&*set, job)?.filter(StoredBatchJob::is_open);
        let Some(stored) = stored else {
            return Err(Refusal::NotFound("the batch job has ended".to_owned()).into());
        };
        let mut progress = stored.progress().clone();
        if progress.operations() != *operations {
            let text = "the batch job is at another step".to_owned();
            return Err(Refusal::FailedPrecondition(text).into());
        }
        match step {
            BatchStep::Count(total) => progress.total = Some(*total),
            BatchStep::Operate(target) => {
                progress.last_row.clone_from(&target.row);
                let target = current_target(&*set, &stored, target)?;
                if batch::operate(set, stored.job(), &target)? {
                    progress.completed += 1;
                } else {
                    progress.failed += 1;
                }
            }
            BatchStep::Skip(target) => {
                progress.last_row.clone_from(&target.row);
                progress.failed += 1;
            }
            BatchStep::End { succeeded } => {
                let state = match succeeded {
                    true => BatchOperationState::Completed,
                    false => BatchOperationState::Failed,
                };
                batch::end(set, &stored, state)?;
                return Ok(Reply::Done);
            }
        }
        let key = keys::batch_progress_key(job);
        set.put(key, Record::BatchProgress(progress));
        Ok(Reply::Done)
    }

    fn run(&self, tables: &dyn Tables) -> Result<Option<RunRef>, Fault> {
        let Some(target) = self.target() else {
            return Ok(None);
        };
        let run = self.find_workflow(tables, target)?;
        Ok(run.map(|run| run.run.clone()))
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        match self.target() {
            Some(target) => Ok(next_queue(self.find_workflow(tables, target)?)),
            None => Ok(Vec::new()),
        }
    }
}

impl AdvanceBatchOperation<'_> {
    fn target(&self) -> Option<&BatchTarget> {
        match self.step {
            BatchStep::Operate(target) => Some(target),
            BatchStep::Count(_) | BatchStep::Skip(_) | BatchStep::End { .. } => None,
        }
    }

    /// Returns the target if it is a workflow.
    fn find_workflow(
        &self,
        tables: &dyn Tables,
        target: &BatchTarget,
    ) -> Result<Option<crate::read::StoredRun>, Fault> {
        let Some(stored) = find(tables, self.job)? else {
            return Ok(None);
        };
        let namespace = namespace::by_number(tables, self.job.namespace)?;
        match (kind_of(stored.job().request.operation.as_ref()), namespace) {
            (ExecutionKind::Workflow, Some(namespace)) => {
                let target = current_target(tables, &stored, target)?;
                find_run(tables, &namespace.name, &target.id, &target.run_id)
            }
            (
                ExecutionKind::Workflow
                | ExecutionKind::Activity
                | ExecutionKind::Schedule
                | ExecutionKind::BatchJob
                | ExecutionKind::NexusOperation,
                _,
            ) => Ok(None),
        }
    }
}

/// Returns the run to operate on. The workflow may have gone on since the proposal.
fn current_target(
    tables: &dyn Tables,
    stored: &StoredBatchJob,
    target: &BatchTarget,
) -> Result<BatchTarget, Fault> {
    let mut target = target.clone();
    if namespace::meta(tables)?.follows(Rule::BatchesFollowChains) {
        follow_chain(tables, stored.job(), &mut target)?;
    }
    Ok(target)
}
