"""Commands that fail their workflow task."""

from typing import Any

from probelib import (
    Ctx,
    Json,
    Observation,
    app_failure,
    cmd,
    cmd_activity,
    cmd_cancel,
    cmd_complete,
    cmd_fail,
    cmd_timer,
    exe,
    payload,
    payloads,
    sa,
)

from groups.commands import BIG, CAN, CAN_NEW, CHILD, SIG, UP, X1001, bad, refused

refused("type_unspecified", {"command_type": 0})
refused("type_unknown", {"command_type": 99})
refused("type_15", {"command_type": 15})
refused("empty_command", {})
for _k in [
    "SCHEDULE_ACTIVITY_TASK",
    "START_TIMER",
    "COMPLETE_WORKFLOW_EXECUTION",
    "FAIL_WORKFLOW_EXECUTION",
    "REQUEST_CANCEL_ACTIVITY_TASK",
    "CANCEL_TIMER",
    "CANCEL_WORKFLOW_EXECUTION",
    "REQUEST_CANCEL_EXTERNAL_WORKFLOW_EXECUTION",
    "RECORD_MARKER",
    "CONTINUE_AS_NEW_WORKFLOW_EXECUTION",
    "START_CHILD_WORKFLOW_EXECUTION",
    "SIGNAL_EXTERNAL_WORKFLOW_EXECUTION",
    "UPSERT_WORKFLOW_SEARCH_ATTRIBUTES",
    "PROTOCOL_MESSAGE",
    "MODIFY_WORKFLOW_PROPERTIES",
    "SCHEDULE_NEXUS_OPERATION",
    "REQUEST_CANCEL_NEXUS_OPERATION",
]:
    if _k != "START_CHILD_WORKFLOW_EXECUTION":  # there the real server panics
        refused("attributes_missing__" + _k.lower(), {"command_type": "COMMAND_TYPE_" + _k})
    refused("attributes_empty__" + _k.lower(), cmd(_k))
refused(
    "attributes_of_other_type",
    {"command_type": "COMMAND_TYPE_START_TIMER", "record_marker_command_attributes": {"marker_name": "m"}},
)
refused("good_then_bad_applies_nothing", cmd_timer("one"), cmd("START_TIMER", timer_id=""))
refused("command_after_close", cmd_complete("x"), cmd_timer())
refused("two_closes", cmd_complete("x"), cmd_fail())
refused("close_then_bad", cmd_complete("x"), cmd("START_TIMER", timer_id=""))


# ---- activities


def act(name: str, **kw: Any) -> None:
    refused("activity_" + name, make=lambda c, w, q: [cmd_activity(q, **kw)])


act("id_missing", activity_id=None)
act("id_1001", activity_id=X1001)
act("type_missing", activity_type=None)
act("type_empty", activity_type={})
act("type_1001", activity_type={"name": X1001})
act("queue_missing", task_queue=None)
act("queue_empty", task_queue={})
act("queue_1001", task_queue={"name": X1001})
act("queue_reserved", task_queue={"name": "/_sys/abc"})
act("queue_sticky", task_queue={"name": "s", "kind": "TASK_QUEUE_KIND_STICKY"})
act("no_timeouts", start_to_close_timeout=None)
act("only_schedule_to_start", start_to_close_timeout=None, schedule_to_start_timeout="5s")
act("only_heartbeat", start_to_close_timeout=None, heartbeat_timeout="5s")
act("zero_timeouts", start_to_close_timeout="0s", schedule_to_close_timeout="0s")
for _f in ("start_to_close_timeout", "schedule_to_close_timeout", "schedule_to_start_timeout", "heartbeat_timeout"):
    act("negative_" + _f, **{_f: "-1s"})
