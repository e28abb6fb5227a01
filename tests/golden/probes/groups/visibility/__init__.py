"""Visibility: queries over a fixed set of workflows, counts, groups, paging,
the older list calls. The set-up makes the workflows one after another."""

import types
from typing import Any

from probelib import Ctx, Group, Json, Observation, Proto, RpcFail, cmd, cmd_timer, payload, sa

group = Group("visibility", parallel=6, setup_seconds=120.0)
T = "INDEXED_VALUE_TYPE_"


@group.setup
def setup(c: Ctx) -> Observation:
    c.call(
        "AddSearchAttributes",
        search_attributes={
            "VKeyword": T + "KEYWORD",
            "VKeyword2": T + "KEYWORD",
            "VInt": T + "INT",
            "VDouble": T + "DOUBLE",
            "VBool": T + "BOOL",
            "VDate": T + "DATETIME",
            "VText": T + "TEXT",
            "VList": T + "KEYWORD_LIST",
            "Odd Name": T + "KEYWORD",
        },
    )

    def usable() -> bool:
        try:
            c.call(
                "CountWorkflowExecutions",
                query="VKeyword = 'x' AND VInt = 1 AND VDouble = 1.0 AND VBool = true AND "
                "VDate > '2020-01-01T00:00:00Z' AND VText = 'x' AND VList = 'x' "
                "AND VKeyword2 = 'x' AND `Odd Name` = 'x'",
            )
            c.start(
                "vis-try",
                "vq-try",
                search_attributes=sa(
                    VKeyword="x",
                    VInt=1,
                    VDouble=1.5,
                    VBool=True,
                    VText="x",
                    VDate="2024-01-01T00:00:00Z",
                    VList=["x"],
                    VKeyword2="x",
                ),
            )
            return True
        except RpcFail:
            return False

    c.until(usable, every=0.3)
    c.call("DeleteWorkflowExecution", workflow_execution={"workflow_id": "vis-try"})
    c.visible("WorkflowId = 'vis-try'", 0)

    runs = {}

    def make(n: int, end: Any, wtype: Any, tq: str, memo: Json | None = None, **attrs: Any) -> None:
        wid = f"vis-{n:02}"
        kw: Json = {"workflow_run_timeout": "1s"} if end == "timeout" else {}
        if memo:
            kw["memo"] = {"fields": {k: payload(v) for k, v in memo.items()}}
        if attrs:
            kw["search_attributes"] = sa(**attrs)
        if end == "running":
            runs[wid] = c.start(wid, tq, wtype, **kw)
        elif end == "idle":
            runs[wid] = c.start(wid, tq, wtype, **kw)
            c.complete(c.poll_wft(tq), cmd_timer("t", "3600s"))
        elif end == "continue":
            runs[wid] = c.start(wid, tq, wtype, **kw)
            c.complete(
                c.poll_wft(tq),
                cmd("CONTINUE_AS_NEW_WORKFLOW_EXECUTION", workflow_type={"name": wtype}, task_queue={"name": tq}),
            )
        else:
            runs[wid] = c.closed(end, wid, tq, wtype=wtype, **kw)[2]
        c.sleep(0.02)

    make(
        1,
        "complete",
        "Order",
        "vq-a",
        {"note": "first"},
        VKeyword="alpha",
        VInt=1,
        VDouble=0.5,
        VBool=True,
        VDate="2024-01-01T00:00:00Z",
        VText="the quick brown fox",
        VList=["red", "green"],
    )
    make(
        2,
        "complete",
        "Order",
        "vq-a",
        VKeyword="beta",
        VInt=2,
        VDouble=1.5,
        VBool=False,
        VDate="2024-02-01T00:00:00Z",
        VText="jumps over the lazy dog",
        VList=["green", "blue"],
    )
    make(
        3,
        "complete",
        "Invoice",
        "vq-b",
        VKeyword="gamma",
        VInt=3,
        VDouble=2.5,
        VBool=True,
        VDate="2024-03-01T12:30:00Z",
        VText="Quick silver",
        VList=["red"],
    )
    make(4, "complete", "Invoice", "vq-b", VKeyword="alphabet", VInt=-4, VDouble=-3.25)
    make(5, "fail", "Order", "vq-a", VKeyword="alpha", VInt=5, VBool=False, VText="slow brown bear")
    make(6, "fail", "Order", "vq-b", VKeyword="delta", VInt=6, VList=["blue", "black", "red"])
    make(7, "fail", "Invoice", "vq-b", VKeyword="", VInt=0, VDouble=0.0)
    make(8, "cancel", "Order", "vq-a", VKeyword="it's", VInt=8)
    make(9, "cancel", "Order", "vq-b", VKeyword="100%_sure", VInt=9)
    make(10, "terminate", "Order", "vq-a", VKeyword="UPPER", VInt=10, VDate="2023-12-31T23:59:59Z")
    make(11, "terminate", "Invoice", "vq-b", VKeyword="upper", VInt=10)
    make(12, "timeout", "Order", "vq-a", VInt=1000000000000)
    make(13, "continue", "Loop", "vq-c", VKeyword="loop")
    make(14, "running", "Order", "vq-d", VKeyword="alpha", VInt=14, VBool=True, VList=["red", "white"])
    make(15, "running", "Order", "vq-d", VKeyword="beta", VInt=15, VDouble=15.75)
    make(16, "running", "Invoice", "vq-d", VKeyword="omega", VInt=16, VText="brown")
    make(17, "running", "Invoice", "vq-d")
    make(18, "idle", "Order", "vq-e", VKeyword="epsilon", VKeyword2="second", memo=None, **{"Odd Name": "odd"})
    make(19, "running", "Big-Type.Name", "vq-d", VKeyword='say "hi"', VInt=19)
    runs["vis-20"] = c.start("vis-20", "vq-f", "Parent")
    c.complete(
        c.poll_wft("vq-f"),
        cmd(
            "START_CHILD_WORKFLOW_EXECUTION",
            workflow_id="vis-21",
            workflow_type={"name": "Child"},
            task_queue={"name": "vq-g"},
        ),
    )
    c.wait_event("vis-20", "ChildWorkflowExecutionStarted")
    runs["vis-21"] = c.describe("vis-21").workflow_execution_info.execution.run_id
    loop2 = c.describe("vis-13").workflow_execution_info.execution.run_id
    for status, n in [
        ("Running", 9),
        ("Completed", 4),
        ("Failed", 3),
        ("Canceled", 2),
        ("Terminated", 2),
        ("TimedOut", 1),
        ("ContinuedAsNew", 1),
    ]:
        c.visible(f"ExecutionStatus = '{status}'", n)
    names = {v: f"<run of {k}>" for k, v in runs.items()}
    names[loop2] = "<second run of vis-13>"
    return types.SimpleNamespace(names=names, runs=runs, loop2=loop2)


