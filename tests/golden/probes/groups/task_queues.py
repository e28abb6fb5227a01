"""Task queues: description, configuration, partitions; worker heartbeats and
listing; the old versioning calls."""

import uuid
from collections.abc import Callable
from typing import Any

from probelib import Ctx, Group, Json, Observation, Proto, RpcFail

queues = Group("task_queue", parallel=6)
workers = Group("workers", parallel=6)
X1001 = "x" * 1001
WF, ACT, NEX = "TASK_QUEUE_TYPE_WORKFLOW", "TASK_QUEUE_TYPE_ACTIVITY", "TASK_QUEUE_TYPE_NEXUS"


def describe(c: Ctx, tq: str, kind: str = WF, **kw: Any) -> Json:
    f: Json = dict(task_queue={"name": tq}, task_queue_type=kind)
    f.update(kw)
    return c.obs("DescribeTaskQueue", **f)


for _n, _kw in [
    ("missing", dict(task_queue=None)),
    ("name_missing", dict(task_queue={})),
    ("name_1001", dict(task_queue={"name": X1001})),
    ("reserved_prefix", dict(task_queue={"name": "/_sys/abc"})),
    ("type_unspecified", dict(task_queue_type=0)),
    ("type_unknown", dict(task_queue_type=99)),
    ("sticky_without_normal_name", dict(task_queue={"name": "s", "kind": "TASK_QUEUE_KIND_STICKY"})),
    ("enhanced_without_types", dict(api_mode="DESCRIBE_TASK_QUEUE_MODE_ENHANCED")),
    ("mode_unknown", dict(api_mode=9)),
]:
    queues.add(
        "describe_" + _n, lambda c, kw=_kw: (lambda o: o if "code" in o else {"ok": {}})(describe(c, c.id("tq"), **kw))
    )


@queues.probe
def describe_never_used(c: Ctx) -> Observation:
    tq = c.id("tq")
    return {k: describe(c, tq, k) for k in (WF, ACT, NEX)}


@queues.probe
def describe_with_poller(c: Ctx) -> Observation:
    """Pollers of the last minutes are listed with identity and time."""
    tq = c.id("tq")
    c.no_wft(tq, identity="poller-1")
    r = c.call("DescribeTaskQueue", task_queue={"name": tq}, task_queue_type=WF)
    return {
        "pollers": [c.n.msg(p, drop=("rate_per_second",)) for p in r.pollers],
        "activity": describe(c, tq, ACT, include_task_queue_status=False),
    }


@queues.probe
def describe_with_activity_poller(c: Ctx) -> Observation:
    tq = c.id("tq")
    c.no_act(tq, identity="poller-2")
    r = c.call("DescribeTaskQueue", task_queue={"name": tq}, task_queue_type=ACT)
    return {"pollers": [c.n.msg(p, drop=("rate_per_second",)) for p in r.pollers]}


@queues.probe
def describe_pollers_are_per_identity(c: Ctx) -> Observation:
    tq = c.id("tq")
    for i in ("b", "a", "b"):
        c.no_wft(tq, timeout=2.2, identity=i)
    r = c.call("DescribeTaskQueue", task_queue={"name": tq}, task_queue_type=WF)
    return sorted(p.identity for p in r.pollers)


@queues.probe
def describe_poller_of_sticky_queue(c: Ctx) -> Observation:
    tq, s = c.id("tq"), c.id("sticky")
    c.no_wft(s, identity="sticky-poller", task_queue={"name": s, "kind": "TASK_QUEUE_KIND_STICKY", "normal_name": tq})
    r = c.call(
        "DescribeTaskQueue",
        task_queue={"name": s, "kind": "TASK_QUEUE_KIND_STICKY", "normal_name": tq},
        task_queue_type=WF,
    )
    return [p.identity for p in r.pollers]


