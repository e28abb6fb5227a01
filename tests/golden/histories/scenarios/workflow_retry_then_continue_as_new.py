"""Continue-as-new under a retry policy: the attempt starts again at 1."""

from typing import Any

from harness import Ctx, Outcome, secs
from temporalio import workflow
from temporalio.common import RetryPolicy
from temporalio.exceptions import ApplicationError


@workflow.defn
class Mixed:
    @workflow.run
    async def run(self, continued: bool) -> list[Any]:
        info = workflow.info()
        if not continued and info.attempt == 1:
            raise ApplicationError("retry me", type="Retry")
        if not continued:
            workflow.continue_as_new(True)
        return [info.attempt, bool(workflow.get_last_failure())]


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Mixed]):
        handle = await ctx.start(Mixed.run, False, retry_policy=RetryPolicy(initial_interval=secs(1.2)))
        result = await handle.result()
    return await ctx.chain(handle), {"result": result}
