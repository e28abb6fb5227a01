"""Timeouts, retry policy, memo, search attributes, priority and summaries of a child as its start records them."""

from datetime import timedelta

from harness import Ctx, Outcome, secs
from temporalio import workflow
from temporalio.common import (
    Priority,
    RetryPolicy,
    SearchAttributeKey,
    SearchAttributePair,
    TypedSearchAttributes,
    WorkflowIDReusePolicy,
)


@workflow.defn
class Child:
    @workflow.run
    async def run(self, value: str) -> str:
        return value


@workflow.defn
class Parent:
    @workflow.run
    async def run(self, child_id: str, queue: str) -> str:
        return await workflow.execute_child_workflow(
            Child.run,
            "in",
            id=child_id,
            task_queue=queue,
            execution_timeout=secs(300),
            run_timeout=secs(200),
            task_timeout=secs(7),
            id_reuse_policy=WorkflowIDReusePolicy.REJECT_DUPLICATE,
            retry_policy=RetryPolicy(initial_interval=timedelta(seconds=3), maximum_attempts=2),
            memo={"note": "for the child", "n": 3},
            search_attributes=TypedSearchAttributes(
                [
                    SearchAttributePair(SearchAttributeKey.for_keyword("CustomKeywordField"), "child"),
                    SearchAttributePair(SearchAttributeKey.for_int("CustomIntField"), 5),
                ]
            ),
            static_summary="child summary",
            static_details="child details",
            priority=Priority(priority_key=2),
        )


async def run(ctx: Ctx) -> Outcome:
    queue = ctx.new_tq("child")
    async with ctx.worker([Parent]):
        handle = await ctx.start(Parent.run, ctx.wid("child"), queue)
        await ctx.wait_idle(handle, 2)
        async with ctx.worker([Child], tq=queue):
            result = await handle.result()
    return [("parent", handle), ("child", await ctx.current("child"))], {"result": result}
