"""A child command without a workflow id fails the workflow task."""

from harness import Ctx, Outcome, c_child, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    parent = await raw.start("parent", "Parent")
    task = await raw.poll()
    no_id = await ctx.rejected(raw.complete(task, c_child(ctx, "")))
    task = await raw.poll()
    await raw.complete(task, c_complete())
    return [("parent", parent)], {"no_id": no_id}
