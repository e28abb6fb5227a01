"""Server information, health, reflection, unknown methods, request metadata."""

import re
from typing import Any

from google.protobuf import descriptor_pb2
from probelib import Ctx, Group, Metadata, Observation, RpcFail, payload
from temporalio.bridge.proto.health.v1 import health_pb2

group = Group("system", parallel=4)

HEALTH = "/grpc.health.v1.Health/Check"


def health(c: Ctx, service: str) -> Any:
    req = health_pb2.HealthCheckRequest(service=service)
    try:
        r = health_pb2.HealthCheckResponse()
        r.ParseFromString(c.api.raw(HEALTH, req.SerializeToString(), 5))
        return {"ok": health_pb2.HealthCheckResponse.ServingStatus.Name(r.status)}
    except RpcFail as e:
        return c.norm(e)


for label, service in [
    ("empty", ""),
    ("workflow_service", "temporal.api.workflowservice.v1.WorkflowService"),
    ("operator_service", "temporal.api.operatorservice.v1.OperatorService"),
    ("admin_service", "temporal.server.api.adminservice.v1.AdminService"),
    ("health_itself", "grpc.health.v1.Health"),
    ("unknown", "no.such.Service"),
    ("lower_case", "temporal.api.workflowservice.v1.workflowservice"),
]:
    group.add("health_" + label, lambda c, s=service: health(c, s))


def raw_obs(
    c: Ctx, path: str, data: bytes = b"", timeout: float = 5, metadata: Metadata = (), show: bool = False
) -> Any:
    try:
        r = c.api.raw(path, data, timeout, metadata)
        return {"ok": r.hex() if show else {}}
    except RpcFail as e:
        return c.norm(e)


WS = "/temporal.api.workflowservice.v1.WorkflowService/"
OS = "/temporal.api.operatorservice.v1.OperatorService/"

group.add("unknown_method", lambda c: raw_obs(c, WS + "NoSuchMethod"), message_matters=True)
group.add("unknown_method_operator", lambda c: raw_obs(c, OS + "NoSuchMethod"), message_matters=True)
group.add("unknown_service", lambda c: raw_obs(c, "/no.such.Service/Method"), message_matters=True)
group.add("method_name_is_case_sensitive", lambda c: raw_obs(c, WS + "getSystemInfo"))
group.add(
    "cloud_service_unknown", lambda c: raw_obs(c, "/temporal.api.cloud.cloudservice.v1.CloudService/GetNamespaces")
)
group.add(
    "garbage_request_bytes",
    lambda c: {"code": raw_obs(c, WS + "StartWorkflowExecution", b"\xff\xff\xff\xff\xff")["code"]},
)
group.add("truncated_request", lambda c: {"code": raw_obs(c, WS + "StartWorkflowExecution", b"\x0a\x7fabc")["code"]})
group.add(
    "invalid_utf8_namespace", lambda c: {"code": raw_obs(c, WS + "DescribeNamespace", b"\x0a\x02\xff\xfe")["code"]}
)
group.add("unknown_field_ignored", lambda c: raw_obs(c, WS + "GetSystemInfo", b"\xfa\x3f\x03abc"))


@group.probe
def get_system_info(c: Ctx) -> Observation:
    r = c.call("GetSystemInfo")
    major, minor = r.server_version.split(".")[:2]
    return {"capabilities": c.norm(r.capabilities), "version_is_semver_from_1_30": major == "1" and int(minor) >= 30}


@group.probe
def get_cluster_info(c: Ctx) -> Observation:
    r = c.call("GetClusterInfo")
    return {
        "supported_clients": dict(r.supported_clients),
        "has_version": r.server_version == c.call("GetSystemInfo").server_version,
        "has_cluster_id": bool(r.cluster_id),
        "cluster_name": r.cluster_name,
        "has_shards": r.history_shard_count > 0,
        "has_stores": bool(r.persistence_store) and bool(r.visibility_store),
        "initial_failover_version": r.initial_failover_version,
        "failover_version_increment": r.failover_version_increment,
    }


@group.probe
def list_clusters(c: Ctx) -> Observation:
    r = c.call("ListClusters")
    return {
        "clusters": [
            {
                "name": x.cluster_name,
                "has_id": bool(x.cluster_id),
                "connection_enabled": x.is_connection_enabled,
                "initial_failover_version": x.initial_failover_version,
            }
            for x in r.clusters
        ],
        "more": bool(r.next_page_token),
    }


@group.probe
def remove_unknown_remote_cluster(c: Ctx) -> Observation:
    return c.err("RemoveRemoteCluster", cluster_name="no-such-cluster")


@group.probe
def add_unreachable_remote_cluster(c: Ctx) -> Observation:
    o = c.err("AddOrUpdateRemoteCluster", frontend_address="127.0.0.1:1", timeout=8)
    return {"code": o.get("code"), "detail_types": [d["@type"] for d in o.get("details", [])]}


# ---- request metadata


