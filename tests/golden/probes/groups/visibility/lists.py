"""Counts, order, pages and the older list calls."""

from typing import Any

from probelib import Ctx, Json, Observation, Proto

from groups.visibility import fill, group, labels


def count(name: str, q: str) -> None:
    def fn(c: Ctx) -> Observation:
        def pick(r: Proto) -> Json:
            return {
                "count": r.count,
                "groups": sorted(
                    ({"values": [c.n.payload(p) for p in g.group_values], "count": g.count} for g in r.groups), key=str
                ),
            }

        return c.obs("CountWorkflowExecutions", query=fill(c, q), pick=pick)

    group.add("count_" + name, fn)


count("all", "")
count("group_by_status", "GROUP BY ExecutionStatus")
count("group_by_status_filtered", "WorkflowType = 'Order' GROUP BY ExecutionStatus")
count("group_by_status_none", "WorkflowType = 'nope' GROUP BY ExecutionStatus")
count("group_by_lower_case", "group by ExecutionStatus")
count("group_by_type", "GROUP BY WorkflowType")
count("group_by_custom", "GROUP BY VKeyword")
count("group_by_two", "GROUP BY ExecutionStatus, WorkflowType")
count("group_by_unknown", "GROUP BY Nope")
count("group_by_queue", "GROUP BY TaskQueue")
count("group_by_division", "GROUP BY TemporalNamespaceDivision")
count("order_by", "ORDER BY StartTime")
count("bad", "Nope = 1")


# ---- order, paging, contents


@group.probe
def order_of_everything(c: Ctx) -> Observation:
    """Open ones first, the youngest first; then closed ones, the last closed first."""
    r = c.call("ListWorkflowExecutions", page_size=100)
    return [x.execution.workflow_id for x in r.executions]


def pages(c: Ctx, method: str, size: int, **kw: Any) -> Any:
    out, token = [], b""
    while True:
        r = c.call(method, next_page_token=token, **{"page_size": size, **kw})
        out.append([x.execution.workflow_id for x in r.executions])
        token = r.next_page_token
        if not token or len(out) > 30:
            return out


@group.probe
def pages_of_5(c: Ctx) -> Observation:
    return pages(c, "ListWorkflowExecutions", 5, query="ExecutionStatus != 'Running'")


@group.probe
def pages_of_1(c: Ctx) -> Observation:
    p = pages(c, "ListWorkflowExecutions", 1, query="ExecutionStatus = 'Failed'")
    return [x for x in p if x]


@group.probe
def pages_through_open_and_closed(c: Ctx) -> Observation:
    p = pages(c, "ListWorkflowExecutions", 7)
    flat = [x for q in p for x in q]
    return {"all": sorted(flat), "first": p[0]}


@group.probe
def page_size_exactly_all(c: Ctx) -> Observation:
    r = c.call("ListWorkflowExecutions", page_size=3, query="ExecutionStatus = 'Failed'")
    out = [labels(r)]
    if r.next_page_token:
        r = c.call(
            "ListWorkflowExecutions", page_size=3, query="ExecutionStatus = 'Failed'", next_page_token=r.next_page_token
        )
        out += [labels(r)] if r.executions else []
    return out


for _n in (0, -1, 1001, 100000):
    group.add(
        "page_size_{}".format(str(_n).replace("-", "minus_")),
        lambda c, n=_n: c.obs("ListWorkflowExecutions", page_size=n, pick=lambda r: {"count": len(r.executions)}),
    )


@group.probe
def scan_is_like_list(c: Ctx) -> Observation:
    return {
        "scan": c.obs("ScanWorkflowExecutions", query="ExecutionStatus = 'Failed'", pick=labels),
        "bad": c.err("ScanWorkflowExecutions", query="Nope = 1"),
        "pages": pages(c, "ScanWorkflowExecutions", 2, query="ExecutionStatus = 'Failed'")[:2],
    }


