"""USE_EXISTING: the running run is returned, started=false, and nothing is recorded."""

from harness import Ctx, Outcome, c_complete
from temporalio.api.enums.v1 import WorkflowIdConflictPolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    again = await raw.start_response(
        workflow_id_conflict_policy=WorkflowIdConflictPolicy.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING
    )
    await raw.step(c_complete())
    return [("main", main)], {"same_run": again.run_id == main.run_id, "started": again.started, "status": again.status}