def versions(name: str, *pairs: Any) -> None:
    def fn(c: Ctx) -> Observation:
        c.n.name(c.call("GetSystemInfo").server_version, "server-version")
        return c.err("GetSystemInfo", metadata=pairs)

    group.add("client_" + name, fn)


versions("go_current", ("client-name", "temporal-go"), ("client-version", "1.30.0"))
versions("go_too_new", ("client-name", "temporal-go"), ("client-version", "2.0.0"))
versions("go_prerelease_of_2", ("client-name", "temporal-go"), ("client-version", "2.0.0-rc.1"))
versions("go_old", ("client-name", "temporal-go"), ("client-version", "0.20.0"))
versions("go_version_unparsable", ("client-name", "temporal-go"), ("client-version", "abc"))
versions("go_version_missing", ("client-name", "temporal-go"))
versions("go_version_empty", ("client-name", "temporal-go"), ("client-version", ""))
versions("java_too_new", ("client-name", "temporal-java"), ("client-version", "2.1.0"))
versions("php_too_new", ("client-name", "temporal-php"), ("client-version", "2.1.0"))
versions("typescript_too_new", ("client-name", "temporal-typescript"), ("client-version", "2.1.0"))
versions("cli_too_new", ("client-name", "temporal-cli"), ("client-version", "2.0.0"))
versions("cli_current", ("client-name", "temporal-cli"), ("client-version", "1.5.0"))
versions("ui_2_accepted", ("client-name", "temporal-ui"), ("client-version", "2.53.0"))
versions("ui_too_new", ("client-name", "temporal-ui"), ("client-version", "3.0.0"))
versions("server_name_too_new", ("client-name", "temporal-server"), ("client-version", "2.0.0"))
versions("python_any_version", ("client-name", "temporal-python"), ("client-version", "99.0.0"))
versions("python_unparsable", ("client-name", "temporal-python"), ("client-version", "abc"))
versions("unknown_name_any_version", ("client-name", "my-own"), ("client-version", "99.0.0"))
versions("unknown_name_unparsable", ("client-name", "my-own"), ("client-version", "abc"))
versions("version_without_name", ("client-version", "abc"))
versions(
    "supported_server_versions_match",
    ("client-name", "temporal-go"),
    ("client-version", "1.30.0"),
    ("supported-server-versions", ">=1.0.0 <2.0.0"),
)
versions(
    "supported_server_versions_too_old",
    ("client-name", "temporal-go"),
    ("client-version", "1.30.0"),
    ("supported-server-versions", "<1.0.0"),
)
versions(
    "supported_server_versions_unparsable",
    ("client-name", "temporal-go"),
    ("client-version", "1.30.0"),
    ("supported-server-versions", "garbage"),
)
versions("supported_server_versions_no_client", ("supported-server-versions", "<1.0.0"))
versions(
    "supported_features_unknown",
    ("client-name", "temporal-go"),
    ("client-version", "1.30.0"),
    ("supported-features", "no-such-feature"),
)
versions("authorization_ignored", ("authorization", "Bearer abc"))
versions("caller_type_unknown", ("caller-type", "no-such-type"))
versions("experiment_header", ("temporal-experiment", "x"))


def meta_on(method: str, name: str, *pairs: Any, **fields: Any) -> None:
    group.add("metadata_" + name, lambda c: c.err(method, metadata=pairs, **fields))


meta_on(
    "ListWorkflowExecutions",
    "version_check_on_other_method",
    ("client-name", "temporal-go"),
    ("client-version", "2.0.0"),
)
meta_on(
    "ListNexusEndpoints",
    "version_check_on_operator_service",
    ("client-name", "temporal-go"),
    ("client-version", "2.0.0"),
)
meta_on("ListWorkflowExecutions", "namespace_header_differs", ("temporal-namespace", "other"))
meta_on(
    "DescribeNamespace",
    "version_check_beats_namespace_not_found",
    ("client-name", "temporal-go"),
    ("client-version", "2.0.0"),
    namespace="no-such-namespace",
)
meta_on(
    "StartWorkflowExecution",
    "version_check_beats_validation",
    ("client-name", "temporal-go"),
    ("client-version", "2.0.0"),
)


@group.probe
def health_has_no_version_check(c: Ctx) -> Observation:
    req = health_pb2.HealthCheckRequest(service="temporal.api.workflowservice.v1.WorkflowService")
    return raw_obs(
        c,
        HEALTH,
        req.SerializeToString(),
        metadata=(("client-name", "temporal-go"), ("client-version", "2.0.0")),
        show=True,
    )


# ---- deadlines


def deadline(name: str, method: str, timeout: float | None, **fields: Any) -> None:
    def fn(c: Ctx) -> Observation:
        return c.err(method, timeout=timeout, **fields)

    group.add("deadline_" + name, fn)


