"""A summary given to an activity is kept on its Scheduled event."""

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow


@activity.defn
async def noted() -> None:
    pass


@workflow.defn
class Summaries:
    @workflow.run
    async def run(self) -> None:
        await workflow.execute_activity(noted, start_to_close_timeout=secs(10), summary="what this one does")
        await workflow.sleep(secs(0.05), summary="why we wait")


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Summaries], [noted]):
        handle = await ctx.start(Summaries.run, static_summary="the summary", static_details="some\n*details*")
        await handle.result()
    described = await handle.describe()
    return [("main", handle)], {
        "summary": await described.static_summary(),
        "details": await described.static_details(),
    }