@queues.probe
def describe_backlog(c: Ctx) -> Observation:
    tq = c.id("tq")
    for _i in range(3):
        c.start(c.id("wf"), tq)

    def stats() -> Any:
        r = c.call("DescribeTaskQueue", task_queue={"name": tq}, task_queue_type=WF, report_stats=True)
        return r.stats.approximate_backlog_count == 3 and r

    r = c.until(stats, every=0.3)
    return {
        "backlog": r.stats.approximate_backlog_count,
        "age_over_0": r.stats.approximate_backlog_age.ToTimedelta().total_seconds() > 0,
        "has_priority_stats": sorted(r.stats_by_priority_key),
    }


@queues.probe
def describe_enhanced(c: Ctx) -> Observation:
    tq = c.id("tq")
    c.start(c.id("wf"), tq)
    c.no_wft(tq, identity="p")
    r = c.call(
        "DescribeTaskQueue",
        task_queue={"name": tq},
        api_mode="DESCRIBE_TASK_QUEUE_MODE_ENHANCED",
        task_queue_types=[WF, ACT],
        report_pollers=True,
        report_stats=True,
    )
    out = {}
    for k, v in r.versions_info.items():
        out[k] = {
            str(t): {"pollers": [p.identity for p in i.pollers], "has_stats": i.HasField("stats")}
            for t, i in sorted(v.types_info.items())
        }
    return out


@queues.probe
def describe_report_config(c: Ctx) -> Observation:
    return describe(c, c.id("tq"), ACT, report_config=True)


# ---- configuration


def config(name: str, *steps: Json, kind: str = ACT) -> None:
    def fn(c: Ctx) -> Observation:
        tq = c.id("tq")
        out = []
        for s in steps:
            f: Json = dict(task_queue=tq, task_queue_type=kind, identity="me")
            f.update(s)
            out.append(c.obs("UpdateTaskQueueConfig", **f))
        d = c.obs(
            "DescribeTaskQueue",
            task_queue={"name": tq},
            task_queue_type=kind,
            report_config=True,
            pick=lambda r: r.config if r.HasField("config") else None,
        )
        return {"updates": out, "described": d}

    queues.add("config_" + name, fn)


def rate_limit(v: float, why: str = "why") -> Json:
    return {"rate_limit": {"requests_per_second": v}, "reason": why}


config("rate", dict(update_queue_rate_limit=rate_limit(12.5)))
config(
    "rate_unset", dict(update_queue_rate_limit=rate_limit(12.5)), dict(update_queue_rate_limit={"reason": "no more"})
)
config("rate_zero", dict(update_queue_rate_limit=rate_limit(0)))
config("rate_negative", dict(update_queue_rate_limit=rate_limit(-1)))
config("rate_of_workflow_queue", dict(update_queue_rate_limit=rate_limit(5)), kind=WF)
config("rate_without_reason", dict(update_queue_rate_limit={"rate_limit": {"requests_per_second": 5}}))
config("reason_1001", dict(update_queue_rate_limit=rate_limit(5, X1001)))
config("fairness_default", dict(update_fairness_key_rate_limit_default=rate_limit(3)))
config("fairness_default_of_workflow_queue", dict(update_fairness_key_rate_limit_default=rate_limit(3)), kind=WF)
config("fairness_default_negative", dict(update_fairness_key_rate_limit_default=rate_limit(-3)))
config("weights", dict(set_fairness_weight_overrides={"a": 2.5, "b": 0.5}))
config(
    "weights_unset",
    dict(set_fairness_weight_overrides={"a": 2.5, "b": 0.5}),
    dict(unset_fairness_weight_overrides=["a"]),
)
config(
    "weights_set_and_unset_same", dict(set_fairness_weight_overrides={"a": 2.5}, unset_fairness_weight_overrides=["a"])
)
config("weight_negative", dict(set_fairness_weight_overrides={"a": -1.0}))
config("weight_zero", dict(set_fairness_weight_overrides={"a": 0.0}))
config("weight_key_65", dict(set_fairness_weight_overrides={"k" * 65: 1.5}))
config("nothing", {})
config("type_unspecified", dict(task_queue_type=0, update_queue_rate_limit=rate_limit(5)))
config("type_unknown", dict(task_queue_type=99, update_queue_rate_limit=rate_limit(5)))
config("queue_1001", dict(task_queue=X1001, update_queue_rate_limit=rate_limit(5)))
config("identity_missing", dict(identity=None, update_queue_rate_limit=rate_limit(5)))