Q = {"name": "probe-deadline-queue"}
deadline("poll_workflow_too_short", "PollWorkflowTaskQueue", 0.9, task_queue=Q)
deadline("poll_activity_too_short", "PollActivityTaskQueue", 0.9, task_queue=Q)
deadline("poll_nexus_too_short", "PollNexusTaskQueue", 0.9, task_queue=Q)
deadline("poll_workflow_below_2s", "PollWorkflowTaskQueue", 1.6, task_queue=Q)
deadline("poll_workflow_missing", "PollWorkflowTaskQueue", None, task_queue=Q)
deadline("poll_activity_missing", "PollActivityTaskQueue", None, task_queue=Q)
deadline("poll_nexus_missing", "PollNexusTaskQueue", None, task_queue=Q)
deadline("list_missing_is_fine", "ListWorkflowExecutions", None)
deadline("history_missing", "GetWorkflowExecutionHistory", None, execution={"workflow_id": "none"})
deadline(
    "history_wait_missing", "GetWorkflowExecutionHistory", None, execution={"workflow_id": "none"}, wait_new_event=True
)
deadline(
    "update_missing",
    "UpdateWorkflowExecution",
    None,
    workflow_execution={"workflow_id": "none"},
    request={"meta": {"update_id": "u"}, "input": {"name": "u"}},
)
deadline("query_missing", "QueryWorkflow", None, execution={"workflow_id": "none"}, query={"query_type": "q"})


@group.probe
def poll_workflow_empty_answer(c: Ctx) -> Observation:
    """No task: an empty answer just before the caller's deadline, not an error."""
    return c.obs("PollWorkflowTaskQueue", task_queue={"name": c.id("tq")}, timeout=3.5)


@group.probe
def poll_activity_empty_answer(c: Ctx) -> Observation:
    return c.obs("PollActivityTaskQueue", task_queue={"name": c.id("tq")}, timeout=3.5)


@group.probe
def poll_nexus_empty_answer(c: Ctx) -> Observation:
    return c.obs("PollNexusTaskQueue", task_queue={"name": c.id("tq")}, timeout=3.5)


# ---- reflection

REFLECTION = "/grpc.reflection.%s.ServerReflection/ServerReflectionInfo"


def fields(data: bytes) -> Any:
    """(number, value) of a message whose fields are all varints or bytes."""
    i, out = 0, []
    while i < len(data):
        tag, i = varint(data, i)
        if tag & 7 == 0:
            v, i = varint(data, i)
        elif tag & 7 == 2:
            n, i = varint(data, i)
            v, i = data[i : i + n], i + n
        else:
            raise ValueError("wire type %s" % (tag & 7))
        out.append((tag >> 3, v))
    return out


def varint(data: bytes, i: int) -> tuple[Any, Any]:
    v = shift = 0
    while True:
        b = data[i]
        v |= (b & 0x7F) << shift
        i, shift = i + 1, shift + 7
        if b < 0x80:
            return v, i


def reflect(c: Ctx, version: str, number: int, value: Any) -> Any:
    call: Any = c.api.channel.stream_stream(REFLECTION % version)
    req = bytes([number << 3 | 2, len(value)]) + value
    for r in call(iter([req]), timeout=8):
        return fields(r)
    return []


@group.probe
def reflection_lists_services(c: Ctx) -> Observation:
    out = {}
    for version in ("v1", "v1alpha"):
        for n, v in reflect(c, version, 7, b""):
            if n == 6:
                names = sorted(dict(fields(x)).get(1, b"").decode() for k, x in fields(v) if k == 1)
                out[version] = [x for x in names if x.startswith(("temporal.api.", "grpc.health"))]
    return out


@group.probe
def reflection_describes_workflow_service(c: Ctx) -> Observation:
    for n, v in reflect(c, "v1", 4, b"temporal.api.workflowservice.v1.WorkflowService"):
        if n == 4:
            for _k, x in fields(v):
                fd = descriptor_pb2.FileDescriptorProto.FromString(x)
                for s in fd.service:
                    if s.name == "WorkflowService":
                        return {"file": fd.name, "has_start": any(m.name == "StartWorkflowExecution" for m in s.method)}
    return None


@group.probe
def reflection_unknown_symbol(c: Ctx) -> Observation:
    for n, v in reflect(c, "v1", 4, b"no.such.Symbol"):
        if n == 7:
            return {"error_code": dict(fields(v)).get(1)}
    return None


# ---- message size


@group.probe
def request_over_4_mib(c: Ctx) -> Observation:
    """The front end takes messages of at most 4 MiB."""
    o = c.err(
        "StartWorkflowExecution",
        **c.start_fields(c.id("wf"), c.id("tq"), input={"payloads": [payload(b"x" * (4 << 20), "binary/plain")]}),
    )
    return {"code": o.get("code")}


@group.probe
def get_search_attributes(c: Ctx) -> Observation:
    r = c.call("GetSearchAttributes")
    columns = re.compile(r"^(Bool|Datetime|Double|Int|Keyword|KeywordList|Text)\d\d$")
    return {"keys": sorted((k, int(v)) for k, v in r.keys.items() if not columns.match(k))}
