"""Priority and fairness of a workflow and of its activities, as recorded and as given to the worker."""

from typing import Any

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow
from temporalio.common import Priority


@activity.defn
async def note(label: str) -> list[Any]:
    p = activity.info().priority
    return [label, p.priority_key, p.fairness_key, p.fairness_weight]


@workflow.defn
class Priorities:
    @workflow.run
    async def run(self) -> list[Any]:
        inherited = await workflow.execute_activity(note, "inherited", start_to_close_timeout=secs(10))
        own = await workflow.execute_activity(
            note,
            "own",
            start_to_close_timeout=secs(10),
            priority=Priority(priority_key=5, fairness_key="b", fairness_weight=2.0),
        )
        p = workflow.info().priority
        return [inherited, own, [p.priority_key, p.fairness_key]]


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Priorities], [note], disable_eager_activity_execution=True):
        handle = await ctx.start(Priorities.run, priority=Priority(priority_key=1, fairness_key="a"))
        result = await handle.result()
    return [("main", handle)], {"result": result}
