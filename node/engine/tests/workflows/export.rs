//! Reads a namespace as `steadfast import` does, and returns the steps that copy it.

use crate::workflows::memory::Memory;
use bytes::Bytes;
use prost::Message;
use steadfast_engine::id::{ExecutionKind, NamespaceNumber};
use steadfast_engine::read::{self, activity, describe, history, nexus_execution, schedule};
use steadfast_engine::tables::large_part::{HEADER, HEARTBEAT_DETAILS, INPUT};
use steadfast_engine::tables::{ActivityRun, Deployment, NexusOutcome, NexusRun, Run};
use steadfast_engine::time::Span;
use steadfast_engine::{Mutation, Record, Timestamp, callback, deployment, import};
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{
    ImportBegin, ImportDeployment, ImportEnd, ImportRequest, ImportSchedule, ImportWorkflow,
};
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};
use steadfast_proto::temporal::namespace::v1::NamespaceConfig;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::describe_nexus_operation_execution_response::Outcome;

/// The namespace `default`.
const SOURCE: NamespaceNumber = NamespaceNumber(2);
pub(crate) const RELEASE: Step = Step::Release(ImportEnd {});
pub(crate) const ABORT: Step = Step::Abort(ImportEnd {});

pub(crate) fn encoded(message: &impl Message) -> Bytes {
    message.encode_to_vec().into()
}

pub(crate) fn request(id: &str, run_id: &str, step: Step) -> ImportRequest {
    ImportRequest {
        namespace: "default".into(),
        id: id.into(),
        run_id: run_id.into(),
        step: Some(step),
        ..ImportRequest::default()
    }
}

pub(crate) fn mutation(request: ImportRequest) -> Mutation {
    Mutation::Import(request.into())
}

pub(crate) fn begin(memory: &Memory) -> ImportBegin {
    let own = read::namespace::by_number(memory, SOURCE).unwrap().unwrap();
    let mut info = describe::namespace_info(&own);
    info.id = "0a1b2c3d-0000-4000-8000-000000000001".into();
    let described = wire::DescribeNamespaceResponse {
        namespace_info: Some(info),
        config: Some(NamespaceConfig {
            workflow_execution_retention_ttl: Some(own.retention.max(Span::seconds(1)).to_proto()),
            ..NamespaceConfig::default()
        }),
        ..Default::default()
    };
    ImportBegin {
        source: "source:7233".into(),
        described: encoded(&described),
        search_attributes: own.search_attributes.clone().into_iter().collect(),
    }
}

pub(crate) fn events(memory: &Memory, run: &Run) -> Vec<HistoryEvent> {
    let (mut events, mut next) = (Vec::new(), Some(1));
    while let Some(from) = next {
        let page = history::forward(memory, run, from, run.next_event_id - 1, 256).unwrap();
        events.extend(History::decode(page.events).unwrap().events);
        next = page.next;
    }
    events
}

pub(crate) fn described(memory: &Memory, run: &Run) -> wire::DescribeWorkflowExecutionResponse {
    describe::workflow_execution(memory, run, String::new()).unwrap()
}

pub(crate) fn workflow(memory: &Memory, run: &Run) -> ImportWorkflow {
    let events = events(memory, run);
    ImportWorkflow {
        events: encoded(&History { events }),
        described: encoded(&described(memory, run)),
        buffered: import::read::export_run(memory, run).unwrap().buffered,
        ..ImportWorkflow::default()
    }
}

fn standalone_activity(memory: &Memory, run: &ActivityRun) -> Step {
    let attempts = activity::attempts(memory, run).unwrap();
    let mut info = activity::execution_info(run, &attempts);
    info.header = HEADER.read(memory, &run.run, &attempts).unwrap();
    info.heartbeat_details = HEARTBEAT_DETAILS.read(memory, &run.run, &attempts).unwrap();
    Step::Activity(encoded(&wire::DescribeActivityExecutionResponse {
        info: Some(info),
        input: INPUT.read(memory, &run.run, &attempts).unwrap(),
        outcome: activity::outcome(run),
        callbacks: callback::describe::of_activity(memory, &run.run).unwrap(),
        ..Default::default()
    }))
}

