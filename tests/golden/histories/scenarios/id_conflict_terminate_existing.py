"""TERMINATE_EXISTING: the old run is terminated by the server, the new one starts."""

from harness import Ctx, Outcome
from temporalio import workflow
from temporalio.common import WorkflowIDConflictPolicy


@workflow.defn
class Once:
    @workflow.run
    async def run(self, wait: bool) -> str:
        await workflow.wait_condition(lambda: not wait)
        return "new run"


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Once]):
        one = await ctx.start(Once.run, True)
        await ctx.wait_idle(one, 1)
        two = await ctx.start(Once.run, False, id_conflict_policy=WorkflowIDConflictPolicy.TERMINATE_EXISTING)
        result = await two.result()
    return [("run 1", (one.id, one.result_run_id)), ("run 2", (two.id, two.result_run_id))], {"result": result}
