//! A good request for each served RPC.

use super::{field, number_field};
use bytes::Bytes;
use prost::Message;
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::{WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;

/// A request without errors, except that its task or workflow may not exist.
pub(super) struct Base {
    pub(super) request: Bytes,
    /// The number of the field with the task token or page token.
    pub(super) token: Option<u32>,
    /// The number of the field with the namespace, if a wrong namespace is the first error that is found.
    pub(super) namespace: Option<u32>,
}

fn of(parts: &[(u32, &[u8])]) -> Bytes {
    let mut request = Vec::new();
    for (number, content) in parts {
        request.extend_from_slice(&field(*number, content));
    }
    request.into()
}

/// Returns the requests by RPC.
#[expect(clippy::too_many_lines, reason = "one table")]
pub(super) fn bases() -> BTreeMap<&'static str, Base> {
    let default: (u32, &[u8]) = (1, b"default");
    let execution = WorkflowExecution {
        workflow_id: "w".into(),
        run_id: String::new(),
    };
    let execution = execution.encode_to_vec();
    let kind = WorkflowType { name: "wf".into() }.encode_to_vec();
    let queue = TaskQueue {
        name: "q".into(),
        ..TaskQueue::default()
    };
    let queue = queue.encode_to_vec();
    let query = field(1, b"state");
    let minute = number_field(1, 60);
    let in_namespace = |parts: &[(u32, &[u8])]| Base {
        request: of(&[&[default], parts].concat()),
        token: None,
        namespace: Some(1),
    };
    let paged = |token: u32, parts: &[(u32, &[u8])]| Base {
        token: Some(token),
        ..in_namespace(parts)
    };
    let tokened = || Base {
        request: of(&[(1, b"not a token")]),
        token: Some(1),
        namespace: None,
    };
    let free = |parts: &[(u32, &[u8])]| Base {
        request: of(parts),
        token: None,
        namespace: None,
    };
    let start: &[(u32, &[u8])] = &[(2, b"w"), (3, &kind), (4, &queue)];
    let by_id: &[(u32, &[u8])] = &[(2, b"w"), (4, b"a")];
    let activity: &[(u32, &[u8])] = &[(2, b"a")];
    let started: &[(u32, &[u8])] = &[(4, b"new"), (5, &kind), (6, &queue), (9, &minute)];
    let pending: &[(u32, &[u8])] = &[(2, &execution), (4, b"a")];
    let pending_one: &[(u32, &[u8])] = &[(2, b"w"), (3, b"a")];
    let options = field(4, &minute);
    let mask = field(1, b"start_to_close_timeout");
    let scheduled = of(&[(1, b"w"), (2, &kind), (3, &queue)]);
    let schedule = field(2, &field(1, &scheduled));
    let schedule_id: &[(u32, &[u8])] = &[(2, b"s")];
    let (from, to) = (number_field(1, 60), number_field(1, 120));
    let known = paged(4, &[(2, &execution)]);
    let reverse = paged(4, &[(2, &execution)]);
    let update = of(&[(1, &field(1, b"u")), (2, &field(2, b"update"))]);
    let update_ref = of(&[(1, &execution), (2, b"u")]);
    let deployment: &[(u32, &[u8])] = &[(2, b"d")];
    let version = of(&[(1, b"b"), (2, b"d")]);
    let operation: &[(u32, &[u8])] = &[(2, b"o")];
    let target = field(1, &of(&[(1, b"default"), (2, b"q")]));
    let spec = of(&[(1, b"shop"), (3, &target)]);
    let endpoint: (u32, &[u8]) = (1, b"3f1c6f0e-6a54-4c0b-9a55-0d1f4f6f2a10");
    let nexus_answer = || Base {
        token: Some(3),
        namespace: None,
        ..in_namespace(&[(3, b"not a token")])
    };
    BTreeMap::from([
        ("CreateWorkerDeployment", in_namespace(deployment)),
        ("DescribeWorkerDeployment", in_namespace(deployment)),
        ("DeleteWorkerDeployment", in_namespace(deployment)),
        ("ListWorkerDeployments", in_namespace(&[])),
        (
            "SetWorkerDeploymentCurrentVersion",
            in_namespace(&[(2, b"d"), (7, b"b")]),
        ),
        (
            "SetWorkerDeploymentRampingVersion",
            in_namespace(&[(2, b"d"), (8, b"b")]),
        ),
        (
            "SetWorkerDeploymentManager",
            in_namespace(&[(2, b"d"), (3, b"m"), (6, b"m")]),
        ),
        (
            "CreateWorkerDeploymentVersion",
            in_namespace(&[(2, &version)]),
        ),
        (
            "DescribeWorkerDeploymentVersion",
            in_namespace(&[(3, &version)]),
        ),
        (
            "DeleteWorkerDeploymentVersion",
            in_namespace(&[(5, &version)]),
        ),
        (
            "UpdateWorkerDeploymentVersionMetadata",
            in_namespace(&[(5, &version), (4, b"k")]),
        ),
        (
            "UpdateWorkerDeploymentVersionComputeConfig",
            in_namespace(&[(2, &version), (7, b"g")]),
        ),
        (
            "ValidateWorkerDeploymentVersionComputeConfig",
            in_namespace(&[(2, &version)]),
        ),
        ("CreateNexusEndpoint", free(&[(1, &spec)])),
        ("GetNexusEndpoint", free(&[endpoint])),
        ("UpdateNexusEndpoint", free(&[endpoint, (3, &spec)])),
        ("DeleteNexusEndpoint", free(&[endpoint])),
        ("ListNexusEndpoints", free(&[])),
        ("PollNexusTaskQueue", in_namespace(&[(3, &queue)])),
        ("RespondNexusTaskCompleted", nexus_answer()),
        ("RespondNexusTaskFailed", nexus_answer()),
        (
            "StartNexusOperationExecution",
            in_namespace(&[(4, b"o"), (5, b"shop"), (6, b"s"), (7, b"n")]),
        ),
        ("DescribeNexusOperationExecution", in_namespace(operation)),
        ("PollNexusOperationExecution", in_namespace(operation)),
        (
            "RequestCancelNexusOperationExecution",
            in_namespace(operation),
        ),
        ("TerminateNexusOperationExecution", in_namespace(operation)),
        ("DeleteNexusOperationExecution", in_namespace(operation)),
        ("ListNexusOperationExecutions", in_namespace(&[])),
        ("CountNexusOperationExecutions", in_namespace(&[])),
        ("AddOrUpdateRemoteCluster", free(&[(1, b"127.0.0.1:1")])),
        ("AddSearchAttributes", free(&[(2, b"default")])),
        ("CountActivityExecutions", in_namespace(&[])),
        ("CountSchedules", in_namespace(&[])),
        ("CountWorkflowExecutions", in_namespace(&[])),
        ("CountWorkers", in_namespace(&[])),
        (
            "CreateSchedule",
            in_namespace(&[(2, b"new"), (3, &schedule), (6, b"r")]),
        ),
        ("DeleteActivityExecution", in_namespace(activity)),
        ("DeleteNamespace", free(&[(1, b"gone")])),
        ("DeleteSchedule", in_namespace(schedule_id)),
        ("DeleteWorkflowExecution", in_namespace(&[(2, &execution)])),
        ("DeprecateNamespace", free(&[(1, b"gone")])),
        ("DescribeActivityExecution", in_namespace(activity)),
        ("DescribeBatchOperation", in_namespace(&[(2, b"job")])),
        ("DescribeNamespace", in_namespace(&[])),
        ("DescribeSchedule", in_namespace(schedule_id)),
        ("DescribeTaskQueue", in_namespace(&[(2, &queue)])),
        (
            "DescribeWorkflowExecution",
            in_namespace(&[(2, &execution)]),
        ),
        ("DescribeWorker", in_namespace(&[(2, b"key")])),
        ("ExecuteMultiOperation", in_namespace(&[])),
        ("GetClusterInfo", free(&[])),
        ("GetSearchAttributes", free(&[])),
        ("GetSystemInfo", free(&[])),
        ("GetWorkflowExecutionHistory", known),
        ("GetWorkflowExecutionHistoryReverse", reverse),
        ("ListActivityExecutions", paged(3, &[])),
        ("ListArchivedWorkflowExecutions", paged(3, &[])),
        ("ListBatchOperations", paged(3, &[])),
        ("ListClusters", free(&[])),
        ("ListClosedWorkflowExecutions", paged(3, &[(4, b"")])),
        ("ListNamespaces", free(&[])),
        ("ListOpenWorkflowExecutions", paged(3, &[(4, b"")])),
        (
            "ListScheduleMatchingTimes",
            in_namespace(&[(2, b"s"), (3, &from), (4, &to)]),
        ),
        ("ListSchedules", paged(3, &[])),
        ("ListSearchAttributes", free(&[(1, b"default")])),
        ("ListTaskQueuePartitions", in_namespace(&[(2, &queue)])),
        ("ListWorkers", paged(3, &[])),
        ("ListWorkflowExecutions", paged(3, &[])),
        ("PatchSchedule", in_namespace(&[(2, b"s"), (3, b"")])),
        ("PauseActivity", in_namespace(pending)),
        ("PauseActivityExecution", in_namespace(pending_one)),
        ("PauseWorkflowExecution", in_namespace(&[(2, b"w")])),
        ("PollActivityExecution", in_namespace(activity)),
        ("PollActivityTaskQueue", in_namespace(&[(2, &queue)])),
        ("PollWorkflowTaskQueue", in_namespace(&[(2, &queue)])),
        (
            "QueryWorkflow",
            in_namespace(&[(2, &execution), (3, &query)]),
        ),
        ("RecordActivityTaskHeartbeat", tokened()),
        ("RecordActivityTaskHeartbeatById", in_namespace(by_id)),
        (
            "RecordWorkerHeartbeat",
            in_namespace(&[(3, &field(1, b"key"))]),
        ),
        ("RegisterNamespace", free(&[(1, b"another")])),
        ("RemoveRemoteCluster", free(&[(1, b"other")])),
        (
            "RemoveSearchAttributes",
            free(&[(1, b"Nothing"), (2, b"default")]),
        ),
        ("RequestCancelActivityExecution", in_namespace(activity)),
        (
            "RequestCancelWorkflowExecution",
            in_namespace(&[(2, &execution)]),
        ),
        ("ResetActivity", in_namespace(pending)),
        ("ResetActivityExecution", in_namespace(pending_one)),
        ("ResetStickyTaskQueue", in_namespace(&[(2, &execution)])),
        (
            "ResetWorkflowExecution",
            in_namespace(&[(2, &execution), (5, b"r")]),
        ),
        ("RespondActivityTaskCanceled", tokened()),
        ("RespondActivityTaskCanceledById", in_namespace(by_id)),
        ("RespondActivityTaskCompleted", tokened()),
        ("RespondActivityTaskCompletedById", in_namespace(by_id)),
        ("RespondActivityTaskFailed", tokened()),
        ("RespondActivityTaskFailedById", in_namespace(by_id)),
        ("RespondQueryTaskCompleted", tokened()),
        ("RespondWorkflowTaskCompleted", tokened()),
        ("RespondWorkflowTaskFailed", tokened()),
        ("ScanWorkflowExecutions", paged(3, &[])),
        ("ShutdownWorker", in_namespace(&[(2, b"sticky")])),
        (
            "SignalWithStartWorkflowExecution",
            in_namespace(&[start, &[(12, b"signal")]].concat()),
        ),
        (
            "SignalWorkflowExecution",
            in_namespace(&[(2, &execution), (3, b"signal")]),
        ),
        ("StartActivityExecution", in_namespace(started)),
        (
            "StartBatchOperation",
            in_namespace(&[
                (2, b"WorkflowId = 'w'"),
                (3, b"job"),
                (4, b"why"),
                (10, b""),
            ]),
        ),
        ("StartWorkflowExecution", in_namespace(start)),
        (
            "StopBatchOperation",
            in_namespace(&[(2, b"job"), (3, b"why")]),
        ),
        ("TerminateActivityExecution", in_namespace(activity)),
        (
            "TerminateWorkflowExecution",
            in_namespace(&[(2, &execution)]),
        ),
        (
            "PollWorkflowExecutionUpdate",
            in_namespace(&[(2, &update_ref)]),
        ),
        (
            "UpdateWorkflowExecution",
            in_namespace(&[(2, &execution), (5, &update)]),
        ),
        ("UnpauseActivity", in_namespace(pending)),
        ("UnpauseActivityExecution", in_namespace(pending_one)),
        (
            "UpdateActivityExecutionOptions",
            in_namespace(&[pending_one, &[(6, &options), (7, &mask)]].concat()),
        ),
        (
            "UpdateActivityOptions",
            in_namespace(&[(2, &execution), (4, &options), (5, &mask), (6, b"a")]),
        ),
        ("UpdateSchedule", in_namespace(&[(2, b"s"), (3, &schedule)])),
        ("UnpauseWorkflowExecution", in_namespace(&[(2, b"w")])),
        ("UpdateTaskQueueConfig", in_namespace(&[(3, b"q")])),
        (
            "UpdateWorkflowExecutionOptions",
            in_namespace(&[(2, &execution), (3, b""), (4, b"")]),
        ),
        ("UpdateNamespace", in_namespace(&[(2, &field(1, b"x"))])),
    ])
}
