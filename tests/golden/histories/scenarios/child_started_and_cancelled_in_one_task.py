"""Starting a child and cancelling it in the same task."""

from harness import Ctx, Outcome, c_cancel_external, c_child, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    queue = ctx.new_tq("child")
    parent = await raw.start("parent", "Parent")
    task = await raw.poll()
    answer = await ctx.rejected(
        raw.complete(
            task, c_child(ctx, ctx.wid("child"), tq=queue), c_cancel_external(ctx, ctx.wid("child"), child_only=True)
        )
    )
    task = await raw.poll()
    await raw.complete(task, c_complete())
    return [("parent", parent)], {"answer": answer, "attempt": task.attempt}
