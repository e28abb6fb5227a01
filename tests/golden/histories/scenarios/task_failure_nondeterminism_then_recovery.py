"""Changed workflow code fails the replay (NON_DETERMINISTIC_ERROR); the old code goes on."""

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow

change_once: set[str] = set()


@activity.defn
async def step_one() -> None:
    pass


@workflow.defn
class Changes:
    def __init__(self) -> None:
        self.go = False

    @workflow.run
    async def run(self) -> str:
        id = workflow.info().workflow_id
        if id in change_once:
            change_once.remove(id)
            await workflow.sleep(secs(0.01))
        else:
            await workflow.execute_activity(step_one, start_to_close_timeout=secs(10))
        await workflow.wait_condition(lambda: self.go)
        return "same code as ever"

    @workflow.signal
    def proceed(self) -> None:
        self.go = True


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Changes], [step_one], sticky=False):
        handle = await ctx.start(Changes.run)
        await ctx.wait_idle(handle, 2)
        change_once.add(ctx.wid())
        await handle.signal(Changes.proceed)
        result = await handle.result()
    return [("main", handle)], {"result": result}
