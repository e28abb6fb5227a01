"""Reject conditions NOT_OPEN and NOT_COMPLETED_CLEANLY on a completed and a terminated workflow."""

from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow
from temporalio.client import WorkflowQueryRejectedError
from temporalio.common import QueryRejectCondition


@workflow.defn
class Asked:
    @workflow.run
    async def run(self, stay: bool) -> str:
        await workflow.wait_condition(lambda: not stay)
        return "done"

    @workflow.query
    def read(self) -> str:
        return "an answer"


async def run(ctx: Ctx) -> Outcome:
    async def ask(handle: Any, condition: Any) -> Any:
        try:
            return await handle.query(Asked.read, reject_condition=condition)
        except WorkflowQueryRejectedError as err:
            return f"rejected: {err.status.name if err.status else None}"

    async with ctx.worker([Asked]):
        good = await ctx.start(Asked.run, False, label="good")
        await good.result()
        ended = await ctx.start(Asked.run, True, label="ended")
        await ctx.wait_idle(ended, 1)
        open_answers = [await ask(ended, c) for c in QueryRejectCondition]
        await ended.terminate("no more")
        facts = {
            "open": open_answers,
            "good": [await ask(good, c) for c in QueryRejectCondition],
            "ended": [await ask(ended, c) for c in QueryRejectCondition],
        }
    return [("good", good), ("ended", ended)], facts
