"""A workflow started by a schedule's trigger: its start event and who it says it was started by."""

from datetime import timedelta
from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow
from temporalio.client import Schedule, ScheduleActionStartWorkflow, ScheduleIntervalSpec, ScheduleSpec, ScheduleState


@workflow.defn
class Scheduled:
    @workflow.run
    async def run(self, value: str) -> str:
        return value


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Scheduled]):
        schedule = await ctx.client.create_schedule(
            ctx.wid("schedule"),
            Schedule(
                action=ScheduleActionStartWorkflow(
                    Scheduled.run, "from a schedule", id=ctx.wid("scheduled"), task_queue=ctx.tq, memo={"note": "kept"}
                ),
                spec=ScheduleSpec(intervals=[ScheduleIntervalSpec(every=timedelta(days=300))]),
                state=ScheduleState(paused=True, note="only by hand"),
            ),
        )
        await schedule.trigger()

        async def started() -> Any:
            actions = (await schedule.describe()).info.recent_actions
            return actions and actions[0].action

        action = await ctx.until(started, "the schedule's action")
        handle = ctx.client.get_workflow_handle(action.workflow_id, run_id=action.first_execution_run_id)
        result = await handle.result()
        await schedule.delete()
    events = await ctx.events(handle)
    attributes = events[0].workflow_execution_started_event_attributes
    return [], {
        "result": result,
        "id_starts_with": action.workflow_id.startswith(ctx.wid("scheduled") + "-"),
        "id_suffix_form": "".join("9" if c.isdigit() else c for c in action.workflow_id[len(ctx.wid("scheduled")) :]),
        "search_attributes": sorted(attributes.search_attributes.indexed_fields),
        "scheduled_by": attributes.search_attributes.indexed_fields["TemporalScheduledById"].data.decode(),
        "identity_says_scheduler": "scheduler" in attributes.identity,
        "memo": sorted(attributes.memo.fields),
    }
