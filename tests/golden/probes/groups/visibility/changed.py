"""Lists follow the changes of workflows."""

from typing import Any

from probelib import Ctx, Observation, RpcFail, app_failure, cmd, cmd_complete, cmd_timer, payload, sa

from groups.visibility import T, changes


@changes.setup
def attributes(c: Ctx) -> None:
    c.call("AddSearchAttributes", search_attributes={"VKeyword": T + "KEYWORD"})

    def usable() -> bool:
        try:
            c.start(c.id("try"), c.id("tq"), search_attributes=sa(VKeyword="x"))
            c.call("CountWorkflowExecutions", query="VKeyword = 'x'")
            return True
        except RpcFail:
            return False

    c.until(usable, every=0.3)


@changes.probe
def upsert_shows_up(c: Ctx) -> Observation:
    wid, tq, run = c.new(search_attributes=sa(VKeyword="before"))
    c.complete(c.poll_wft(tq), cmd("UPSERT_WORKFLOW_SEARCH_ATTRIBUTES", search_attributes=sa(VKeyword="after-upsert")))
    c.visible(f"VKeyword = 'after-upsert' AND WorkflowId = '{wid}'", 1)
    return c.obs("CountWorkflowExecutions", query=f"VKeyword = 'before' AND WorkflowId = '{wid}'")


@changes.probe
def closing_shows_up(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    q = f"WorkflowId = '{wid}' AND ExecutionStatus = "
    c.visible(q + "'Running'", 1)
    c.complete(c.poll_wft(tq), cmd_complete("x"))
    c.visible(q + "'Completed'", 1)
    return c.obs("CountWorkflowExecutions", query=q + "'Running'")


@changes.probe
def memo_shows_up(c: Ctx) -> Observation:
    wid, tq, run = c.new(memo={"fields": {"a": payload(1)}})
    c.complete(c.poll_wft(tq), cmd("MODIFY_WORKFLOW_PROPERTIES", upserted_memo={"fields": {"b": payload(2)}}))

    def memo() -> Any:
        r = c.call("ListWorkflowExecutions", query=f"WorkflowId = '{wid}'")
        return r.executions and len(r.executions[0].memo.fields) == 2 and c.norm(r.executions[0].memo)

    return c.until(memo)


@changes.probe
def task_problems_show_up(c: Ctx) -> Observation:
    """After some failed workflow tasks the workflow is marked."""
    wid, tq, run = c.new()
    for _ in range(5):
        t = c.poll_wft(tq)
        c.call(
            "RespondWorkflowTaskFailed",
            task_token=t.task_token,
            failure=app_failure(),
            cause="WORKFLOW_TASK_FAILED_CAUSE_WORKFLOW_WORKER_UNHANDLED_FAILURE",
        )
    c.visible(f"TemporalReportedProblems IS NOT NULL AND WorkflowId = '{wid}'", 1)
    before = c.norm(c.describe(wid).workflow_execution_info.search_attributes)
    c.complete(c.poll_wft(tq), cmd_timer())
    c.visible(f"TemporalReportedProblems IS NOT NULL AND WorkflowId = '{wid}'", 0)
    return {"before": before, "after": c.norm(c.describe(wid).workflow_execution_info.search_attributes)}
