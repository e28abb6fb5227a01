"""Three failures in a row: only the first is recorded; the success is written as attempt 4."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    attempts, tails = [], []
    for i in range(3):
        task = await raw.poll()
        attempts.append(task.attempt)
        tails.append([[e.event_id, e.event_type] for e in task.history.events[-2:]])
        await raw.fail_task(task, f"failure {i + 1}")
    task = await raw.poll()
    await raw.complete(task, c_complete())
    return [("main", main)], {"attempts": attempts + [task.attempt], "event_tails_given": tails}
