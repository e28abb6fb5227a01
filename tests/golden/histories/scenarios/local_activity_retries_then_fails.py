"""A local activity's attempts and last failure are kept in its marker."""

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow
from temporalio.common import RetryPolicy
from temporalio.exceptions import ApplicationError


@activity.defn
async def hopeless() -> None:
    raise ApplicationError("no use", type="Hopeless")


@workflow.defn
class LocalFails:
    @workflow.run
    async def run(self) -> str:
        try:
            await workflow.execute_local_activity(
                hopeless,
                schedule_to_close_timeout=secs(5),
                retry_policy=RetryPolicy(initial_interval=secs(0.01), maximum_attempts=3),
            )
        except ApplicationError as err:
            return err.message
        return "?"


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([LocalFails], [hopeless]):
        handle = await ctx.start(LocalFails.run)
        result = await handle.result()
    return [("main", handle)], {"result": result}
