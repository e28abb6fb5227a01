"""A task whose history is longer than 4096 events is told to continue as new."""

from harness import Ctx, Outcome, c_complete, c_marker
from temporalio.api.enums.v1 import SuggestContinueAsNewReason


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(*(c_marker("m") for _ in range(2100)), force_new=True)
    await raw.step(*(c_marker("m") for _ in range(1984)), force_new=True)
    await raw.step(*(c_marker("m") for _ in range(20)), force_new=True)
    await raw.step(c_complete())
    started = [e for e in await ctx.events(main) if e.HasField("workflow_task_started_event_attributes")]
    return [], {
        "started": [
            [
                e.event_id,
                e.workflow_task_started_event_attributes.suggest_continue_as_new,
                [
                    SuggestContinueAsNewReason.Name(r)
                    for r in e.workflow_task_started_event_attributes.suggest_continue_as_new_reasons
                ],
            ]
            for e in started
        ]
    }
