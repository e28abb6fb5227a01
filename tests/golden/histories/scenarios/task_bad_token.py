"""Garbage as task tokens."""

import temporalio.api.workflowservice.v1 as ws
from harness import Ctx, Outcome


async def run(ctx: Ctx) -> Outcome:
    svc, ns = ctx.raw.svc, ctx.namespace
    return [], {
        "workflow_task": await ctx.rejected(
            svc.respond_workflow_task_completed(
                ws.RespondWorkflowTaskCompletedRequest(namespace=ns, task_token=b"\xff\xff garbage")
            )
        ),
        "activity_task": await ctx.rejected(
            svc.respond_activity_task_completed(
                ws.RespondActivityTaskCompletedRequest(namespace=ns, task_token=b"\xff\xff garbage")
            )
        ),
        "no_token": await ctx.rejected(
            svc.respond_activity_task_completed(ws.RespondActivityTaskCompletedRequest(namespace=ns))
        ),
    }