@queues.probe
def partitions(c: Ctx) -> Observation:
    tq = c.id("tq")
    r = c.call("ListTaskQueuePartitions", task_queue={"name": tq})
    a, w = list(r.activity_task_queue_partitions), list(r.workflow_task_queue_partitions)
    return {
        "some": bool(a) and bool(w),
        "first_is_queue": a[0].key == tq and w[0].key == tq,
        "others_have_form": all(x.key.startswith(f"/_sys/{tq}/") for x in a[1:] + w[1:]),
        "have_owner": all(x.owner_host_name for x in a + w),
    }


@queues.probe
def partitions_sticky(c: Ctx) -> Observation:
    return c.err(
        "ListTaskQueuePartitions", task_queue={"name": "s", "kind": "TASK_QUEUE_KIND_STICKY", "normal_name": "n"}
    )


# ---- the old versioning calls (switched off)

for _m, _kw in [
    ("GetWorkerBuildIdCompatibility", dict(task_queue="q")),
    ("GetWorkerVersioningRules", dict(task_queue="q")),
    ("UpdateWorkerBuildIdCompatibility", dict(task_queue="q", add_new_build_id_in_new_default_set="b")),
    ("UpdateWorkerVersioningRules", dict(task_queue="q", insert_assignment_rule={"rule": {"target_build_id": "b"}})),
    ("GetWorkerTaskReachability", dict(build_ids=["b"], task_queues=["q"])),
]:
    queues.add("old_versioning_" + _m, lambda c, m=_m, kw=_kw: c.err(m, **kw))


@queues.probe
def start_with_old_build_id_pollers(c: Ctx) -> Observation:
    """A poller with a build id of the oldest kind is refused or served."""
    return c.err(
        "PollWorkflowTaskQueue",
        task_queue={"name": c.id("tq")},
        timeout=4,
        worker_version_capabilities={"build_id": "b", "use_versioning": True},
    )


# ---- workers


def beat(key: str, **kw: Any) -> Any:
    h = {
        "worker_instance_key": key,
        "worker_identity": "worker-" + key[:4],
        "task_queue": "wq",
        "sdk_name": "probe-sdk",
        "sdk_version": "1.0",
        "status": "WORKER_STATUS_RUNNING",
        "start_time": "2024-01-01T00:00:00Z",
        "host_info": {"host_name": "host", "process_id": "7"},
    }
    h.update(kw)
    return h


def send(c: Ctx, *beats: Json) -> Json:
    return c.obs("RecordWorkerHeartbeat", identity="me", worker_heartbeat=list(beats))


def key(c: Ctx) -> Any:
    k = str(uuid.uuid4())
    c.n.name(k, "worker-key{}".format(len([v for v in c.n.names.values() if v.startswith("<worker-key")])))
    return k


def listed(c: Ctx, k: str, q: str) -> Any:
    r = c.call("ListWorkers", query=q)
    return any(w.worker_instance_key == k for w in r.workers) or any(
        w.worker_heartbeat.worker_instance_key == k for w in r.workers_info
    )


@workers.probe
def heartbeat_and_describe(c: Ctx) -> Observation:
    k = key(c)
    o = send(c, beat(k))
    d = c.until(lambda: try_describe(c, k), every=0.2)
    return {"heartbeat": o, "described": c.n.msg(d, drop=("worker_identity",))}


def try_describe(c: Ctx, k: str) -> Proto | None:
    try:
        return c.call("DescribeWorker", worker_instance_key=k)
    except RpcFail:
        return None


@workers.probe
def describe_unknown(c: Ctx) -> Observation:
    return c.err("DescribeWorker", worker_instance_key="nope")


@workers.probe
def heartbeat_without_key(c: Ctx) -> Observation:
    return send(c, beat(""))


