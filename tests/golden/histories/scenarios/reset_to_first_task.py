"""Reset of a running workflow to its first task: old run terminated, new run forked."""

from harness import Ctx, Outcome, c_activity, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    one = await raw.start(args=("kept",))
    await raw.step(c_activity(ctx, "a", start_to_close=30))
    await raw.complete_activity(await raw.poll_activity(), "lost")
    await raw.step()
    two = await raw.reset(one, 4, "to the start")
    await raw.step(c_complete("again"))
    return [("run 1", one), ("run 2", two)]
