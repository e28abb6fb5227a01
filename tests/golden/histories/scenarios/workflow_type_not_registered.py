"""The SDK fails the task of a workflow type it does not know."""

from harness import Ctx, Outcome
from temporalio import workflow
from temporalio.api.enums.v1 import WorkflowTaskFailedCause


@workflow.defn
class Known:
    @workflow.run
    async def run(self) -> str:
        return "known"


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Known]):
        handle = await ctx.start("Unknown")
        events = await ctx.wait_event(handle, "WORKFLOW_TASK_FAILED")
        status = await ctx.status(handle)
    failed = events[3].workflow_task_failed_event_attributes
    return [], {
        "status": status,
        "cause": WorkflowTaskFailedCause.Name(failed.cause),
        "message": failed.failure.message,
        "type": failed.failure.application_failure_info.type,
        "ids": [failed.scheduled_event_id, failed.started_event_id],
    }
