//! Verbs for batch jobs.

use super::{Args, Script};
use steadfast_engine::Mutation;
use steadfast_engine::mutation::BatchStep;
use steadfast_engine::read;
use steadfast_engine::read::batch::{StoredBatchJob, Targets};
use steadfast_proto::temporal::batch::v1 as batch;
use steadfast_proto::temporal::common::v1::{Execution, ResetOptions, reset_options};
use steadfast_proto::temporal::enums::v1::BatchOperationState;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::start_batch_operation_request::Operation;

/// Limits the steps that one `run_batch` proposes.
const STEPS_MAX: u64 = 1_000;

fn operation(args: &Args) -> Operation {
    let identity = "operator".to_owned();
    let reset = |target| {
        Operation::ResetOperation(batch::BatchOperationReset {
            identity: identity.clone(),
            options: Some(ResetOptions {
                target: Some(target),
                ..ResetOptions::default()
            }),
            ..batch::BatchOperationReset::default()
        })
    };
    match args.get_or("do", "terminate").as_str() {
        "terminate" => Operation::TerminationOperation(batch::BatchOperationTermination {
            identity,
            details: None,
        }),
        "cancel" => {
            Operation::CancellationOperation(batch::BatchOperationCancellation { identity })
        }
        "signal" => Operation::SignalOperation(batch::BatchOperationSignal {
            signal: "go".to_owned(),
            identity,
            ..batch::BatchOperationSignal::default()
        }),
        "delete" => Operation::DeletionOperation(batch::BatchOperationDeletion { identity }),
        "reset_first" => reset(reset_options::Target::FirstWorkflowTask(())),
        "reset_last" => reset(reset_options::Target::LastWorkflowTask(())),
        "unpause" => {
            use batch::batch_operation_unpause_activities::Activity;
            Operation::UnpauseActivitiesOperation(batch::BatchOperationUnpauseActivities {
                identity,
                activity: Some(match args.get("type") {
                    Some(name) => Activity::Type(name),
                    None => Activity::MatchAll(true),
                }),
                ..batch::BatchOperationUnpauseActivities::default()
            })
        }
        "terminate_activities" => {
            Operation::TerminateActivitiesOperation(batch::BatchOperationTerminateActivities {
                identity,
                reason: String::new(),
            })
        }
        other => panic!("unknown operation {other}"),
    }
}

/// `start_batch JOB do= where= ids= type= by_run`. `ids` lists workflow ids, separated by commas.
/// `by_run` adds the ids of their newest runs.
pub(super) fn start(script: &mut Script, args: &Args) {
    let ids = args.get("ids").unwrap_or_default();
    let ids = ids.split(',').filter(|id| !id.is_empty());
    let runs = script.world.runs();
    let run_id = |id: &str| {
        let newest = runs.iter().rev().find(|run| run.run.id == id);
        let named = newest.filter(|_| args.has("by_run"));
        named.map(|run| run.run_id.clone()).unwrap_or_default()
    };
    let request = wire::StartBatchOperationRequest {
        namespace: "default".to_owned(),
        job_id: args.name_or("job"),
        reason: "cleaning up".to_owned(),
        visibility_query: args.get_or("where", "").trim_matches('"').to_owned(),
        target_executions: ids
            .map(|id| Execution {
                business_id: id.to_owned(),
                run_id: run_id(id),
                ..Execution::default()
            })
            .collect(),
        operation: Some(operation(args)),
        ..wire::StartBatchOperationRequest::default()
    };
    script.apply(Mutation::StartBatchOperation(request.into()));
}

fn find(script: &Script, job_id: &str) -> Option<StoredBatchJob> {
    let memory = &script.world.memory;
    let namespace = read::namespace::by_name(memory, "default")
        .unwrap()
        .unwrap();
    read::batch::by_id(memory, namespace.number, job_id).unwrap()
}

/// `run_batch JOB steps=`: proposes the next steps of a job, as the leader does. Without `steps`, runs
/// the job to its end.
pub(super) fn run(script: &mut Script, args: &Args) {
    let id = args.name_or("job");
    let steps = args.number("steps");
    for _ in 0..if steps == 0 { STEPS_MAX } else { steps } {
        let Some(stored) = find(script, &id).filter(StoredBatchJob::is_open) else {
            return;
        };
        let step = match Targets::new(&script.world.memory, &stored).unwrap() {
            Ok(mut targets) => {
                let next = targets
                    .next(&script.world.memory, &stored, 1)
                    .unwrap()
                    .pop();
                next.map_or(BatchStep::End { succeeded: true }, BatchStep::Operate)
            }
            Err(error) => {
                script.say(error.to_string());
                BatchStep::End { succeeded: false }
            }
        };
        if let BatchStep::Operate(target) = &step {
            script.say(format!("next is {}", target.id));
        }
        script.apply(Mutation::AdvanceBatchOperation {
            job: stored.job().run.clone(),
            operations: stored.progress().operations(),
            step,
        });
    }
}

/// `stop_batch JOB`
pub(super) fn stop(script: &mut Script, args: &Args) {
    let request = wire::StopBatchOperationRequest {
        namespace: "default".to_owned(),
        job_id: args.name_or("job"),
        reason: "enough".to_owned(),
        identity: "operator".to_owned(),
    };
    script.apply(Mutation::StopBatchOperation(request.into()));
}

/// `describe_batch JOB`
pub(super) fn describe(script: &mut Script, args: &Args) {
    let Some(stored) = find(script, &args.name_or("job")) else {
        return script.say("no such job");
    };
    let described = stored.describe();
    let state = BatchOperationState::try_from(described.state).unwrap();
    script.say(format!(
        "{state:?}, {} of {} done, {} failed",
        described.complete_operation_count,
        described.total_operation_count,
        described.failure_operation_count
    ));
}