fn standalone_operation(memory: &Memory, run: &NexusRun, now: Timestamp) -> Step {
    let operation = nexus_execution::operation(memory, run).unwrap();
    Step::NexusOperation(encoded(&wire::DescribeNexusOperationExecutionResponse {
        info: Some(nexus_execution::execution_info(run, &operation, now)),
        input: nexus_execution::input(memory, &run.run).unwrap(),
        outcome: run.outcome.clone().map(|outcome| match outcome {
            NexusOutcome::Result(result) => Outcome::Result(result.0),
            NexusOutcome::Failure(failure) => Outcome::Failure(failure.0),
        }),
        ..Default::default()
    }))
}

fn worker_deployment(memory: &Memory, own: &Deployment) -> Step {
    let version = |build_id: &String| {
        let id = deployment::VersionId::new(&own.name, build_id);
        let version = deployment::find_version(memory, SOURCE, &id).unwrap();
        let info = read::deployment::version_info(own, &version.unwrap());
        encoded(&wire::DescribeWorkerDeploymentVersionResponse {
            worker_deployment_version_info: Some(info),
            ..Default::default()
        })
    };
    Step::Deployment(ImportDeployment {
        described: encoded(&wire::DescribeWorkerDeploymentResponse {
            worker_deployment_info: Some(read::deployment::info(memory, SOURCE, own).unwrap()),
            ..Default::default()
        }),
        versions: own.build_ids.iter().rev().map(version).collect(),
    })
}

/// Returns the step that copies what a record lists, with its place in the order of an import.
pub(crate) fn step_for(
    memory: &Memory,
    record: &Record,
    now: Timestamp,
) -> Option<(u8, ImportRequest)> {
    let row = match record {
        Record::NexusEndpoint(endpoint) => {
            let step = Step::Endpoint(encoded(&endpoint.to_proto()));
            return Some((0, request("", "", step)));
        }
        Record::Deployment(own) => {
            deployment::find(memory, SOURCE, &own.name).unwrap()?;
            return Some((1, request(&own.name, "", worker_deployment(memory, own))));
        }
        Record::Visibility(row) if row.run.namespace == SOURCE => row,
        _ => return None,
    };
    let step = match row.run.kind {
        ExecutionKind::Workflow => {
            Step::Workflow(workflow(memory, &*read::run(memory, &row.run).unwrap()?))
        }
        ExecutionKind::Activity => {
            standalone_activity(memory, &*activity::activity_run(memory, &row.run).unwrap()?)
        }
        ExecutionKind::NexusOperation => standalone_operation(
            memory,
            &*nexus_execution::find(memory, &row.run).unwrap()?,
            now,
        ),
        ExecutionKind::Schedule => {
            let stored = schedule::open_schedule(memory, &row.run).unwrap()?;
            Step::Schedule(ImportSchedule {
                described: encoded(&schedule::describe(memory, &stored, now).unwrap()),
                taken_until: now.0,
                actions: import::read::export_schedule(stored.progress()).actions,
                all_actions_wait: true,
            })
        }
        ExecutionKind::BatchJob => return None,
    };
    Some((2, request(&row.run.id, &row.run_id, step)))
}

/// Returns all steps but the release.
pub(crate) fn steps(memory: &Memory, now: Timestamp) -> Vec<ImportRequest> {
    let records = memory.0.values();
    let mut steps: Vec<_> = records.filter_map(|it| step_for(memory, it, now)).collect();
    steps.sort_by_key(|(place, _)| *place);
    let first = request("", "", Step::Begin(begin(memory)));
    [first]
        .into_iter()
        .chain(steps.into_iter().map(|(_, step)| step))
        .collect()
}
