"""DescribeWorkflowExecution."""

from probelib import Ctx, Observation, app_failure, cmd, cmd_activity, cmd_complete, cmd_timer, exe, payload, payloads

from groups.describe_history import NO_RUN, X1001, describe, history

for _n, _e in [
    ("execution_missing", None),
    ("workflow_id_missing", {}),
    ("run_id_only", {"run_id": NO_RUN}),
    ("unknown", {"workflow_id": "probe-nope"}),
    ("unknown_with_run", {"workflow_id": "probe-nope", "run_id": NO_RUN}),
    ("run_id_malformed", {"workflow_id": "probe-nope", "run_id": "abc"}),
    ("workflow_id_1001", {"workflow_id": X1001}),
]:
    describe.add(_n, lambda c, e=_e: c.err("DescribeWorkflowExecution", execution=e))
    if _n != "run_id_only":
        history.add("get_" + _n, lambda c, e=_e: c.err("GetWorkflowExecutionHistory", execution=e))
        history.add("reverse_" + _n, lambda c, e=_e: c.err("GetWorkflowExecutionHistoryReverse", execution=e))


@describe.probe
def run_of_other_workflow(c: Ctx) -> Observation:
    wid, _, run = c.new()
    wid2, _, run2 = c.new()
    return c.err("DescribeWorkflowExecution", execution=exe(wid, run2))