def fill(c: Ctx, q: str) -> Any:
    """Puts run ids into a query."""
    for wid, run in c.shared.runs.items():
        q = q.replace(f"{{run {wid}}}", run)
    return q


def labels(r: Proto) -> Any:
    return sorted(x.execution.workflow_id for x in r.executions)


def query(name: str, q: str, matters: bool = False) -> None:
    """The list and the count of one query."""

    def fn(c: Ctx) -> Observation:
        f = fill(c, q)
        out = c.obs("ListWorkflowExecutions", query=f, pick=labels)
        n = c.obs("CountWorkflowExecutions", query=f, pick=lambda r: r.count)
        if "ok" in out and "ok" in n and len(out["ok"]) == n["ok"]:
            return out
        return {"list": out, "count": n}

    group.add("q_" + name, fn, message_matters=matters)


query("empty", "")
query("blank", "   ")
# system attributes
query("workflow_id", "WorkflowId = 'vis-01'")
query("workflow_id_double_quotes", 'WorkflowId = "vis-01"')
query("workflow_id_unknown", "WorkflowId = 'nope'")
query("workflow_id_in", "WorkflowId IN ('vis-01', 'vis-05', 'nope')")
query("workflow_id_not_in", "WorkflowId NOT IN ('vis-01', 'vis-02')")
query("workflow_id_in_one", "WorkflowId IN ('vis-01')")
query("workflow_id_greater", "WorkflowId > 'vis-18'")
query("workflow_id_between", "WorkflowId BETWEEN 'vis-03' AND 'vis-05'")
query("workflow_id_starts_with", "WorkflowId STARTS_WITH 'vis-1'")
query("workflow_id_not_starts_with", "WorkflowId NOT STARTS_WITH 'vis-0'")
query("starts_with_lower_case", "WorkflowId starts_with 'vis-2'")
query("starts_with_empty", "WorkflowId STARTS_WITH ''")
query("starts_with_percent", "VKeyword STARTS_WITH '100%'")
query("starts_with_percent_is_no_wildcard", "VKeyword STARTS_WITH '1%0'")
query("starts_with_underscore_is_no_wildcard", "VKeyword STARTS_WITH '100%x'")
query("run_id", "RunId = '{run vis-05}'")
query("run_id_malformed", "RunId = 'abc'")
query("type", "WorkflowType = 'Invoice'")
query("type_case_matters", "WorkflowType = 'invoice'")
query("type_with_dot", "WorkflowType = 'Big-Type.Name'")
query("task_queue", "TaskQueue = 'vq-a'")
query("status_running", "ExecutionStatus = 'Running'")
query("status_completed", "ExecutionStatus = 'Completed'")
query("status_lower_case", "ExecutionStatus = 'running'")
query("status_enum_name", "ExecutionStatus = 'WORKFLOW_EXECUTION_STATUS_RUNNING'")
query("status_number", "ExecutionStatus = 2")
query("status_number_as_string", "ExecutionStatus = '2'")
query("status_number_unknown", "ExecutionStatus = 99")
query("status_unknown", "ExecutionStatus = 'Nope'")
query("status_not", "ExecutionStatus != 'Running'")
query("status_in", "ExecutionStatus IN ('Failed', 'TimedOut')")
query("status_in_mixed", "ExecutionStatus IN ('Failed', 7)")
query("status_continued", "ExecutionStatus = 'ContinuedAsNew'")
query("status_canceled", "ExecutionStatus = 'Canceled'")
query("status_cancelled_spelling", "ExecutionStatus = 'Cancelled'")
query("status_paused", "ExecutionStatus = 'Paused'")
query("status_starts_with", "ExecutionStatus STARTS_WITH 'Comp'")
query("status_is_null", "ExecutionStatus IS NULL")
query("close_time_null", "CloseTime IS NULL")
query("close_time_not_null", "CloseTime IS NOT NULL")
query("close_time_missing", "CloseTime = missing")
query("start_time_after_2000", "StartTime > '2000-01-01T00:00:00Z'")
query("start_time_before_2000", "StartTime < '2000-01-01T00:00:00Z'")
query("start_time_nanos", "StartTime > 946684800000000000")
query("start_time_offset", "StartTime > '2000-01-01T00:00:00+02:00'")
query("start_time_fraction", "StartTime > '2000-01-01T00:00:00.123456789Z'")
query("start_time_date_only", "StartTime > '2000-01-01'")
query("start_time_word", "StartTime > 'yesterday'")
query("start_time_between", "StartTime BETWEEN '2000-01-01T00:00:00Z' AND '2100-01-01T00:00:00Z'")
query("start_time_not_between", "StartTime NOT BETWEEN '2000-01-01T00:00:00Z' AND '2100-01-01T00:00:00Z'")
query("execution_time", "ExecutionTime > '2000-01-01T00:00:00Z'")
query("history_length", "HistoryLength = 5")
query("history_length_null", "HistoryLength IS NULL")
query("history_length_at_least", "HistoryLength >= 6")
query("history_size", "HistorySizeBytes > 10")
query("state_transitions", "StateTransitionCount >= 3")
query("duration_over_zero", "ExecutionDuration > 0")
query("duration_go", "ExecutionDuration < '10m'")
query("duration_clock", "ExecutionDuration < '00:10:00'")
query("duration_days", "ExecutionDuration < '1d'")
query("duration_words", "ExecutionDuration < 'ten minutes'")
query("duration_over_900ms", "ExecutionDuration > '900ms' AND ExecutionStatus = 'TimedOut'")
query("duration_null", "ExecutionDuration IS NULL")
query("parent", "ParentWorkflowId = 'vis-20'")
query("parent_null", "ParentWorkflowId IS NULL")
query("parent_run", "ParentRunId = '{run vis-20}'")
query("root", "RootWorkflowId = 'vis-20'")
query("root_of_itself", "RootWorkflowId = 'vis-01'")
query("root_run", "RootRunId = '{run vis-20}'")
query("build_ids", "BuildIds = 'unversioned'")
query("build_ids_null", "BuildIds IS NULL")
query("change_version_null", "TemporalChangeVersion IS NOT NULL")
query("namespace_division_null", "TemporalNamespaceDivision IS NULL")
query("namespace_division_other", "TemporalNamespaceDivision = 'nope'")
query("scheduled_by", "TemporalScheduledById = 'nope'")
query("scheduled_by_without_prefix", "ScheduledById = 'nope'")
query("schedule_id_alias", "ScheduleId = 'nope'")
query("reported_problems_null", "TemporalReportedProblems IS NOT NULL")
query("build_ids_temporal_prefix", "TemporalBuildIds = 'unversioned'")
# custom attributes by type
query("keyword", "VKeyword = 'alpha'")
query("keyword_not", "VKeyword != 'alpha'")
query("keyword_case_matters", "VKeyword = 'UPPER'")
query("keyword_in", "VKeyword IN ('alpha', 'beta')")
query("keyword_not_in", "VKeyword NOT IN ('alpha', 'beta')")
query("keyword_greater", "VKeyword > 'delta'")
query("keyword_less_or_equal", "VKeyword <= 'beta'")
query("keyword_between", "VKeyword BETWEEN 'b' AND 'e'")
query("keyword_empty", "VKeyword = ''")
query("keyword_null", "VKeyword IS NULL")
query("keyword_not_null", "VKeyword IS NOT NULL")
query("keyword_quote_doubled", "VKeyword = 'it''s'")
query("keyword_quote_backslash", "VKeyword = 'it\\'s'")
query("keyword_quote_in_double_quotes", 'VKeyword = "it\'s"')
query("keyword_percent", "VKeyword = '100%_sure'")
query("keyword2", "VKeyword2 = 'second'")
query("backtick_name", "`VKeyword` = 'alpha'")
query("backtick_odd_name", "`Odd Name` = 'odd'")
query("odd_name_bare", "Odd Name = 'odd'")
query("name_in_double_quotes", "\"VKeyword\" = 'alpha'")
query("name_case", "vkeyword = 'alpha'")
query("int", "VInt = 10")
query("int_not", "VInt != 10")
query("int_greater", "VInt > 9")
query("int_negative", "VInt = -4")
query("int_less_than_zero", "VInt < 0")
query("int_between", "VInt BETWEEN 2 AND 6")
query("int_not_between", "VInt NOT BETWEEN 2 AND 16")
query("int_in", "VInt IN (1, 2, 3)")
query("int_not_in", "VInt NOT IN (1, 2, 3)")
query("int_as_string", "VInt = '10'")
query("int_double", "VInt = 10.0")
query("int_half", "VInt > 9.5")
query("int_big", "VInt = 1000000000000")
query("int_null", "VInt IS NULL")
query("double", "VDouble = 1.5")
query("double_greater", "VDouble > 1.5")
query("double_with_int", "VDouble < 1")
query("double_exponent", "VDouble = 15.75e0")
query("double_as_string", "VDouble = '1.5'")
query("double_between", "VDouble BETWEEN 0 AND 2.5")
query("double_in", "VDouble IN (0.5, 2.5)")
query("bool_true", "VBool = true")
query("bool_false", "VBool = false")
query("bool_upper", "VBool = TRUE")
query("bool_not", "VBool != true")
query("bool_null", "VBool IS NOT NULL")
query("bool_in", "VBool IN (true, false)")
query("bool_bare", "VBool")
query("date_after", "VDate > '2024-01-15T00:00:00Z'")
query("date_between", "VDate BETWEEN '2023-12-31T00:00:00Z' AND '2024-01-31T00:00:00Z'")
query("date_word", "VDate = 'x'")
query("date_null", "VDate IS NULL AND WorkflowId < 'vis-05'")
query("text_word", "VText = 'brown'")
query("text_other_case", "VText = 'QUICK'")
query("text_two_words", "VText = 'quick fox'")
query("text_phrase", "VText = 'quick brown fox'")
query("text_part_of_word", "VText = 'bro'")
query("text_not", "VText != 'brown'")
query("text_null", "VText IS NOT NULL")
query("text_in", "VText IN ('fox', 'dog')")
query("text_greater", "VText > 'a'")
query("text_starts_with", "VText STARTS_WITH 'the'")
query("text_empty", "VText = ''")
query("text_special", "VText = 'fox*'")
query("text_hyphen", "VText = 'lazy-dog'")
query("list", "VList = 'red'")
query("list_not", "VList != 'red'")
query("list_in", "VList IN ('blue', 'white')")
query("list_not_in", "VList NOT IN ('blue', 'white')")
query("list_null", "VList IS NOT NULL")
query("list_and", "VList = 'red' AND VList = 'green'")
query("list_starts_with", "VList STARTS_WITH 're'")
query("list_greater", "VList > 'red'")
query("list_between", "VList BETWEEN 'a' AND 'c'")
# logic
query("and", "VKeyword = 'alpha' AND ExecutionStatus = 'Running'")
query("or", "VKeyword = 'alpha' OR VInt = 10")
query("not", "NOT VKeyword = 'alpha' AND WorkflowType = 'Order'")
query("not_parentheses", "NOT (VKeyword = 'alpha' OR WorkflowType = 'Invoice')")
query("and_binds_tighter", "VKeyword = 'alpha' OR VKeyword = 'beta' AND WorkflowType = 'Invoice'")
query("parentheses", "(VKeyword = 'alpha' OR VKeyword = 'beta') AND ExecutionStatus = 'Running'")
query("nested", "((VInt > 1 AND (VInt < 4 OR VInt > 14)) OR WorkflowId = 'vis-20') AND NOT WorkflowId = 'vis-03'")
query("lower_case_words", "vkeyword is null or VInt = 1")
query("lower_case_operators", "VKeyword is null and not WorkflowType in ('Order')")
query("extra_spaces", "  VInt   =   1  ")
query("newline", "VInt = 1\nOR VInt = 2")
query("not_not", "NOT NOT VInt = 1")
query("contradiction", "VInt = 1 AND VInt = 2")
query("trailing_semicolon", "VInt = 1;")
query("comment", "VInt = 1 -- why")
# errors
query("unknown_attribute", "NoSuchAttribute = 'x'", True)
query("malformed", "this is not a query")
query("malformed_half", "VInt = ")
query("malformed_quotes", "VKeyword = 'alpha")
query("malformed_parentheses", "(VInt = 1")
query("unquoted_value", "VKeyword = alpha")
query("unquoted_status", "ExecutionStatus = Running")
query("like", "VKeyword LIKE 'al%'")
query("regexp", "VKeyword REGEXP 'al'")
query("function", "UPPER(VKeyword) = 'ALPHA'")
query("arithmetic", "VInt = 1 + 1")
query("column_on_right", "1 = VInt")
query("two_columns", "VInt = HistoryLength")
query("order_by", "ORDER BY StartTime")
query("order_by_after", "VInt > 1 ORDER BY VInt DESC")
query("limit", "VInt > 1 LIMIT 1")
query("subquery", "VInt IN (SELECT 1)")
query("in_empty", "VInt IN ()")
query("not_equal_other_spelling", "VInt <> 10")
query("double_equals", "VInt == 10")
query("null_equals", "VKeyword = NULL")
query("null_not_equals", "VKeyword != NULL")
query("nested_name", "a.b = 'x'")
query("star", "*")
query("select", "select * from x where VInt = 1")
query("xor", "VInt = 1 XOR VInt = 2")
query("symbol_and", "VInt = 1 && VBool = true")
query("between_backward", "VInt BETWEEN 6 AND 2")
query("group_by_in_list", "GROUP BY ExecutionStatus")
query("long_list", "VInt IN ({})".format(",".join(str(i) for i in range(500))))


changes = Group("visibility_changes", parallel=4)