def entry(name: str, q: str) -> None:
    def fn(c: Ctx) -> Observation:
        r = c.call("ListWorkflowExecutions", query=q)
        return [
            c.n.msg(x, drop=("execution_duration",))
            for x in sorted(r.executions, key=lambda x: (x.execution.workflow_id, x.start_time.ToNanoseconds()))
        ]

    group.add("entry_" + name, fn)


entry("completed_with_everything", "WorkflowId = 'vis-01'")
entry("running_plain", "WorkflowId = 'vis-17'")
entry("running_with_attributes", "WorkflowId = 'vis-14'")
entry("idle", "WorkflowId = 'vis-18'")
entry("timed_out", "WorkflowId = 'vis-12'")
entry("terminated", "WorkflowId = 'vis-10'")
entry("continued", "WorkflowId = 'vis-13'")
entry("child", "WorkflowId = 'vis-21'")


@group.probe
def archived(c: Ctx) -> Observation:
    return {
        "list": c.err("ListArchivedWorkflowExecutions", query="WorkflowType = 'x'"),
        "page_size_negative": c.err("ListArchivedWorkflowExecutions", page_size=-1),
    }


# ---- the older calls


WIDE = {"earliest_time": "2000-01-01T00:00:00Z", "latest_time": "2100-01-01T00:00:00Z"}


def old(name: str, method: str, **kw: Any) -> None:
    group.add(
        "{}_{}".format("open" if "Open" in method else "closed", name), lambda c: c.obs(method, pick=labels, **kw)
    )


for _m in ("ListOpenWorkflowExecutions", "ListClosedWorkflowExecutions"):
    old("all", _m, start_time_filter=WIDE)
    old("no_filter", _m)
    old("by_id", _m, start_time_filter=WIDE, execution_filter={"workflow_id": "vis-05"})
    old("by_open_id", _m, start_time_filter=WIDE, execution_filter={"workflow_id": "vis-14"})
    old("by_type", _m, start_time_filter=WIDE, type_filter={"name": "Invoice"})
    old("by_unknown_type", _m, start_time_filter=WIDE, type_filter={"name": "nope"})
    old(
        "in_the_past",
        _m,
        start_time_filter={"earliest_time": "2000-01-01T00:00:00Z", "latest_time": "2001-01-01T00:00:00Z"},
    )
    old(
        "backward",
        _m,
        start_time_filter={"earliest_time": "2100-01-01T00:00:00Z", "latest_time": "2000-01-01T00:00:00Z"},
    )
    old("only_earliest", _m, start_time_filter={"earliest_time": "2000-01-01T00:00:00Z"})
    old("only_latest", _m, start_time_filter={"latest_time": "2100-01-01T00:00:00Z"})
    old("empty_time_filter", _m, start_time_filter={})
    old("empty_id", _m, start_time_filter=WIDE, execution_filter={})
    old("empty_type", _m, start_time_filter=WIDE, type_filter={})
    old("page_of_2", _m, start_time_filter=WIDE, maximum_page_size=2)
    old("page_size_negative", _m, start_time_filter=WIDE, maximum_page_size=-1)
    old("page_size_1001", _m, start_time_filter=WIDE, maximum_page_size=1001)
C = "ListClosedWorkflowExecutions"
old("by_status", C, start_time_filter=WIDE, status_filter={"status": "WORKFLOW_EXECUTION_STATUS_FAILED"})
old("by_status_timed_out", C, start_time_filter=WIDE, status_filter={"status": "WORKFLOW_EXECUTION_STATUS_TIMED_OUT"})
old("by_status_unspecified", C, start_time_filter=WIDE, status_filter={})
old("by_status_running", C, start_time_filter=WIDE, status_filter={"status": "WORKFLOW_EXECUTION_STATUS_RUNNING"})
old("by_status_unknown", C, start_time_filter=WIDE, status_filter={"status": 99})
