"""What a worker is given with an activity task."""

from harness import Ctx, Outcome, c_activity, c_complete, unpack
from temporalio.api.common.v1 import RetryPolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start(type="Parent")
    await raw.step(
        c_activity(
            ctx,
            "one",
            "sum",
            s2c=40,
            start_to_close=30,
            heartbeat=20,
            args=(1, "two"),
            retry=RetryPolicy(maximum_attempts=3),
        )
    )
    task = await raw.poll_activity()
    facts = {
        "workflow": [task.workflow_type.name, task.workflow_execution.workflow_id],
        "run_id_is_right": task.workflow_execution.run_id == main.run_id,
        "namespace_is_right": task.workflow_namespace == ctx.namespace,
        "activity": [task.activity_id, task.activity_type.name, task.attempt],
        "input": unpack(task.input),
        "timeouts_s": [
            task.schedule_to_close_timeout.seconds,
            task.start_to_close_timeout.seconds,
            task.heartbeat_timeout.seconds,
        ],
        "retry": [
            task.retry_policy.initial_interval.seconds,
            task.retry_policy.backoff_coefficient,
            task.retry_policy.maximum_interval.seconds,
            task.retry_policy.maximum_attempts,
        ],
        "times": sorted(f.name for f, _ in task.ListFields() if f.name.endswith("_time")),
    }
    await raw.complete_activity(task, 3)
    await raw.step(c_complete())
    return [("main", main)], facts
