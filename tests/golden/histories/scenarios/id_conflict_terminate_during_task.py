"""TERMINATE_EXISTING while the old run's task is running."""

from harness import Ctx, Outcome, c_complete
from temporalio.api.enums.v1 import WorkflowIdReusePolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    one = await raw.start()
    task = await raw.poll()
    two = await raw.start(workflow_id_reuse_policy=WorkflowIdReusePolicy.WORKFLOW_ID_REUSE_POLICY_TERMINATE_IF_RUNNING)
    late = await ctx.rejected(raw.complete(task, c_complete()))
    await raw.step(c_complete())
    return [("run 1", one), ("run 2", two)], {"late_completion": late}