@describe.probe
def new_run(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    return c.norm(c.describe(wid))


@describe.probe
def new_run_by_run_id(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    return c.describe(wid) == c.describe(wid, run)


@describe.probe
def everything_set(c: Ctx) -> Observation:
    wid, tq, run = c.new(
        memo={"fields": {"m": payload("v")}},
        workflow_execution_timeout="100s",
        workflow_run_timeout="50s",
        workflow_task_timeout="5s",
        priority={"priority_key": 3},
        user_metadata={"summary": payload("s"), "details": payload("d")},
    )
    return c.norm(c.describe(wid))


@describe.probe
def task_started(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    c.poll_wft(tq)
    return c.norm(c.describe(wid).pending_workflow_task)


@describe.probe
def task_failed_once(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    c.call("RespondWorkflowTaskFailed", task_token=t.task_token, failure=app_failure(), identity="probe")
    return c.norm(c.describe(wid).pending_workflow_task)


@describe.probe
def idle(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    return c.norm(c.describe(wid))


@describe.probe
def activity_scheduled(c: Ctx) -> Observation:
    tq2 = c.id("atq")
    wid, tq, run = c.started(cmd_activity(tq2, input=payloads("in"), heartbeat_timeout="5s"))
    return c.norm(list(c.describe(wid).pending_activities))


@describe.probe
def activity_started(c: Ctx) -> Observation:
    tq2 = c.id("atq")
    wid, tq, run = c.started(cmd_activity(tq2))
    c.poll_act(tq2)
    return c.norm(list(c.describe(wid).pending_activities))


@describe.probe
def activity_with_heartbeat(c: Ctx) -> Observation:
    tq2 = c.id("atq")
    wid, tq, run = c.started(cmd_activity(tq2, heartbeat_timeout="20s"))
    t = c.poll_act(tq2)
    c.call("RecordActivityTaskHeartbeat", task_token=t.task_token, details=payloads("half"), identity="probe-worker")
    return c.norm(list(c.describe(wid).pending_activities))


@describe.probe
def activity_between_attempts(c: Ctx) -> Observation:
    tq2 = c.id("atq")
    wid, tq, run = c.started(cmd_activity(tq2, retry_policy={"initial_interval": "100s"}))
    t = c.poll_act(tq2)
    c.call("RespondActivityTaskFailed", task_token=t.task_token, failure=app_failure("oops"), identity="probe-worker")
    return c.norm(list(c.describe(wid).pending_activities))


@describe.probe
def activity_cancel_requested(c: Ctx) -> Observation:
    tq2 = c.id("atq")
    wid, tq, run = c.started(cmd_activity(tq2))
    c.poll_act(tq2)
    c.call("SignalWorkflowExecution", workflow_execution=exe(wid), signal_name="s")
    c.complete(c.poll_wft(tq), cmd("REQUEST_CANCEL_ACTIVITY_TASK", scheduled_event_id=5))
    return c.norm(list(c.describe(wid).pending_activities))


@describe.probe
def child_pending(c: Ctx) -> Observation:
    child = c.id("child")
    wid, tq, run = c.started(
        cmd(
            "START_CHILD_WORKFLOW_EXECUTION",
            workflow_id=child,
            workflow_type={"name": "child-type"},
            task_queue={"name": c.id("ctq")},
        )
    )
    c.wait_event(wid, "ChildWorkflowExecutionStarted")
    d = c.describe(wid)
    k = c.describe(child)
    c.run_name(k.workflow_execution_info.execution.run_id, "child-run")
    return {"parent": c.norm(list(d.pending_children)), "child": c.n.msg(k.workflow_execution_info)}


@describe.probe
def completed(c: Ctx) -> Observation:
    wid, tq, run = c.closed("complete")
    return c.n.msg(c.describe(wid), drop=("execution_duration",))


@describe.probe
def terminated(c: Ctx) -> Observation:
    wid, tq, run = c.closed("terminate")
    return c.n.msg(c.describe(wid), drop=("execution_duration",))


@describe.probe
def timed_out(c: Ctx) -> Observation:
    wid, tq, run = c.closed("timeout", workflow_run_timeout="1s")
    return c.n.msg(c.describe(wid), drop=("execution_duration",))


@describe.probe
def completed_has_times(c: Ctx) -> Observation:
    wid, tq, run = c.closed("complete")
    i = c.describe(wid).workflow_execution_info
    d = i.execution_duration.ToTimedelta() - (i.close_time.ToDatetime() - i.execution_time.ToDatetime())
    return {
        "duration_is_close_minus_execution": abs(d.total_seconds()) < 0.005,
        "history_length": i.history_length,
        "transitions_over_0": i.state_transition_count > 0,
        "size_over_0": i.history_size_bytes > 0,
    }


@describe.probe
def running_counts(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    i = c.describe(wid).workflow_execution_info
    return {
        "history_length": i.history_length,
        "state_transitions": i.state_transition_count,
        "size_over_0": i.history_size_bytes > 0,
    }


@describe.probe
def state_transitions_of_hello_activity(c: Ctx) -> Observation:
    tq2 = c.id("atq")
    wid, tq, run = c.started(cmd_activity(tq2))
    t = c.poll_act(tq2)
    c.call("RespondActivityTaskCompleted", task_token=t.task_token, result=payloads("r"))
    c.complete(c.poll_wft(tq), cmd_complete("x"))
    i = c.describe(wid).workflow_execution_info
    return {"history_length": i.history_length, "state_transitions": i.state_transition_count}


@describe.probe
def sticky_shows_nothing_special(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    c.complete(
        c.poll_wft(tq),
        cmd_timer(),
        sticky_attributes={
            "worker_task_queue": {"name": c.id("sticky"), "kind": "TASK_QUEUE_KIND_STICKY", "normal_name": tq},
            "schedule_to_start_timeout": "10s",
        },
    )
    d = c.describe(wid)
    return {
        "config_queue": c.norm(d.execution_config.task_queue),
        "info_queue": c.norm(d.workflow_execution_info.task_queue),
    }


@describe.probe
def continued_as_new(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    c.complete(
        c.poll_wft(tq),
        cmd("CONTINUE_AS_NEW_WORKFLOW_EXECUTION", workflow_type={"name": "probe-type"}, task_queue={"name": tq}),
    )
    new = c.describe(wid)
    c.run_name(new.workflow_execution_info.execution.run_id)
    return {
        "old": c.n.msg(c.describe(wid, run), drop=("execution_duration",)),
        "first_run": c.norm(new.workflow_execution_info.first_run_id),
    }


@describe.probe
def auto_reset_points(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    c.complete(
        c.poll_wft(tq),
        cmd_timer(),
        binary_checksum="build-1",
        sdk_metadata={"sdk_name": "probe-sdk", "sdk_version": "1.2.3"},
    )
    return c.norm(c.describe(wid).workflow_execution_info.auto_reset_points)
