"""From the fourth attempt on a task's time-out grows (with jitter) beyond the workflow's task time-out."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start(task_timeout=5)
    timeouts = []
    for i in range(6):
        task = await raw.poll()
        scheduled = task.history.events[-2].workflow_task_scheduled_event_attributes
        timeouts.append([scheduled.attempt, scheduled.start_to_close_timeout.ToMilliseconds()])
        if i < 5:
            await raw.fail_task(task)
    await raw.complete(task, c_complete())
    return [("main", main)], {
        "first_three": timeouts[:3],
        "attempts": [a for a, _ in timeouts],
        "fourth_grew": 5000 < timeouts[3][1] <= 10000,
        "fifth_grew": 10000 < timeouts[4][1] <= 15000 + 1000,
        "sixth_grew": timeouts[5][1] > timeouts[4][1],
    }
