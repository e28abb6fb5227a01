"""Reset to a task while one of two activities was pending: that one is scheduled anew, the done one is kept."""

from harness import Ctx, Outcome, c_activity, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    one = await raw.start()
    await raw.step(c_activity(ctx, "a", start_to_close=30), c_activity(ctx, "b", start_to_close=30))
    tasks = await raw.poll_activities(2)
    await raw.complete_activity(tasks["b"], "b")
    await raw.step()
    await raw.complete_activity(tasks["a"], "a")
    await raw.step()
    two = await raw.reset(one, 11)
    again = await raw.poll_activity()
    await raw.complete_activity(again, "a again")
    task = await raw.poll()
    await raw.complete(task, c_complete())
    return [("run 1", one), ("run 2", two)], {"again": [again.activity_id, again.attempt]}
