"""Lists, task queues, namespaces and the cluster."""

import uuid
from typing import Any

from probelib import Json, Proto, RpcFail, cmd_complete
from watch import Watch

from situations import ACT, ATTRIBUTES, MEMO, SITUATIONS, WF, situation


@situation
def lists(s: Watch) -> None:
    for kw in ({}, MEMO, ATTRIBUTES):
        s.new(**kw)
    wtype = s.id("type")
    for kw in ({}, dict(MEMO, **ATTRIBUTES)):
        wid, tq, run = s.started(cmd_complete("r"), wtype=wtype, **kw)
        s.new(wtype=wtype, **kw)
    q = f"WorkflowType = '{wtype}'"
    s.visible(q + " AND ExecutionStatus = 'Completed'", 2)
    s.visible(q, 4)
    s.call("ListWorkflowExecutions", query=q)
    s.call("ScanWorkflowExecutions", query=q)
    by_type: Json = dict(
        start_time_filter={"earliest_time": "2020-01-01T00:00:00Z", "latest_time": "2100-01-01T00:00:00Z"},
        type_filter={"name": wtype},
    )
    s.call("ListOpenWorkflowExecutions", **by_type)
    s.call("ListClosedWorkflowExecutions", **by_type)
    s.call("ListWorkflowExecutions", query=q, page_size=1)
    s.call("CountWorkflowExecutions", query=q)
    s.call("CountWorkflowExecutions", query=q + " GROUP BY ExecutionStatus")
    for m in ("ListWorkflowExecutions", "CountWorkflowExecutions", "ScanWorkflowExecutions"):
        s.call(m, query="WorkflowId = 'probe-nope'")
    s.call("CountWorkflowExecutions", query="WorkflowId = 'probe-nope' GROUP BY ExecutionStatus")


# ---- task queues and workers


@situation
def task_queue_never_used(s: Watch) -> None:
    tq = s.id("tq")
    for kind in (WF, ACT):
        s.call("DescribeTaskQueue", task_queue={"name": tq}, task_queue_type=kind)
        s.call(
            "DescribeTaskQueue",
            task_queue={"name": tq},
            task_queue_type=kind,
            report_stats=True,
            report_config=True,
            include_task_queue_status=True,
        )


def polled(s: Watch) -> str:
    """A task queue that one worker polls for both kinds of tasks."""
    tq = s.id("tq")
    with s.quietly():
        for b in (s.bg(s.no_wft, tq, identity="p1", timeout=6), s.bg(s.no_act, tq, identity="p1", timeout=6)):
            b.get()
    return tq


@situation
def task_queue_with_pollers(s: Watch) -> None:
    tq = polled(s)
    for kind in (WF, ACT):
        s.call("DescribeTaskQueue", task_queue={"name": tq}, task_queue_type=kind)


def enhanced(name: str, **kw: Any) -> None:
    def fn(s: Watch) -> None:
        s.call("DescribeTaskQueue", task_queue={"name": polled(s)}, api_mode="DESCRIBE_TASK_QUEUE_MODE_ENHANCED", **kw)

    SITUATIONS["task_queue_enhanced_" + name] = fn


REPORT: Json = {"report_pollers": True, "report_stats": True, "report_task_reachability": True}
enhanced("plain")
enhanced("as_the_cli_asks", **REPORT)
enhanced("of_both_types", task_queue_types=[WF, ACT], **REPORT)


@situation
def task_queue_sticky(s: Watch) -> None:
    q = {"name": s.id("sticky"), "kind": "TASK_QUEUE_KIND_STICKY", "normal_name": s.id("tq")}
    with s.quietly():
        s.no_wft("", task_queue=q, identity="p1", timeout=6)
    s.call("DescribeTaskQueue", task_queue=q, task_queue_type=WF)


@situation
def task_queue_with_backlog(s: Watch) -> None:
    wid, tq, run = s.new()
    f: Json = dict(task_queue={"name": tq}, task_queue_type=WF, report_stats=True)
    s.sleep(1.5)
    s.until(lambda: s.call("DescribeTaskQueue", **f).stats.approximate_backlog_count == 1)
    s.call("DescribeTaskQueue", **f)


@situation
def task_queue_partitions(s: Watch) -> None:
    with s.quietly():
        r = s.call("ListTaskQueuePartitions", task_queue={"name": s.id("tq")})
    for x in (r.activity_task_queue_partitions[0], r.workflow_task_queue_partitions[0]):
        s.note("ListTaskQueuePartitions", x)


@situation
def worker_shuts_down(s: Watch) -> None:
    s.call("ShutdownWorker", identity="me", sticky_task_queue=s.id("sticky"), reason="r")


# ---- namespaces, cluster, search attributes


def namespaces(s: Watch, *names: str) -> None:
    """The entries of ListNamespaces with these names."""
    with s.quietly():
        found, token = {}, b""
        while True:
            r = s.call("ListNamespaces", next_page_token=token, page_size=100)
            found.update({n.namespace_info.name: n for n in r.namespaces})
            token = r.next_page_token
            if not token:
                break
    for n in names:
        s.note("ListNamespaces.namespaces", found[n])


@situation
def namespace_default(s: Watch) -> None:
    s.call("DescribeNamespace", namespace="default")
    namespaces(s, "default")


@situation
def namespace_plain(s: Watch) -> None:
    ns = "presence-" + uuid.uuid4().hex[:8]
    s.call("RegisterNamespace", namespace=ns, workflow_execution_retention_period="86400s")
    s.until(lambda: exists(s, ns))
    s.call("DescribeNamespace", namespace=ns)
    namespaces(s, ns)
    s.call("UpdateNamespace", namespace=ns, update_info={"description": "d"})


@situation
def namespace_with_everything(s: Watch) -> None:
    ns = "presence-" + uuid.uuid4().hex[:8]
    s.call(
        "RegisterNamespace",
        namespace=ns,
        workflow_execution_retention_period="86400s",
        description="d",
        owner_email="o",
        data={"k": "v"},
    )
    s.until(lambda: exists(s, ns))
    s.call("DescribeNamespace", namespace=ns)
    namespaces(s, ns)
    s.call(
        "UpdateNamespace",
        namespace=ns,
        config={"workflow_execution_retention_ttl": "172800s"},
        update_info={"data": {"l": "w"}},
    )
    s.fails("RegisterNamespace", namespace=ns, workflow_execution_retention_period="86400s")


def exists(s: Watch, ns: str) -> Proto | None:
    try:
        return s.call("DescribeNamespace", namespace=ns)
    except RpcFail:
        return None


@situation
def namespace_unknown(s: Watch) -> None:
    s.fails("DescribeNamespace", namespace="probe-nope")
    s.fails("StartWorkflowExecution", **s.start_fields("w", "q", namespace="probe-nope"))


@situation
def cluster(s: Watch) -> None:
    s.call("GetSystemInfo")
    s.call("GetClusterInfo")
    s.call("ListClusters")


@situation
def search_attributes(s: Watch) -> None:
    s.call("GetSearchAttributes")
    s.call("ListSearchAttributes")
    s.call("AddSearchAttributes", search_attributes={"CK": "INDEXED_VALUE_TYPE_KEYWORD"})
