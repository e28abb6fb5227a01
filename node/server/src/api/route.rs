//! Reads the namespace, the id and the worker of a call from the bytes of its request, without
//! decoding the whole message.
//!
//! The descriptors tell where the fields are, so a new RPC needs no change here.

use super::token::{self, AnyTask};
use bytes::Buf;
use prost::Message;
use prost_types::{DescriptorProto, FileDescriptorSet};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use steadfast_engine::fields::next_field;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::import::ForeignTask;
use steadfast_proto::{ADMIN_DESCRIPTORS, TEMPORAL_DESCRIPTORS};

/// The fields that may hold the id. The first one that is set counts, because an activity of a
/// workflow belongs to the workflow.
const IDS: [&[&str]; 13] = [
    &["workflow_id"],
    &["execution", "workflow_id"],
    &["workflow_execution", "workflow_id"],
    &["update_ref", "workflow_execution", "workflow_id"],
    &["operations", "start_workflow", "workflow_id"],
    &["activity_id"],
    &["schedule_id"],
    &["operation_id"],
    &["job_id"],
    &["id"],
    &["spec", "name"],
    &["deployment_name"],
    &["deployment_version", "deployment_name"],
];

/// The fields that name a namespace in which a request causes a change, besides its own.
const OTHER_NAMESPACES: [&[&str]; 5] = [
    &[
        "commands",
        "start_child_workflow_execution_command_attributes",
        "namespace",
    ],
    &[
        "commands",
        "signal_external_workflow_execution_command_attributes",
        "namespace",
    ],
    &[
        "commands",
        "request_cancel_external_workflow_execution_command_attributes",
        "namespace",
    ],
    &["operations", "start_workflow", "namespace"],
    &["operations", "update_workflow", "namespace"],
];
/// Limits the other namespaces of a request that are checked one by one.
const OTHER_NAMESPACES_MAX: usize = 100;

/// The fields of each method's request.
static FIELDS: LazyLock<BTreeMap<String, Fields>> = LazyLock::new(|| {
    // Protobuf reads two sets in a row as one set.
    let both = TEMPORAL_DESCRIPTORS.chain(ADMIN_DESCRIPTORS);
    let set = FileDescriptorSet::decode(both).unwrap_or_default();
    let types = types(&set);
    let services = set.file.iter().flat_map(|file| &file.service);
    services
        .flat_map(|service| &service.method)
        .map(|method| {
            let fields = Fields::of(&types, method.name(), method.input_type());
            (method.name().to_owned(), fields)
        })
        .collect()
});

type Types<'set> = BTreeMap<String, &'set DescriptorProto>;

/// The numbers of the fields that lead to a value, the outermost first. Empty if there is no such
/// value.
type Path = Vec<u32>;

#[derive(Debug)]
struct Fields {
    namespace: Path,
    ids: Vec<Path>,
    task_token: Path,
    worker: Path,
    namespace_id: Path,
    other_namespaces: Vec<Path>,
}

impl Fields {
    fn of(types: &Types<'_>, method: &str, request: &str) -> Self {
        let path = |names: &[&str]| path(types, request, names);
        let namespace_id = match method {
            "DescribeNamespace" => path(&["id"]),
            _ => path(&["namespace_id"]),
        };
        Self {
            namespace: path(&["namespace"]).unwrap_or_default(),
            ids: IDS.into_iter().filter_map(path).collect(),
            task_token: path(&["task_token"]).unwrap_or_default(),
            worker: path(&["worker_instance_key"]).unwrap_or_default(),
            namespace_id: namespace_id.unwrap_or_default(),
            other_namespaces: OTHER_NAMESPACES.into_iter().filter_map(path).collect(),
        }
    }
}

/// What a call is about. A text is empty if the request does not have it, or if the request cannot
/// be read. The handler then reports what is wrong.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Route {
    pub(crate) namespace: String,
    /// The id of the workflow, activity, schedule, Nexus operation, batch job, API key, endpoint or
    /// deployment.
    pub(crate) id: String,
    /// The instance key of a worker.
    pub(crate) worker: String,
}

