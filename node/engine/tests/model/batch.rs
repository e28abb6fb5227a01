//! Random mutations of batch jobs.

use crate::model::walk::Walk;
use steadfast_engine::mutation::{BatchStep, Mutation};
use steadfast_engine::proto::Proto;
use steadfast_engine::read::batch::{Targets, all_running, find};
use steadfast_proto::temporal::batch::v1 as batch;
use steadfast_proto::temporal::common::v1::{ResetOptions, reset_options};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::start_batch_operation_request::Operation;

impl Walk {
    /// Mostly returns the next step of the running job, as the leader proposes it.
    pub(crate) fn batch(&mut self) -> Mutation {
        let running = all_running(&self.memory, 1).unwrap().pop();
        let Some(job) = running else {
            return self.start_batch();
        };
        let stored = find(&self.memory, &job).unwrap().unwrap();
        let operations = stored.progress().operations();
        let mut targets = Targets::new(&self.memory, &stored).unwrap().unwrap();
        let next = targets.next(&self.memory, &stored, 1).unwrap().pop();
        let step = match (self.draw(40), next) {
            (0, _) => return self.start_batch(),
            (1, _) => {
                return Mutation::StopBatchOperation(Proto(wire::StopBatchOperationRequest {
                    namespace: "default".into(),
                    job_id: job.id,
                    reason: "a test".into(),
                    identity: String::new(),
                }));
            }
            (2 | 3, _) => BatchStep::Count(self.draw(10)),
            (4, Some(target)) => BatchStep::Skip(target),
            (_, Some(target)) => BatchStep::Operate(target),
            (_, None) => BatchStep::End { succeeded: true },
        };
        Mutation::AdvanceBatchOperation {
            job,
            operations,
            step,
        }
    }

    fn start_batch(&mut self) -> Mutation {
        let identity = "operator".to_owned();
        let operation = match self.draw(6) {
            0 => Operation::TerminationOperation(batch::BatchOperationTermination {
                identity,
                details: None,
            }),
            1 => Operation::CancellationOperation(batch::BatchOperationCancellation { identity }),
            2 => Operation::DeletionOperation(batch::BatchOperationDeletion { identity }),
            3 => Operation::ResetOperation(batch::BatchOperationReset {
                identity,
                options: Some(ResetOptions {
                    target: Some(reset_options::Target::LastWorkflowTask(())),
                    ..Default::default()
                }),
                ..Default::default()
            }),
            4 => {
                Operation::TerminateActivitiesOperation(batch::BatchOperationTerminateActivities {
                    identity,
                    reason: String::new(),
                })
            }
            _ => Operation::SignalOperation(batch::BatchOperationSignal {
                signal: "go".into(),
                identity,
                ..Default::default()
            }),
        };
        let id = match operation {
            Operation::TerminateActivitiesOperation(_) => "ActivityId",
            _ => "WorkflowId",
        };
        Mutation::StartBatchOperation(Proto(wire::StartBatchOperationRequest {
            namespace: "default".into(),
            job_id: format!("job-{}", self.draw(1_000)),
            reason: "a test".into(),
            visibility_query: format!("{id} != '{}'", self.workflow_id()),
            operation: Some(operation),
            ..Default::default()
        }))
    }
}
