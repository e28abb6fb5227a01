"""Workflow tasks."""

from probelib import Json, RpcFail, app_failure, cmd, cmd_activity, cmd_complete, cmd_timer, exe, payloads
from watch import Watch

from situations import CLOSE_EVENT, SITUATIONS, WF, situation, sticky


@situation
def task_started(s: Watch) -> None:
    wid, tq, run = s.new()
    s.poll_wft(tq)
    s.tell(wid, run)


@situation
def task_completed_with_everything(s: Watch) -> None:
    wid, tq, run = s.new()
    name, attributes = sticky(s, tq)
    s.complete(
        s.poll_wft(tq),
        sticky_attributes=attributes,
        binary_checksum="b",
        sdk_metadata={"sdk_name": "s", "sdk_version": "1", "core_used_flags": [1], "lang_used_flags": [2]},
        metering_metadata={"nonfirst_local_activity_execution_attempts": 1},
    )
    s.tell(wid, run)


UNVERSIONED = {"build_id": "b", "worker_versioning_mode": "WORKER_VERSIONING_MODE_UNVERSIONED"}


def tasks_of_worker(name: str, deployment: Json | None) -> None:
    """What the SDKs send along when versioning is off."""
    poll: Json = {"worker_version_capabilities": {"build_id": "b"}, "deployment_options": deployment}
    stamp: Json = {"worker_version_stamp": {"build_id": "b"}, "deployment_options": deployment}

    def fn(s: Watch) -> None:
        wid, tq, run = s.new()
        sticky_name, attributes = sticky(s, tq)
        s.complete(
            s.poll_wft(tq, **poll),
            cmd_activity(tq, header={}, input={}),
            sticky_attributes=attributes,
            capabilities={"discard_speculative_workflow_task_with_events": True},
            metering_metadata={},
            sdk_metadata={"sdk_name": "s", "sdk_version": "1"},
            **stamp,
        )
        t = s.poll_act(tq, **poll)
        s.tell(wid, run)
        s.call(
            "RespondActivityTaskCompleted",
            task_token=t.task_token,
            result=payloads("r"),
            worker_version={"build_id": "b"},
            deployment_options=deployment,
        )
        s.tell(wid, run, "Running")
        s.complete(s.poll_wft(tq, **poll), cmd_complete("r"), sdk_metadata={}, metering_metadata={}, **stamp)
        s.tell(wid, run, "Completed")
        s.call("DescribeTaskQueue", task_queue={"name": tq}, task_queue_type=WF)

    SITUATIONS["worker_" + name] = fn


tasks_of_worker("as_the_sdks_are", None)
tasks_of_worker("with_build_id_in_deployment_options", UNVERSIONED)
tasks_of_worker("with_unversioned_deployment", dict(UNVERSIONED, deployment_name="d"))


@situation
def task_completed_with_empty_messages(s: Watch) -> None:
    wid, tq, run = s.new()
    s.complete(s.poll_wft(tq), sdk_metadata={}, metering_metadata={}, capabilities={})
    s.tell(wid, run)


@situation
def task_failed(s: Watch) -> None:
    wid, tq, run = s.new()
    s.call("RespondWorkflowTaskFailed", task_token=s.poll_wft(tq).task_token, failure=app_failure(), identity="me")
    s.tell(wid, run)
    t = s.poll_wft(tq)
    s.tell(wid, run)
    s.call(
        "RespondWorkflowTaskFailed", task_token=t.task_token, cause="WORKFLOW_TASK_FAILED_CAUSE_NON_DETERMINISTIC_ERROR"
    )
    s.poll_wft(tq)


@situation
def task_failed_by_bad_command(s: Watch) -> None:
    wid, tq, run = s.new()
    try:
        s.complete(s.poll_wft(tq), cmd("START_TIMER", timer_id=""))
    except RpcFail:
        pass
    s.tell(wid, run)


@situation
def task_timed_out(s: Watch) -> None:
    wid, tq, run = s.new(workflow_task_timeout="1s")
    s.poll_wft(tq)
    s.wait_event(wid, "WorkflowTaskTimedOut")
    s.tell(wid, run)


@situation
def task_inline(s: Watch) -> None:
    """The next task comes with the answer to the last one."""
    wid, tq, run = s.new()
    r = s.complete(s.poll_wft(tq), return_new_workflow_task=True, force_create_new_workflow_task=True)
    s.complete(r.workflow_task, cmd_timer())
    s.tell(wid, run)


@situation
def task_on_sticky_queue(s: Watch) -> None:
    wid, tq, run = s.new()
    name, attributes = sticky(s, tq)
    s.complete(s.poll_wft(tq), cmd_timer(), sticky_attributes=attributes)
    p = s.bg(s.poll_wft, name, sticky_of=tq)  # a queue that nobody polls is passed over
    s.sleep(0.5)
    s.signal(wid)
    s.complete(p.get(), sticky_attributes=attributes)
    s.tell(wid, run)
    s.call("ResetStickyTaskQueue", execution=exe(wid, run))
    s.signal(wid)
    s.poll_wft(tq)


@situation
def task_with_history_in_pages(s: Watch) -> None:
    wid, tq, run = s.new()
    with s.quietly():
        s.signals(wid, 280)
    t = s.poll_wft(tq)
    assert t.next_page_token
    s.call("GetWorkflowExecutionHistory", execution=exe(wid, run), next_page_token=t.next_page_token)


@situation
def polls_without_a_task(s: Watch) -> None:
    tq, other = s.id("tq"), s.id("sticky")
    for b in [
        s.bg(s.no_wft, tq, timeout=8),
        s.bg(s.no_act, tq, timeout=8),
        s.bg(s.no_wft, tq, timeout=8, task_queue={"name": other, "kind": "TASK_QUEUE_KIND_STICKY", "normal_name": tq}),
    ]:
        b.get()


@situation
def history_waits(s: Watch) -> None:
    wid, tq, run = s.new()
    f: Json = dict(execution=exe(wid, run), wait_new_event=True, timeout=4)
    r = s.call("GetWorkflowExecutionHistory", **f)
    s.call("GetWorkflowExecutionHistory", next_page_token=r.next_page_token, **f)  # nothing comes
    s.call("GetWorkflowExecutionHistory", history_event_filter_type=CLOSE_EVENT, **f)
    s.signal(wid)
    s.signal(wid)
    s.call("GetWorkflowExecutionHistory", execution=exe(wid, run), maximum_page_size=1)
    s.call("GetWorkflowExecutionHistoryReverse", execution=exe(wid, run), maximum_page_size=1)