impl Route {
    /// Reads the request of a method of Temporal or of the AdminService.
    pub(crate) fn read(method: &str, request: &[u8]) -> Self {
        let Some(fields) = FIELDS.get(method) else {
            return Self::default();
        };
        let text = |path: &[u32]| {
            let text = find(request, path).and_then(|bytes| std::str::from_utf8(bytes).ok());
            text.unwrap_or_default().to_owned()
        };
        let mut ids = fields.ids.iter().map(|path| text(path));
        let id = ids.find(|id| !id.is_empty());
        let of_task = || id_of_task(find(request, &fields.task_token)?);
        Self {
            namespace: text(&fields.namespace),
            id: id.or_else(of_task).unwrap_or_default(),
            worker: text(&fields.worker),
        }
    }
}

/// The namespaces that a request touches without naming them in its own field.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Reach {
    pub(crate) hidden: Option<Hidden>,
    /// `None` if they cannot be read, or are too many.
    pub(crate) others: Option<BTreeSet<String>>,
}

/// The namespace of a task token, or the one that a request names by its id.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Hidden {
    Number(NamespaceNumber),
    Id(String),
}

impl Reach {
    pub(crate) fn read(method: &str, request: &[u8]) -> Self {
        let mut others = BTreeSet::new();
        let Some(fields) = FIELDS.get(method) else {
            return Self {
                hidden: None,
                others: Some(others),
            };
        };
        let token = find(request, &fields.task_token);
        let foreign = token
            .and_then(ForeignTask::of_temporal)
            .and_then(|task| task.namespace_id);
        let token = token.and_then(|token| token::read_any_task(token).ok());
        let number = token.map(|(task, _)| match task {
            AnyTask::Task(task) => Hidden::Number(task.run.namespace),
            AnyTask::Direct(query) => Hidden::Number(query.namespace),
        });
        let id = find(request, &fields.namespace_id).and_then(|id| str::from_utf8(id).ok());
        let mut paths = fields.other_namespaces.iter();
        let is_read = paths.all(|path| find_all(request, path, &mut others).is_some());
        Self {
            hidden: number.or(foreign.or(id.map(str::to_owned)).map(Hidden::Id)),
            others: is_read.then_some(others),
        }
    }
}

/// Collects each text at a path that is not empty. Returns `None` at malformed bytes.
fn find_all(mut message: &[u8], path: &[u32], found: &mut BTreeSet<String>) -> Option<()> {
    let Some((wanted, inner)) = path.split_first() else {
        let text = str::from_utf8(message).ok()?;
        if !text.is_empty() && !found.contains(text) {
            found.insert(text.to_owned());
        }
        return (found.len() <= OTHER_NAMESPACES_MAX).then_some(());
    };
    while !message.is_empty() {
        let field = next_field(&mut message)?;
        if field.tag == *wanted {
            find_all(field.content?, inner, found)?;
        }
    }
    Some(())
}

fn id_of_task(token: &[u8]) -> Option<String> {
    match token::read_any_task(token) {
        Ok((AnyTask::Task(task), _)) => Some(task.run.id),
        Ok((AnyTask::Direct(_), _)) => None,
        Err(_) => ForeignTask::of_temporal(token).map(|task| task.token.run.id),
    }
}

/// Returns the last value at a path. If a message occurs several times, its fields are merged, as
/// in each decoder of protobuf.
fn find<'bytes>(mut message: &'bytes [u8], path: &[u32]) -> Option<&'bytes [u8]> {
    let (wanted, inner) = path.split_first()?;
    let mut found = None;
    while !message.is_empty() {
        let field = next_field(&mut message)?;
        let Some(value) = field.content.filter(|_| field.tag == *wanted) else {
            continue;
        };
        found = if inner.is_empty() {
            Some(value)
        } else {
            find(value, inner).or(found)
        };
    }
    found
}

/// Returns the messages by their full names, as the descriptors refer to them.
pub(super) fn types(set: &FileDescriptorSet) -> Types<'_> {
    let mut types = Types::new();
    for file in &set.file {
        for message in &file.message_type {
            let name = format!(".{}.{}", file.package(), message.name());
            for nested in &message.nested_type {
                types.insert(format!("{name}.{}", nested.name()), nested);
            }
            types.insert(name, message);
        }
    }
    types
}

