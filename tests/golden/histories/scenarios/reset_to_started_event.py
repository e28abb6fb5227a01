"""Reset to a task's Started event (not its end): the server makes a Started of its own."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    one = await raw.start()
    await raw.step()
    await raw.signal(one, "wake", 1)
    await raw.step()
    two = await raw.reset(one, 7)
    await raw.step(c_complete())
    return [("run 1", one), ("run 2", two)]
