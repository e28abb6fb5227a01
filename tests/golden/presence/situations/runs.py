"""Workflows start and close."""

from typing import Any

from probelib import Json, app_failure, cmd, cmd_cancel, cmd_complete, cmd_fail, cmd_timer, exe, payload, payloads
from watch import Watch

from situations import (
    ATTRIBUTES,
    CAN_NEW,
    CLOSE_EVENT,
    EMPTY,
    EVERYTHING,
    HEADER,
    LINK,
    MEMO,
    PAUSE,
    SITUATIONS,
    situation,
)


def starts(name: str, **kw: Any) -> None:
    def fn(s: Watch) -> None:
        wid, tq, run = s.new(**kw)
        s.tell(wid, run, "Running")

    SITUATIONS["start_" + name] = fn


starts("plain")
starts("with_memo", **MEMO)
starts("with_search_attributes", **ATTRIBUTES)
starts("with_empty_messages", **EMPTY, user_metadata={}, priority={}, retry_policy={})
starts("with_everything", **EVERYTHING)
starts("with_retry_policy", retry_policy={"maximum_attempts": 3})
starts("with_zero_timeouts", workflow_execution_timeout="0s", workflow_run_timeout="0s", workflow_start_delay="0s")
starts("with_delay", workflow_start_delay="3600s")
starts("as_cron", cron_schedule="0 0 1 1 *")
starts("as_cron_with_everything", cron_schedule="0 0 1 1 *", **EVERYTHING)


@situation
def start_eager(s: Watch) -> None:
    wid, tq = s.id("wf"), s.id("tq")
    r = s.call(
        "StartWorkflowExecution", **s.start_fields(wid, tq, request_eager_execution=True, workflow_task_timeout="30s")
    )
    s.complete(r.eager_workflow_task, cmd_timer())
    s.tell(wid, r.run_id)


@situation
def start_when_one_runs(s: Watch) -> None:
    wid, tq, run = s.new()
    s.fails("StartWorkflowExecution", **s.start_fields(wid, tq))
    use: Json = {"workflow_id_conflict_policy": "WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING"}
    s.call("StartWorkflowExecution", **s.start_fields(wid, tq, **use))
    s.call(
        "StartWorkflowExecution",
        **s.start_fields(
            wid, tq, links=[LINK], on_conflict_options={"attach_request_id": True, "attach_links": True}, **use
        ),
    )
    s.tell(wid, run)
    r = s.call(
        "StartWorkflowExecution",
        **s.start_fields(wid, tq, workflow_id_conflict_policy="WORKFLOW_ID_CONFLICT_POLICY_TERMINATE_EXISTING"),
    )
    s.tell(wid, run)
    s.tell(wid, r.run_id)


@situation
def start_repeated_with_same_request_id(s: Watch) -> None:
    wid, tq = s.id("wf"), s.id("tq")
    f: Json = s.start_fields(wid, tq)
    s.call("StartWorkflowExecution", **f)
    s.call("StartWorkflowExecution", **f)


# ---- closing


CLOSES = {
    "completed": ("Completed", cmd_complete("r")),
    "completed_without_result": ("Completed", cmd_complete()),
    "completed_with_empty_result": ("Completed", cmd("COMPLETE_WORKFLOW_EXECUTION", result={})),
    "failed": ("Failed", cmd_fail()),
    "failed_with_everything": (
        "Failed",
        cmd(
            "FAIL_WORKFLOW_EXECUTION",
            failure={
                "message": "m",
                "source": "s",
                "stack_trace": "t",
                "cause": app_failure(),
                "encoded_attributes": payload("e"),
                "application_failure_info": {"type": "t", "details": payloads("d"), "next_retry_delay": "0s"},
            },
        ),
    ),
    "canceled": ("Canceled", cmd_cancel()),
    "canceled_with_details": ("Canceled", cmd("CANCEL_WORKFLOW_EXECUTION", details=payloads("d"))),
    "continued_as_new": ("ContinuedAsNew", cmd(CAN_NEW, workflow_type={"name": "probe-type"})),
}


def closes(name: str, start: Json) -> None:
    status, command = CLOSES[name]

    def fn(s: Watch) -> None:
        wid, tq, run = s.new(**start)
        if status == "Canceled":
            s.call("RequestCancelWorkflowExecution", workflow_execution=exe(wid))
        t = s.poll_wft(tq)
        if status == "ContinuedAsNew":
            s.sleep(PAUSE)
        s.complete(t, command)
        s.tell(wid, run, status)
        s.call(
            "GetWorkflowExecutionHistory",
            execution=exe(wid, run),
            history_event_filter_type=CLOSE_EVENT,
            wait_new_event=True,
        )
        if status == "ContinuedAsNew":
            s.tell(wid, s.current(wid), "Running")

    SITUATIONS["closed_{}{}".format(name, "_with_everything_set" if start else "")] = fn


