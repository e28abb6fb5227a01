"""Eager execution: the activity task comes back in the answer to the workflow task's completion."""

from harness import Ctx, Outcome, c_activity, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    task = await raw.poll()
    answer = await raw.complete(
        task,
        c_activity(ctx, "eager", start_to_close=10, eager=True, args=("in",)),
        c_activity(ctx, "normal", start_to_close=10),
    )
    normal = await raw.poll_activity()
    (eager,) = answer.activity_tasks
    await raw.complete_activity(eager, "eager done")
    await raw.complete_activity(normal, "normal done")
    await raw.step(c_complete())
    return [("main", main)], {
        "eager": [eager.activity_id, eager.activity_type.name, eager.attempt, eager.workflow_type.name],
        "polled": normal.activity_id,
    }
