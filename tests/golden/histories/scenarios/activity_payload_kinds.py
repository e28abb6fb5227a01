"""None, bytes, lists and several arguments as activity inputs and results."""

from typing import Any

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow


@activity.defn
async def nothing(a: object, b: list[Any], c: dict[str, Any]) -> None:
    return None


@activity.defn
async def some_bytes(data: bytes) -> bytes:
    return data + b"!"


@workflow.defn
class Kinds:
    @workflow.run
    async def run(self) -> list[Any]:
        none = await workflow.execute_activity(
            nothing, args=[None, [1, "zwei", 3.5], {"k": True}], start_to_close_timeout=secs(10)
        )
        data = await workflow.execute_activity(some_bytes, b"abc", start_to_close_timeout=secs(10))
        return [none, data.decode()]


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Kinds], [nothing, some_bytes]):
        handle = await ctx.start(Kinds.run)
        result = await handle.result()
    return [("main", handle)], {"result": result}