/// Returns the numbers of the fields with these names, each in the message of the one before.
fn path(types: &Types<'_>, request: &str, names: &[&str]) -> Option<Path> {
    let mut message = types.get(request);
    let numbers = names.iter().map(|name| {
        let field = message?.field.iter().find(|field| field.name() == *name)?;
        message = types.get(field.type_name());
        u32::try_from(field.number()).ok()
    });
    numbers.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::service::ADMIN;
    use steadfast_engine::id::{ExecutionKind, RunRef, TaskKind};
    use steadfast_engine::mutation::TaskToken;
    use steadfast_proto::internal::admin::v1 as admin;
    use steadfast_proto::temporal::common::v1::WorkflowExecution;
    use steadfast_proto::temporal::update::v1::UpdateRef;
    use steadfast_proto::temporal::workflowservice::v1 as wire;
    use wire::execute_multi_operation_request::{Operation, operation};

    /// Temporal's methods whose requests name no namespace.
    const WITHOUT_NAMESPACE: [&str; 12] = [
        "AddOrUpdateRemoteCluster",
        "CreateNexusEndpoint",
        "DeleteNexusEndpoint",
        "GetClusterInfo",
        "GetNexusEndpoint",
        "GetSearchAttributes",
        "GetSystemInfo",
        "ListClusters",
        "ListNamespaces",
        "ListNexusEndpoints",
        "RemoveRemoteCluster",
        "UpdateNexusEndpoint",
    ];

    fn execution(workflow_id: &str, run_id: &str) -> Option<WorkflowExecution> {
        Some(WorkflowExecution {
            workflow_id: workflow_id.to_owned(),
            run_id: run_id.to_owned(),
        })
    }

    fn read(method: &str, request: &impl Message) -> (String, String) {
        let route = Route::read(method, &request.encode_to_vec());
        (route.namespace, route.id)
    }

    #[test]
    fn the_namespace_of_every_method_is_known() {
        let without = FIELDS
            .iter()
            .filter(|(method, _)| ADMIN.iter().all(|rpc| rpc.name != *method))
            .filter(|(_, fields)| fields.namespace.is_empty());
        let without: Vec<&str> = without.map(|(method, _)| method.as_str()).collect();
        assert_eq!(without, WITHOUT_NAMESPACE);
    }

    #[test]
    fn the_calls_of_operators_have_routes() {
        let list = admin::ListTaskQueuesRequest {
            namespace: "n".to_owned(),
            ..Default::default()
        };
        assert_eq!(read("ListTaskQueues", &list).0, "n");
        let revoke = admin::RevokeApiKeyRequest { id: "k".to_owned() };
        assert_eq!(read("RevokeApiKey", &revoke).1, "k");
    }

    #[test]
    fn the_id_is_found_wherever_the_request_has_it() {
        let namespace = || "n".to_owned();
        let found = (namespace(), "w".to_owned());
        let start = wire::StartWorkflowExecutionRequest {
            namespace: namespace(),
            workflow_id: "w".to_owned(),
            request_id: "r".to_owned(),
            ..Default::default()
        };
        assert_eq!(read("StartWorkflowExecution", &start), found);
        let signal = wire::SignalWorkflowExecutionRequest {
            namespace: namespace(),
            workflow_execution: execution("w", "r"),
            ..Default::default()
        };
        assert_eq!(read("SignalWorkflowExecution", &signal), found);
        let update = wire::PollWorkflowExecutionUpdateRequest {
            namespace: namespace(),
            update_ref: Some(UpdateRef {
                workflow_execution: execution("w", ""),
                update_id: "u".to_owned(),
            }),
            ..Default::default()
        };
        assert_eq!(read("PollWorkflowExecutionUpdate", &update), found);
        let multi = wire::ExecuteMultiOperationRequest {
            namespace: namespace(),
            operations: vec![
                Operation {
                    operation: Some(operation::Operation::StartWorkflow(start)),
                },
                Operation {
                    operation: Some(operation::Operation::UpdateWorkflow(Default::default())),
                },
            ],
            ..Default::default()
        };
        assert_eq!(read("ExecuteMultiOperation", &multi), found);
        for (workflow_id, activity_id) in [("w", "a"), ("", "w")] {
            let heartbeat = wire::RecordActivityTaskHeartbeatByIdRequest {
                namespace: namespace(),
                workflow_id: workflow_id.to_owned(),
                activity_id: activity_id.to_owned(),
                ..Default::default()
            };
            assert_eq!(read("RecordActivityTaskHeartbeatById", &heartbeat), found);
        }
    }

    #[test]
    fn a_task_belongs_to_the_workflow_in_its_token() {
        let token = TaskToken {
            kind: TaskKind::Workflow,
            run: RunRef {
                namespace: NamespaceNumber(1),
                id: "w".to_owned(),
                number: 7,
                kind: ExecutionKind::Workflow,
            },
            run_id: "r".to_owned(),
            scheduled_event_id: 2,
            started_event_id: 3,
            attempt: 1,
            claim: 1,
        };
        let cluster = bincode::deserialize(&[0; 4]).expect("a digest is a number");
        let completed = wire::RespondWorkflowTaskCompletedRequest {
            task_token: token::task(&token, cluster),
            namespace: "n".to_owned(),
            ..Default::default()
        };
        let found = ("n".to_owned(), "w".to_owned());
        assert_eq!(read("RespondWorkflowTaskCompleted", &completed), found);
    }

    #[test]
    fn a_repeated_field_is_read_as_the_handler_reads_it() {
        let signal = |namespace: &str, execution| wire::SignalWorkflowExecutionRequest {
            namespace: namespace.to_owned(),
            workflow_execution: execution,
            ..Default::default()
        };
        let twice = [
            signal("first", execution("w", "")).encode_to_vec(),
            signal("second", execution("", "r")).encode_to_vec(),
        ];
        let twice = twice.concat();
        let decoded = wire::SignalWorkflowExecutionRequest::decode(&*twice).expect("a request");
        let execution = decoded.workflow_execution.expect("an execution");
        let route = Route::read("SignalWorkflowExecution", &twice);
        assert_eq!(route.namespace, "second");
        assert_eq!(route.namespace, decoded.namespace);
        assert_eq!(route.id, execution.workflow_id);
    }

    #[test]
    fn the_worker_is_found_in_its_polls_and_in_its_shutdown() {
        let worker_instance_key = "a-worker".to_owned();
        let workflow = wire::PollWorkflowTaskQueueRequest {
            worker_instance_key: worker_instance_key.clone(),
            ..Default::default()
        };
        let activity = wire::PollActivityTaskQueueRequest {
            worker_instance_key: worker_instance_key.clone(),
            ..Default::default()
        };
        let shutdown = wire::ShutdownWorkerRequest {
            sticky_task_queue: "mine".to_owned(),
            worker_instance_key: worker_instance_key.clone(),
            ..Default::default()
        };
        for (method, request) in [
            ("PollWorkflowTaskQueue", workflow.encode_to_vec()),
            ("PollActivityTaskQueue", activity.encode_to_vec()),
            ("ShutdownWorker", shutdown.encode_to_vec()),
        ] {
            let route = Route::read(method, &request);
            assert_eq!(route.worker, worker_instance_key, "{method}");
        }
    }

    #[test]
    #[expect(deprecated, reason = "SDKs still send the field")]
    fn the_namespaces_of_commands_are_found_up_to_a_limit() {
        use steadfast_proto::temporal::command::v1 as command;
        let others = |count: usize| {
            let child = |number: usize| command::StartChildWorkflowExecutionCommandAttributes {
                namespace: number.to_string(),
                ..Default::default()
            };
            let attributes =
                command::command::Attributes::StartChildWorkflowExecutionCommandAttributes;
            let commands = (0..count).map(|number| command::Command {
                attributes: Some(attributes(child(number))),
                ..Default::default()
            });
            let request = wire::RespondWorkflowTaskCompletedRequest {
                commands: commands.collect(),
                ..Default::default()
            };
            Reach::read("RespondWorkflowTaskCompleted", &request.encode_to_vec()).others
        };
        assert_eq!(
            others(OTHER_NAMESPACES_MAX).unwrap().len(),
            OTHER_NAMESPACES_MAX
        );
        assert_eq!(others(OTHER_NAMESPACES_MAX + 1), None);
        assert_eq!(
            FIELDS["RespondWorkflowTaskCompleted"]
                .other_namespaces
                .len(),
            3
        );
        assert_eq!(FIELDS["ExecuteMultiOperation"].other_namespaces.len(), 2);
    }

    #[test]
    fn what_cannot_be_read_has_an_empty_route() {
        for request in [&b"\xff"[..], b"\x0a\x7fx", b"\x0a\x01\xff", b"\x08\x01"] {
            let route = Route::read("StartWorkflowExecution", request);
            assert_eq!(route, Route::default(), "{request:?}");
        }
        assert_eq!(Route::read("NoSuchMethod", b"\x0a\x01n"), Route::default());
    }
}
