"""Signal-with-start with REJECT_DUPLICATE after close, and TERMINATE_EXISTING while running."""

import uuid
from typing import Any

import temporalio.api.common.v1 as common
import temporalio.api.taskqueue.v1 as tqpb
import temporalio.api.workflowservice.v1 as ws
from harness import CLIENT_ID, Ctx, Exec, Outcome, c_complete
from temporalio.api.enums.v1 import WorkflowIdConflictPolicy, WorkflowIdReusePolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw

    async def signal_with_start(**more: Any) -> tuple[Any, Any]:
        resp = await raw.svc.signal_with_start_workflow_execution(
            ws.SignalWithStartWorkflowExecutionRequest(
                namespace=ctx.namespace,
                workflow_id=ctx.wid("main"),
                workflow_type=common.WorkflowType(name="Raw"),
                task_queue=tqpb.TaskQueue(name=ctx.tq),
                identity=CLIENT_ID,
                request_id=str(uuid.uuid4()),
                signal_name="hi",
                **more,
            )
        )
        return Exec(ctx.wid("main"), resp.run_id), resp.started

    one = await raw.start()
    two, started = await signal_with_start(
        workflow_id_conflict_policy=WorkflowIdConflictPolicy.WORKFLOW_ID_CONFLICT_POLICY_TERMINATE_EXISTING
    )
    await raw.step(c_complete())
    refused = await ctx.rejected(
        signal_with_start(workflow_id_reuse_policy=WorkflowIdReusePolicy.WORKFLOW_ID_REUSE_POLICY_REJECT_DUPLICATE)
    )
    return [("run 1", one), ("run 2", two)], {"started": started, "reject_duplicate": refused}
