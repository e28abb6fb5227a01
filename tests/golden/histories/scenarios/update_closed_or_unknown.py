"""Updating a closed or an unknown workflow, and polling an unknown update."""

import temporalio.api.common.v1 as common
import temporalio.api.enums.v1 as enums
import temporalio.api.update.v1 as upd
import temporalio.api.workflowservice.v1 as ws
from harness import Ctx, Exec, Outcome, c_complete

ADMITTED = enums.UpdateWorkflowExecutionLifecycleStage.UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_ADMITTED


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step()
    admitted = await ctx.rejected(raw.update(main, "u", "set", 1, stage=ADMITTED))
    unknown_update = await ctx.rejected(
        raw.svc.poll_workflow_execution_update(
            ws.PollWorkflowExecutionUpdateRequest(
                namespace=ctx.namespace,
                update_ref=upd.UpdateRef(
                    update_id="none",
                    workflow_execution=common.WorkflowExecution(workflow_id=main.id, run_id=main.run_id),
                ),
            )
        )
    )
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)], {
        "wait_for_admitted": admitted,
        "unknown_update": unknown_update,
        "closed": await ctx.rejected(raw.update(main, "late", "set", 1)),
        "unknown_workflow": await ctx.rejected(raw.update(Exec(ctx.wid("nobody"), ""), "u", "set", 1)),
    }
