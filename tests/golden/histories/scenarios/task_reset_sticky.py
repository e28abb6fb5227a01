"""ResetStickyTaskQueue: the next task is scheduled on the normal queue."""

import temporalio.api.common.v1 as common
import temporalio.api.workflowservice.v1 as ws
from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    sticky = f"sticky{ctx.unique}"
    main = await raw.start()
    await raw.step(sticky=sticky)
    await raw.poll_nothing(sticky, sticky_of=ctx.tq)
    await raw.svc.reset_sticky_task_queue(
        ws.ResetStickyTaskQueueRequest(
            namespace=ctx.namespace, execution=common.WorkflowExecution(workflow_id=main.id, run_id=main.run_id)
        )
    )
    await raw.signal(main, "wake")
    await raw.step(c_complete())
    return [("main", main)]
