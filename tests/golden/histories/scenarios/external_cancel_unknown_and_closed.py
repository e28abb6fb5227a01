"""A cancel request to an unknown workflow fails; one to a closed workflow counts as delivered."""

from harness import Ctx, Outcome, c_cancel_external, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    queue = ctx.new_tq("closed")
    closed = await raw.start("closed", tq=queue)
    await raw.complete(await raw.poll(queue), c_complete())
    sender = await raw.start("sender")
    await raw.step(c_cancel_external(ctx, ctx.wid("nobody")))
    await raw.step(c_cancel_external(ctx, closed.id, reason="too late"))
    await raw.step(c_complete())
    return [("sender", sender), ("closed", closed)]