@workers.probe
def heartbeat_empty(c: Ctx) -> Observation:
    return send(c)


@workers.probe
def heartbeat_two_at_once(c: Ctx) -> Observation:
    a, b = key(c), key(c)
    o = send(c, beat(a), beat(b, task_queue="wq2"))
    c.until(lambda: try_describe(c, a) and try_describe(c, b), every=0.2)
    return o


@workers.probe
def heartbeat_replaces(c: Ctx) -> Observation:
    k = key(c)
    send(c, beat(k, task_queue="one"))
    c.until(lambda: try_describe(c, k), every=0.2)
    send(c, beat(k, task_queue="two", status="WORKER_STATUS_SHUTTING_DOWN"))

    def changed() -> Any:
        d = try_describe(c, k)
        return d and d.worker_info.worker_heartbeat.task_queue == "two" and d

    return c.n.msg(c.until(changed, every=0.2), drop=("worker_identity",))


@workers.probe
def heartbeat_shut_down(c: Ctx) -> Observation:
    """A worker that says it is shut down leaves the list."""
    k = key(c)
    send(c, beat(k))
    c.until(lambda: try_describe(c, k), every=0.2)
    send(c, beat(k, status="WORKER_STATUS_SHUTDOWN"))
    c.settle(0.8)
    return c.obs("DescribeWorker", worker_instance_key=k, pick=lambda r: r.worker_info.worker_heartbeat.status)


@workers.probe
def shutdown_worker_with_heartbeat(c: Ctx) -> Observation:
    k = key(c)
    send(c, beat(k))
    c.until(lambda: try_describe(c, k), every=0.2)
    o = c.obs(
        "ShutdownWorker",
        identity="me",
        sticky_task_queue="s",
        worker_instance_key=k,
        task_queue="wq",
        worker_heartbeat=beat(k, status="WORKER_STATUS_SHUTDOWN"),
    )
    c.settle(0.8)
    return {
        "shutdown": o,
        "described": c.obs(
            "DescribeWorker", worker_instance_key=k, pick=lambda r: r.worker_info.worker_heartbeat.status
        ),
    }


def worker_query(name: str, make: Callable[..., Any]) -> None:
    def fn(c: Ctx) -> Observation:
        k = key(c)
        send(
            c,
            beat(
                k, task_queue="queue-" + k[:8], deployment_version={"deployment_name": "dep-" + k[:8], "build_id": "b1"}
            ),
        )
        c.until(lambda: try_describe(c, k), every=0.2)
        q = make(k)
        o = c.obs(
            "ListWorkers",
            query=q,
            pick=lambda r: {
                "found": any(w.worker_heartbeat.worker_instance_key == k for w in r.workers_info)
                or any(w.worker_instance_key == k for w in r.workers)
            },
        )
        n = c.obs("CountWorkers", query=q, pick=lambda r: r.count >= 1)
        return {"list": o, "count_over_0": n}

    workers.add("query_" + name, fn)


worker_query("empty", lambda k: "")
worker_query("instance_key", lambda k: f"WorkerInstanceKey = '{k}'")
worker_query("instance_key_other", lambda k: "WorkerInstanceKey = 'nope'")
worker_query("identity", lambda k: f"WorkerIdentity = 'worker-{k[:4]}'")
worker_query("task_queue", lambda k: f"TaskQueue = 'queue-{k[:8]}'")
worker_query("task_queue_starts_with", lambda k: f"TaskQueue STARTS_WITH 'queue-{k[:4]}'")
worker_query("not", lambda k: "TaskQueue != 'nope'")
worker_query("and", lambda k: f"TaskQueue = 'queue-{k[:8]}' AND SdkName = 'probe-sdk'")
worker_query("or", lambda k: "TaskQueue = 'nope' OR SdkName = 'probe-sdk'")
worker_query("sdk_version", lambda k: "SdkVersion = '1.0'")
worker_query("host_name", lambda k: "HostName = 'host'")
worker_query("start_time", lambda k: "StartTime > '2023-01-01T00:00:00Z'")
worker_query("start_time_none", lambda k: "StartTime > '2030-01-01T00:00:00Z'")
worker_query("status", lambda k: "Status = 'Running'")
worker_query("status_enum", lambda k: "Status = 'WORKER_STATUS_RUNNING'")
worker_query("status_other", lambda k: f"Status = 'ShuttingDown' AND WorkerInstanceKey = '{k}'")
worker_query("deployment", lambda k: f"DeploymentName = 'dep-{k[:8]}'")
worker_query("build_id", lambda k: "BuildId = 'b1'")
worker_query("in", lambda k: f"TaskQueue IN ('queue-{k[:8]}', 'x')")
worker_query("between", lambda k: "StartTime BETWEEN '2023-01-01T00:00:00Z' AND '2025-01-01T00:00:00Z'")
worker_query("is_null", lambda k: "TaskQueue IS NULL")
worker_query("unknown_field", lambda k: "Nope = 'x'")
worker_query("malformed", lambda k: "this is not")
worker_query("order_by", lambda k: "ORDER BY TaskQueue")


