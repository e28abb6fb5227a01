"""For every RPC of both services, found by reflection over the descriptors:
the answer to an empty request, to a namespace that does not exist, to a
request that names a namespace and nothing else, and to an over-long namespace.
"""

from probelib import (
    OPERATOR_SERVICE,
    WORKFLOW_SERVICE,
    Ctx,
    Group,
    Json,
    Observation,
    Proto,
    RpcFail,
    build,
    request_class,
)

# What is left out: calls whose empty form succeeds with an answer that depends
# on the server's set-up (the group `system` looks at those).
NO_BODY = {
    "GetClusterInfo",
    "GetSystemInfo",
    "GetSearchAttributes",
    "ListClusters",
    "ListNamespaces",
    "ListNexusEndpoints",
    "DescribeNamespace",
}
# Succeeds by finding nothing; only the emptiness counts.
METHODS = [m for sd in (WORKFLOW_SERVICE, OPERATOR_SERVICE) for m in sd.methods]

empty = Group("rpc_empty_request", parallel=4, namespace=False)
unknown = Group("rpc_unknown_namespace", parallel=4, namespace=False)
bare = Group("rpc_namespace_only", parallel=4)
long_ns = Group("rpc_long_namespace", parallel=4, namespace=False)

TQ_POLLS = {"PollWorkflowTaskQueue", "PollActivityTaskQueue", "PollNexusTaskQueue"}


def send(c: Ctx, method: str, req: Proto) -> Json:
    try:
        r = c.send(method, req, timeout=5.0)
    except RpcFail as e:
        return c.n.error(e)
    if method in NO_BODY:
        return {"ok": {}}
    return {"ok": c.n.msg(r, drop=("task_queue", "storage_schema", "system_attributes", "custom_attributes"))}


for _m in METHODS:

    def _empty(c: Ctx, method: str = _m.name) -> Observation:
        return send(c, method, request_class(method)())

    def _unknown(c: Ctx, method: str = _m.name) -> Observation:
        return send(c, method, build(request_class(method), {"namespace": "probe-no-such-namespace"}))

    def _bare(c: Ctx, method: str = _m.name) -> Observation:
        return send(c, method, build(request_class(method), {"namespace": c.ns}))

    def _long(c: Ctx, method: str = _m.name) -> Observation:
        return send(c, method, build(request_class(method), {"namespace": "n" * 1001}))

    if _m.name != "AddOrUpdateRemoteCluster":  # there the real server panics
        empty.add(_m.name, _empty)
    if "namespace" in _m.input_type.fields_by_name:
        if _m.name != "RegisterNamespace":
            unknown.add(_m.name, _unknown)
            if _m.name not in ("DeleteNamespace", "DeprecateNamespace"):
                bare.add(_m.name, _bare)
        long_ns.add(_m.name, _long)


unknown.message_matters("StartWorkflowExecution", "DescribeNamespace", "PollWorkflowTaskQueue")