act("retry_coefficient_half", retry_policy={"backoff_coefficient": 0.5})
act("retry_initial_negative", retry_policy={"initial_interval": "-1s"})
act("retry_maximum_below_initial", retry_policy={"initial_interval": "10s", "maximum_interval": "1s"})
act("retry_attempts_negative", retry_policy={"maximum_attempts": -1})
act("retry_bad_timeout_name", retry_policy={"non_retryable_error_types": ["TemporalTimeout:Nope"]})
act("input_over_2_mib", input=BIG)
act("priority_negative", priority={"priority_key": -1})
act("fairness_key_65", priority={"fairness_key": "k" * 65})
refused("activity_duplicate_in_task", make=lambda c, w, q: [cmd_activity(q), cmd_activity(q)])
refused(
    "activity_summary_401", {**cmd_activity("q"), "user_metadata": {"summary": payload(b"x" * 401, "binary/plain")}}
)


def second_task(name: str, first: Any, second: Any, then: Any = None) -> None:
    """`second` answers a second task, after `first` was applied."""

    def fn(c: Ctx) -> Observation:
        wid, tq, run = c.new()
        c.complete(c.poll_wft(tq), *first(c, wid, tq))
        if then:
            then(c, wid, tq)
        c.call("SignalWorkflowExecution", workflow_execution=exe(wid), signal_name="s")
        n = len(c.events(wid)) + 1
        o = c.complete_obs(c.poll_wft(tq), *second(c, wid, tq))
        return {"answer": o, "events": c.full([e for e in c.events(wid) if e.event_id > n])}

    bad.add(name, fn)


second_task(
    "activity_duplicate_of_pending",
    lambda c, w, q: [cmd_activity(c.id("atq"))],
    lambda c, w, q: [cmd_activity(c.id("atq"))],
)
second_task(
    "cancel_activity_unknown",
    lambda c, w, q: [cmd_timer()],
    lambda c, w, q: [cmd("REQUEST_CANCEL_ACTIVITY_TASK", scheduled_event_id=5)],
)
second_task(
    "cancel_activity_id_too_big",
    lambda c, w, q: [cmd_timer()],
    lambda c, w, q: [cmd("REQUEST_CANCEL_ACTIVITY_TASK", scheduled_event_id=5000)],
)
second_task(
    "cancel_activity_not_started",
    lambda c, w, q: [cmd_activity(c.id("atq"))],
    lambda c, w, q: [cmd("REQUEST_CANCEL_ACTIVITY_TASK", scheduled_event_id=5)],
)
second_task(
    "cancel_activity_twice_in_task",
    lambda c, w, q: [cmd_activity(c.id("atq"))],
    lambda c, w, q: [cmd("REQUEST_CANCEL_ACTIVITY_TASK", scheduled_event_id=5)] * 2,
)
refused(
    "cancel_activity_same_task",
    make=lambda c, w, q: [cmd_activity(c.id("atq")), cmd("REQUEST_CANCEL_ACTIVITY_TASK", scheduled_event_id=5)],
)
refused("cancel_activity_id_0", cmd("REQUEST_CANCEL_ACTIVITY_TASK", scheduled_event_id=0))
refused("cancel_activity_id_negative", cmd("REQUEST_CANCEL_ACTIVITY_TASK", scheduled_event_id=-1))


# ---- timers


refused("timer_id_missing", cmd("START_TIMER", start_to_fire_timeout="5s"))
refused("timer_id_1001", cmd_timer(X1001))
refused("timer_timeout_negative", cmd_timer("t", "-1s"))
refused("timer_timeout_huge", cmd_timer("t", "315576000000s"))
refused("timer_duplicate_in_task", cmd_timer(), cmd_timer())
second_task("timer_duplicate_of_pending", lambda c, w, q: [cmd_timer()], lambda c, w, q: [cmd_timer()])
refused("cancel_timer_unknown", cmd("CANCEL_TIMER", timer_id="nope"))
refused("cancel_timer_id_missing", cmd("CANCEL_TIMER"))
refused("cancel_timer_id_1001", cmd("CANCEL_TIMER", timer_id=X1001))
second_task(
    "cancel_timer_already_fired",
    lambda c, w, q: [cmd_timer("t", "1s")],
    lambda c, w, q: [cmd("CANCEL_TIMER", timer_id="t")],
    then=lambda c, w, q: c.wait_event(w, "TimerFired"),
)
second_task(
    "cancel_timer_twice", lambda c, w, q: [cmd_timer()], lambda c, w, q: [cmd("CANCEL_TIMER", timer_id="t")] * 2
)


