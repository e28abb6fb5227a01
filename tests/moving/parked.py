"""Parks workflows of the SDKs in each kind of wait on one server, and ends them on another."""

import time
from contextlib import suppress
from datetime import timedelta
from typing import Any

from api import Api, Refused, decode, encode, kind_of, require_equal, run_of, wait_for, wait_until
from temporalio.api.enums.v1 import PendingWorkflowTaskState
from temporalio.api.history.v1 import HistoryEvent
from workers import Workers

# The kinds of waits, and the results of their workflows.
RESULTS = {
    "timer": "timer",
    "signal": "go",
    "heartbeat": "attempt 2 resumed at 42",
    "backoff": "attempt 2",
    "token": "by token",
    "update": "go",
    "child": "child: go",
    "chain": "link 3",
    "retry": "attempt 2",
    "cron": "cron",
    "delay": "delay",
    "buffered": "first second",
}


class Waits:
    """The waits of one SDK. Those that end by themselves take `wait_s`."""

    def __init__(self, workers: Workers, sdk: str, wait_s: int) -> None:
        self.workers, self.sdk, self.wait_s = workers, sdk, wait_s
        self.first_runs: dict[str, str] = {}
        self.next_attempt_ms = 0

    def id(self, kind: str) -> str:
        return f"{self.sdk}-{kind}"

    def update(self, api: Api, stage: str) -> Any:
        return api.call(
            "UpdateWorkflowExecution",
            workflow_execution=run_of(self.id("update")),
            wait_policy={"lifecycle_stage": f"UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_{stage}"},
            request={"meta": {"update_id": "held"}, "input": {"name": "hold"}},
        )

    def start(self, api: Api) -> None:
        wait = timedelta(seconds=self.wait_s)
        options: dict[str, dict[str, Any]] = {
            "retry": {"retry_policy": {"initial_interval": wait}},
            "cron": {"cron_schedule": f"@every {self.wait_s}s"},
            "delay": {"workflow_start_delay": wait},
            "buffered": {"workflow_task_timeout": wait},
        }
        for kind in RESULTS:
            started = api.start(self.id(kind), self.sdk, kind, self.wait_s, 0, **options.get(kind, {}))
            self.first_runs[kind] = started.run_id

    def wait_until_parked(self, api: Api) -> None:
        """Each condition also holds after its wait has ended, because a busy machine may be that late."""
        api.wait_for_event(self.id("timer"), "TIMER_STARTED")
        for kind in ("signal", "update", "buffered", "child", "child-child"):
            self.wait_until_idle(api, self.id(kind))
        api.wait_for_event(self.id("child"), "CHILD_WORKFLOW_EXECUTION_STARTED")
        self.update(api, "ACCEPTED")
        wait_until(lambda: self.workers.token(self.id("token")))
        wait_for(lambda: len(api.rows(f"WorkflowId = '{self.id('chain')}'")), 3, "the links of the chain")
        self.wait_until_idle(api, self.id("chain"))
        wait_for(lambda: len(api.rows(f"WorkflowId = '{self.id('retry')}'")), 2, "the attempts of the workflow")

        def check_activities() -> None:
            for kind in ("heartbeat", "backoff"):
                assert api.kinds(self.id(kind)).count("ACTIVITY_TASK_SCHEDULED") >= 2, f"{kind} has not begun"
            for activity in api.describe(self.id("heartbeat")).pending_activities:
                require_equal(decode(activity.heartbeat_details), 42, "the heartbeat")
            for activity in api.describe(self.id("backoff")).pending_activities:
                require_equal(activity.attempt, 2, "the attempt")
                self.next_attempt_ms = activity.next_attempt_schedule_time.ToMilliseconds()

        wait_until(check_activities)
        self.wait_until_idle(api, self.id("child"))

    @staticmethod
    def wait_until_idle(api: Api, workflow_id: str) -> None:
        def check() -> None:
            assert "ACTIVITY_TASK_COMPLETED" in api.kinds(workflow_id), f"{workflow_id} has not run its activity"
            assert not api.describe(workflow_id).HasField("pending_workflow_task"), f"{workflow_id} has a task"

        wait_until(check)

    def buffer_a_signal(self, api: Api) -> None:
        """Takes a workflow task as a worker that then dies. The next signal waits for the end of that task."""
        name = self.id("buffered")
        api.call("ResetStickyTaskQueue", execution=run_of(name))
        api.signal(name, "first")

        def take_task() -> None:
            if (
                api.describe(name).pending_workflow_task.state
                != PendingWorkflowTaskState.PENDING_WORKFLOW_TASK_STATE_STARTED
            ):
                with suppress(Refused):
                    api.call("PollWorkflowTaskQueue", limit_s=5, task_queue={"name": self.sdk})
                raise AssertionError(f"the task of {name} is not started")

        wait_until(take_task)
        began = time.monotonic()
        api.signal(name, "second")
        signals = api.kinds(name).count("WORKFLOW_EXECUTION_SIGNALED")
        assert signals == 1 or time.monotonic() - began > self.wait_s / 2, "the second signal is not buffered"

    def wake(self, api: Api) -> None:
        token = self.workers.token(self.id("token"))
        api.call("RecordActivityTaskHeartbeat", task_token=token)
        api.call("RespondActivityTaskCompleted", task_token=token, result=encode("by token"))
        for kind in ("signal", "update", "child-child", "chain"):
            api.signal(self.id(kind))

    def require_results(self, api: Api) -> None:
        for kind, expected in RESULTS.items():
            result = api.result(self.id(kind), self.first_runs[kind], limit_s=self.wait_s + 90)
            require_equal(result, expected, f"the result of {self.id(kind)}")
            if kind == "cron":
                next_run = api.history(self.id(kind))[0].workflow_execution_started_event_attributes
                require_equal(next_run.first_execution_run_id, self.first_runs[kind], "the first run of the cron")
                assert next_run.continued_execution_run_id, "the cron has no next run"
                api.call("TerminateWorkflowExecution", workflow_execution=run_of(self.id(kind)))
        # The workflow is closed, so only the stored update can answer.
        require_equal(decode(self.update(api, "COMPLETED").outcome.success), "held until go", "the update")
        labels = {(name, label) for name, _, label in self.workers.lines()}
        missing = [(self.id(kind), label) for kind in RESULTS for label in ("before", "after")]
        require_equal([it for it in missing if it not in labels], [], "activities that never ran")
        self.require_nothing_early(api)

    def require_nothing_early(self, api: Api) -> None:
        def last(events: list[HistoryEvent], kind: str) -> int:
            return [event.event_time.ToMilliseconds() for event in events if kind_of(event) == kind][-1]

        def require_after(time_ms: int, due_ms: int, subject: str) -> None:
            assert time_ms + 1 >= due_ms, f"{self.id(subject)} went on {due_ms - time_ms} ms too early"

        events = api.history(self.id("timer"))
        require_after(last(events, "TIMER_FIRED"), last(events, "TIMER_STARTED") + self.wait_s * 1000, "timer")
        starts = [it for it in api.history(self.id("backoff")) if kind_of(it) == "ACTIVITY_TASK_STARTED"]
        require_after(starts[1].event_time.ToMilliseconds(), self.next_attempt_ms, "backoff")
        for kind, run_id in [("delay", ""), ("retry", ""), ("cron", self.first_runs["cron"])]:
            start, task = api.history(self.id(kind), run_id)[:2]
            delay_ms = start.workflow_execution_started_event_attributes.first_workflow_task_backoff.ToMilliseconds()
            assert delay_ms > 0, f"{self.id(kind)} has no delay"
            require_after(task.event_time.ToMilliseconds(), start.event_time.ToMilliseconds() + delay_ms, kind)
