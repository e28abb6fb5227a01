"""DescribeWorkflowExecution shows a running child of the parent, and the parent of the child."""

from typing import Any

from harness import Ctx, Outcome, c_child, c_complete
from temporalio.api.enums.v1 import ParentClosePolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    queue = ctx.new_tq("child")
    parent = await raw.start("parent", "Parent")
    await raw.step(
        c_child(ctx, ctx.wid("child"), tq=queue, parent_close_policy=ParentClosePolicy.PARENT_CLOSE_POLICY_ABANDON)
    )
    ctx.started("child")
    await raw.step()
    child = await ctx.current("child")
    (pending,) = (await ctx.describe(parent)).pending_children
    info = (await ctx.describe(child)).workflow_execution_info
    facts: dict[str, Any] = {
        "pending": [
            pending.workflow_id,
            pending.run_id == child.run_id,
            pending.workflow_type_name,
            pending.initiated_id,
            ParentClosePolicy.Name(pending.parent_close_policy),
        ],
        "parent": [info.parent_execution.workflow_id, info.parent_execution.run_id == parent.run_id],
        "root": [info.root_execution.workflow_id, info.root_execution.run_id == parent.run_id],
    }
    await raw.complete(await raw.poll(queue), c_complete())
    await raw.step(c_complete())
    facts["pending_after"] = len((await ctx.describe(parent)).pending_children)
    return [("parent", parent), ("child", child)], facts