# ---- closing


refused("fail_without_failure", cmd("FAIL_WORKFLOW_EXECUTION"))
refused("complete_over_2_mib", cmd("COMPLETE_WORKFLOW_EXECUTION", result=BIG))
refused("fail_over_2_mib", cmd("FAIL_WORKFLOW_EXECUTION", failure=app_failure("x" * 2097153)))
refused("cancel_without_request", cmd_cancel())
refused("cancel_over_2_mib", cmd("CANCEL_WORKFLOW_EXECUTION", details=BIG))


# ---- other workflows
refused("signal_execution_missing", cmd(SIG, signal_name="s"))
refused("signal_workflow_id_missing", cmd(SIG, signal_name="s", execution={}))
refused("signal_name_missing", cmd(SIG, execution=exe("w")))
refused("signal_name_1001", cmd(SIG, execution=exe("w"), signal_name=X1001))
refused("signal_workflow_id_1001", cmd(SIG, execution=exe(X1001), signal_name="s"))
refused("signal_run_id_malformed", cmd(SIG, execution=exe("w", "abc"), signal_name="s"))
refused("signal_namespace_unknown", cmd(SIG, execution=exe("w"), signal_name="s", namespace="probe-nope"))
refused("signal_input_over_2_mib", cmd(SIG, execution=exe("w"), signal_name="s", input=BIG))
refused("cancel_external_workflow_id_missing", cmd(CAN))
refused("cancel_external_workflow_id_1001", cmd(CAN, workflow_id=X1001))
refused("cancel_external_run_id_malformed", cmd(CAN, workflow_id="w", run_id="abc"))
refused("cancel_external_namespace_unknown", cmd(CAN, workflow_id="w", namespace="probe-nope"))
refused(
    "cancel_child_started_in_same_task",
    make=lambda c, w, q: [
        cmd(CHILD, workflow_id=w + "-child", workflow_type={"name": "t"}, task_queue={"name": q}),
        cmd(CAN, workflow_id=w + "-child", child_workflow_only=True),
    ],
)


def child(name: str, **kw: Any) -> None:
    def make(c: Ctx, w: Any, q: str) -> list[Any]:
        a: Json = dict(
            workflow_id=c.id("child"), workflow_type={"name": "child-type"}, task_queue={"name": c.id("ctq")}
        )
        a.update(kw)
        return [cmd(CHILD, **a)]

    refused("child_" + name, make=make)


child("workflow_id_missing", workflow_id=None)
child("workflow_id_1001", workflow_id=X1001)
child("type_missing", workflow_type=None)
child("type_1001", workflow_type={"name": X1001})
child("queue_1001", task_queue={"name": X1001})
child("namespace_unknown", namespace="probe-nope")
child("run_timeout_negative", workflow_run_timeout="-1s")
child("execution_timeout_negative", workflow_execution_timeout="-1s")
child("task_timeout_negative", workflow_task_timeout="-1s")
child("retry_coefficient_half", retry_policy={"backoff_coefficient": 0.5})
child("cron_bad", cron_schedule="nope")
child("search_attribute_unknown", search_attributes=sa(Nope="x"))
child("search_attribute_wrong_type", search_attributes=sa(CI="x"))
child("parent_close_policy_unknown", parent_close_policy=9)
child("reuse_policy_unknown", workflow_id_reuse_policy=9)
child("reuse_policy_terminate_if_running", workflow_id_reuse_policy="WORKFLOW_ID_REUSE_POLICY_TERMINATE_IF_RUNNING")
child("input_over_2_mib", input=BIG)
child("memo_over_2_mib", memo={"fields": {"m": payload(b"x" * 2097153, "binary/plain")}})
child("priority_negative", priority={"priority_key": -1})


# ---- continue as new


def continued(name: str, **kw: Any) -> None:
    def make(c: Ctx, w: Any, q: str) -> list[Any]:
        a: Json = dict(workflow_type={"name": "probe-type"}, task_queue={"name": q})
        a.update(kw)
        return [cmd(CAN_NEW, **a)]

    refused("continue_as_new_" + name, make=make)


