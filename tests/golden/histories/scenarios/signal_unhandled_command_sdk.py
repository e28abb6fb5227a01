"""UNHANDLED_COMMAND seen through the SDK: a local activity has the workflow signalled before it completes."""

from typing import Any

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow

contexts: dict[str | None, Any] = {}


@activity.defn
async def signal_once() -> None:
    ctx = contexts.pop(activity.info().workflow_id, None)
    if ctx:  # the task that this runs in will be refused, and this run again
        await ctx.client.get_workflow_handle(ctx.wid()).signal("add", 5)


@workflow.defn
class Completes:
    def __init__(self) -> None:
        self.values: list[Any] = []

    @workflow.run
    async def run(self) -> list[Any]:
        await workflow.execute_local_activity(signal_once, start_to_close_timeout=secs(5))
        return self.values

    @workflow.signal
    def add(self, value: int) -> None:
        self.values.append(value)


async def run(ctx: Ctx) -> Outcome:
    contexts[ctx.wid()] = ctx
    async with ctx.worker([Completes], [signal_once]):
        handle = await ctx.start(Completes.run)
        result = await handle.result()
    return [("main", handle)], {"result": result}
