"""Accepted in one task, completed in another that a signal caused."""

import temporalio.api.enums.v1 as enums
from harness import Ctx, Outcome, c_complete, c_message, m_accept, m_respond

ACCEPTED = enums.UpdateWorkflowExecutionLifecycleStage.UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_ACCEPTED


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step()
    sent = raw.update(main, "slow", "set", 1, stage=ACCEPTED)
    task = await raw.poll()
    request = task.messages[0]
    await raw.complete(task, c_message("slow/accept"), messages=[m_accept(request)])
    first = await sent
    await raw.signal(main, "now")
    await raw.step(c_message("slow/complete"), messages=[m_respond(request, "done")])
    stage = await raw.update_stage(main, "slow")
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)], {
        "stage_at_first": enums.UpdateWorkflowExecutionLifecycleStage.Name(first.stage),
        "has_outcome_at_first": first.HasField("outcome"),
        "stage_in_the_end": stage,
    }