@workers.probe
def list_page_size(c: Ctx) -> Observation:
    ks = [key(c) for _ in range(3)]
    send(c, *[beat(k, task_queue="paged") for k in ks])
    c.until(lambda: all(try_describe(c, k) for k in ks), every=0.2)
    found, token, n = [], b"", 0
    while True:
        r = c.call("ListWorkers", query="TaskQueue = 'paged'", page_size=2, next_page_token=token)
        found += [w.worker_heartbeat.worker_instance_key for w in r.workers_info]
        token = r.next_page_token
        n += 1
        if not token or n > 5:
            break
    return {"all_once": sorted(found) == sorted(ks)}


@workers.probe
def fetch_and_update_config(c: Ctx) -> Observation:
    return {
        "fetch": c.err("FetchWorkerConfig", identity="me", selector={"worker_instance_key": "k"}),
        "update": c.err(
            "UpdateWorkerConfig",
            identity="me",
            selector={"worker_instance_key": "k"},
            worker_config={},
            update_mask="workflowCacheSize",
        ),
    }


# ---- what is switched off or gone

RULE = {"id": "r", "activity_start": {"predicate": "ActivityType = 'x'"}}
for _m, _kw in [
    ("CreateWorkflowRule", dict(spec=RULE, request_id="r")),
    ("DescribeWorkflowRule", dict(rule_id="r")),
    ("DeleteWorkflowRule", dict(rule_id="r")),
    ("ListWorkflowRules", {}),
    ("TriggerWorkflowRule", dict(execution={"workflow_id": "w"}, id="r")),
    ("PauseWorkflowExecution", dict(workflow_id="w", reason="x", identity="me", request_id="r")),
    ("UnpauseWorkflowExecution", dict(workflow_id="w", reason="x", identity="me", request_id="r")),
    ("PollWorkflowExecutionTimeSkipping", dict(workflow_execution={"workflow_id": "w"})),
    ("DescribeDeployment", dict(deployment={"series_name": "s", "build_id": "b"})),
    ("ListDeployments", {}),
    ("GetDeploymentReachability", dict(deployment={"series_name": "s", "build_id": "b"})),
    ("GetCurrentDeployment", dict(series_name="s")),
    ("SetCurrentDeployment", dict(deployment={"series_name": "s", "build_id": "b"}, identity="me")),
    ("StartNexusOperationExecution", dict(operation_id="o", endpoint="e", service="s", operation="op", request_id="r")),
    ("ListArchivedWorkflowExecutions", dict(query="x = 1")),
]:
    queues.add("switched_off_" + _m, lambda c, m=_m, kw=_kw: c.err(m, **kw))


@queues.probe
def switched_off_pause_of_real_workflow(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    return {
        "pause": c.err("PauseWorkflowExecution", workflow_id=wid, reason="x", identity="me", request_id="r"),
        "unpause": c.err("UnpauseWorkflowExecution", workflow_id=wid, reason="x", identity="me", request_id="r"),
    }
