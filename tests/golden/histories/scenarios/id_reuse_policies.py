"""Each reuse policy against a completed, a failed, a cancelled and a terminated run."""

from typing import Any

from harness import Ctx, Outcome, Raw, c_cancel_workflow, c_complete, c_fail, failure
from temporalio.api.enums.v1 import WorkflowIdReusePolicy as P

POLICIES = {
    "default": P.WORKFLOW_ID_REUSE_POLICY_UNSPECIFIED,
    "allow": P.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
    "failed-only": P.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE_FAILED_ONLY,
    "reject": P.WORKFLOW_ID_REUSE_POLICY_REJECT_DUPLICATE,
}


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    closers = {"completed": c_complete(), "failed": c_fail(failure("x")), "cancelled": c_cancel_workflow()}
    facts = {}
    for how in (*closers, "terminated"):
        for name, policy in POLICIES.items():
            label = f"{how}-{name}"
            first = await raw.start(label)
            if how in closers:
                await raw.step(closers[how])
            else:
                await raw.terminate(first, "x")
            outcome = await ctx.rejected(again(raw, label, policy))
            facts[label] = {k: outcome[k] for k in ("code", "message") if k in outcome}
    return [], facts


async def again(raw: Raw, label: str, policy: Any) -> None:
    run = await raw.start(label, workflow_id_reuse_policy=policy)
    await raw.terminate(run, "x")
