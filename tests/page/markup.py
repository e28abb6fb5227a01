"""Workflows that put markup into every field that users fill."""

from collections.abc import Sequence
from datetime import timedelta

from temporalio import activity, workflow
from temporalio.common import RawValue, RetryPolicy
from temporalio.exceptions import ActivityError, ApplicationError

TIMEOUT = timedelta(minutes=10)


def marked(field: str) -> str:
    """Returns text that leaves an attribute, an element and an address unless the page escapes it.

    It ends with a mark that turns the writing direction. `views.ts` builds the same text.
    """
    elements = "</textarea></title><img data-injected src=x onerror=alert(1)><script>alert(1)</script>"
    return f"{field}\"'>{elements}&a=%2F#/../\u202e"


@activity.defn(name=marked("activity-type"))
async def fail(text: str) -> None:
    activity.heartbeat(marked("heartbeat"))
    cause = ApplicationError(marked("cause"))
    raise ApplicationError(marked("failure"), marked("failure-details"), type=marked("failure-type")) from cause


@workflow.defn(name=marked("workflow-type"))
class Marked:
    """Ends or waits in the way that its first argument names."""

    @workflow.run
    async def run(self, way: str, text: str) -> str:
        workflow.set_current_details(marked("current-details"))
        if way == "fails":
            try:
                await self.call(RetryPolicy(maximum_attempts=1))
            except ActivityError as error:
                raise ApplicationError(marked("workflow-failure")) from error
        if way == "retries":
            await self.call(RetryPolicy(initial_interval=timedelta(hours=1)))
        if way == "sleeps":
            await workflow.sleep(timedelta(days=1), summary=marked("timer-summary"))
        if way == "breaks":
            raise ValueError(marked("task-failure"))
        if way == "parent":
            await workflow.execute_child_workflow(Marked.run, args=["sleeps", text], id=marked("child"))
        return marked("result")

    async def call(self, retry: RetryPolicy) -> None:
        await workflow.execute_activity(
            fail,
            marked("activity-input"),
            activity_id=marked("activity-id"),
            summary=marked("activity-summary"),
            start_to_close_timeout=TIMEOUT,
            retry_policy=retry,
        )

    @workflow.signal(dynamic=True)
    def any_signal(self, name: str, args: Sequence[RawValue]) -> None:
        pass

    @workflow.query(name=marked("query-name"))
    def answer(self) -> str:
        return marked("query-result")

    @workflow.update(name=marked("update-name"))
    def change(self, text: str) -> str:
        return marked("update-result")
