"""REJECT_DUPLICATE and ALLOW_DUPLICATE_FAILED_ONLY against a completed workflow's id."""

from harness import Ctx, Outcome, c_child, c_complete
from temporalio.api.enums.v1 import WorkflowIdReusePolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    queue = ctx.new_tq("child")
    done = await raw.start("done", tq=queue)
    await raw.complete(await raw.poll(queue), c_complete())
    parent = await raw.start("parent", "Parent")
    await raw.step(
        c_child(ctx, done.id, workflow_id_reuse_policy=WorkflowIdReusePolicy.WORKFLOW_ID_REUSE_POLICY_REJECT_DUPLICATE)
    )
    await raw.step(
        c_child(
            ctx,
            done.id,
            workflow_id_reuse_policy=WorkflowIdReusePolicy.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE_FAILED_ONLY,
        )
    )
    await raw.step(c_child(ctx, done.id, tq=queue))
    await raw.step()
    again = await ctx.current("done")
    await raw.complete(await raw.poll(queue), c_complete("again"))
    await raw.step(c_complete())
    return [("parent", parent), ("done", done), ("done again", again)]