continued("type_1001", workflow_type={"name": X1001})
continued("queue_1001", task_queue={"name": X1001})
continued("run_timeout_negative", workflow_run_timeout="-1s")
continued("task_timeout_negative", workflow_task_timeout="-1s")
continued("retry_coefficient_half", retry_policy={"backoff_coefficient": 0.5})
continued("cron_bad", cron_schedule="nope")
continued("backoff_negative", backoff_start_interval="-1s")
continued("search_attribute_unknown", search_attributes=sa(Nope="x"))
continued("search_attribute_wrong_type", search_attributes=sa(CI="x"))
continued("input_over_2_mib", input=BIG)
continued("initiator_unknown", initiator=9)


# ---- markers, search attributes, properties, messages, nexus


refused("marker_name_missing", cmd("RECORD_MARKER", details={"d": payloads("x")}))
refused("marker_name_1001", cmd("RECORD_MARKER", marker_name=X1001))
refused("marker_over_2_mib", cmd("RECORD_MARKER", marker_name="m", details={"d": BIG}))
refused("upsert_no_fields", cmd(UP, search_attributes={}))
refused("upsert_unknown", cmd(UP, search_attributes=sa(Nope="x")))
refused("upsert_wrong_type", cmd(UP, search_attributes=sa(CI="abc")))
refused("upsert_system", cmd(UP, search_attributes=sa(WorkflowId="abc")))
refused("upsert_close_time", cmd(UP, search_attributes=sa(CloseTime="2024-01-01T00:00:00Z")))
refused("upsert_value_over_2_kib", cmd(UP, search_attributes=sa(CK="x" * 2049)))
refused("properties_memo_empty", cmd("MODIFY_WORKFLOW_PROPERTIES", upserted_memo={}))
refused(
    "properties_memo_over_2_mib",
    cmd("MODIFY_WORKFLOW_PROPERTIES", upserted_memo={"fields": {"k": payload(b"x" * 2097153, "binary/plain")}}),
)
refused("message_unknown", cmd("PROTOCOL_MESSAGE", message_id="nope"))
NX = "SCHEDULE_NEXUS_OPERATION"
refused("nexus_endpoint_missing", cmd(NX, service="s", operation="o"))
refused("nexus_endpoint_unknown", cmd(NX, endpoint="probe-nope", service="s", operation="o"))
refused("nexus_service_missing", cmd(NX, endpoint="probe-nope", operation="o"))
refused("nexus_operation_missing", cmd(NX, endpoint="probe-nope", service="s"))
refused("nexus_cancel_unknown", cmd("REQUEST_CANCEL_NEXUS_OPERATION", scheduled_event_id=5))


@bad.probe
def first_bad_then_good(c: Ctx) -> Observation:
    """A bad answer costs the task; the next attempt can be answered well."""
    wid, tq, run = c.new()
    o = c.complete_obs(c.poll_wft(tq), cmd("START_TIMER", timer_id=""))
    t = c.poll_wft(tq)
    o2 = c.complete_obs(t, cmd_timer())
    return {"bad": o, "attempt": t.attempt, "good": o2, "history": c.history(wid)}


@bad.probe
def bad_twice(c: Ctx) -> Observation:
    """A second bad answer in a row leaves no event."""
    wid, tq, run = c.new(workflow_task_timeout="2s")
    c.complete_obs(c.poll_wft(tq), cmd("START_TIMER", timer_id=""))
    t = c.poll_wft(tq)
    o2 = c.complete_obs(t, cmd("START_TIMER", timer_id=""))
    d = c.describe(wid).pending_workflow_task
    return {"second": o2, "history": c.history(wid), "pending_attempt_at_least_2": d.attempt >= 2}


@bad.probe
def bad_with_buffered_signal(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    c.call("SignalWorkflowExecution", workflow_execution=exe(wid), signal_name="s")
    o = c.complete_obs(t, cmd("START_TIMER", timer_id=""))
    t2 = c.poll_wft(tq)
    return {"answer": o, "attempt": t2.attempt, "history": c.history(wid)}