for _n in CLOSES:
    closes(_n, {})
for _n in ("completed", "failed", "canceled", "continued_as_new"):
    closes(_n, {k: v for k, v in EVERYTHING.items() if k != "retry_policy"})


@situation
def closed_terminated(s: Watch) -> None:
    wid, tq, run = s.new()
    s.call("TerminateWorkflowExecution", workflow_execution=exe(wid))
    s.tell(wid, run, "Terminated")


@situation
def closed_terminated_with_everything(s: Watch) -> None:
    wid, tq, run = s.new(**EVERYTHING)
    s.call(
        "TerminateWorkflowExecution",
        workflow_execution=exe(wid),
        reason="r",
        details=payloads("d"),
        identity="me",
        first_execution_run_id=run,
        links=[LINK],
    )
    s.tell(wid, run, "Terminated")


@situation
def closed_timed_out(s: Watch) -> None:
    wid, tq, run = s.new(workflow_run_timeout="1s")
    s.wait_status(wid, "TIMED_OUT", run)
    s.tell(wid, run, "TimedOut")


@situation
def continued_as_new_with_everything(s: Watch) -> None:
    wid, tq, run = s.new()
    s.complete(
        s.poll_wft(tq),
        cmd(
            CAN_NEW,
            workflow_type={"name": "t"},
            task_queue={"name": s.id("tq")},
            input=payloads("i"),
            workflow_run_timeout="50s",
            workflow_task_timeout="5s",
            backoff_start_interval="600s",
            retry_policy={"maximum_attempts": 2},
            last_completion_result=payloads("l"),
            failure=app_failure(),
            **MEMO,
            **HEADER,
            **ATTRIBUTES,
        ),
    )
    s.tell(wid, run, "ContinuedAsNew")
    s.tell(wid, s.current(wid), "Running")


@situation
def continued_as_new_with_empty_messages(s: Watch) -> None:
    wid, tq, run = s.new()
    s.sleep(PAUSE)
    s.complete(
        s.poll_wft(tq),
        cmd(
            CAN_NEW,
            workflow_type={"name": "t"},
            task_queue={"name": tq},
            workflow_run_timeout="0s",
            workflow_task_timeout="0s",
            backoff_start_interval="0s",
            retry_policy={},
            **EMPTY,
        ),
    )
    s.tell(wid, run)
    s.tell(wid)


def next_run(name: str, command: Json, **kw: Any) -> None:
    """The server itself starts the next run: cron and retries."""

    def fn(s: Watch) -> None:
        wid, tq, run = s.new(**kw)
        s.complete(s.poll_wft(tq), command)
        s.tell(wid, run)
        s.tell(wid, s.current(wid), "Running")

    SITUATIONS["next_run_" + name] = fn


def soon() -> Json:
    return {"cron_schedule": "@every 2s"}


next_run("of_cron_after_result", cmd_complete("r"), **soon())
next_run("of_cron_after_no_result", cmd_complete(), **soon())
next_run("of_cron_after_failure", cmd_fail(), **soon())
next_run(
    "of_cron_with_everything",
    cmd_complete("r"),
    **soon(),
    **{k: v for k, v in EVERYTHING.items() if k != "retry_policy"},
)
next_run("of_retry", cmd_fail(), retry_policy={"initial_interval": "600s"})
next_run("of_retry_with_everything", cmd_fail(), **EVERYTHING)


@situation
def next_run_of_retry_after_timeout(s: Watch) -> None:
    wid, tq, run = s.new(workflow_run_timeout="1s", retry_policy={"initial_interval": "600s"})
    s.wait_status(wid, "TIMED_OUT", run)
    s.tell(wid, run)
    s.tell(wid)


@situation
def deleted(s: Watch) -> None:
    wid, tq, run = s.closed("terminate")
    s.visible(f"WorkflowId = '{wid}' AND ExecutionStatus = 'Terminated'", 1)
    s.call("DeleteWorkflowExecution", workflow_execution=exe(wid, run))


@situation
def no_such_workflow(s: Watch) -> None:
    f: Json = {"workflow_execution": exe("probe-nope")}
    s.fails("DescribeWorkflowExecution", execution=exe("probe-nope"))
    s.fails("GetWorkflowExecutionHistory", execution=exe("probe-nope"))
    s.fails("SignalWorkflowExecution", signal_name="s", **f)
    s.fails("TerminateWorkflowExecution", **f)
    s.fails("QueryWorkflow", execution=exe("probe-nope"), query={"query_type": "q"})
