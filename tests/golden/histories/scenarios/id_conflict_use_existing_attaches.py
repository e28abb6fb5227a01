"""USE_EXISTING with on_conflict_options: OptionsUpdated records the attached request id."""

import temporalio.api.workflow.v1 as wfpb
from harness import Ctx, Outcome, c_complete
from temporalio.api.enums.v1 import WorkflowIdConflictPolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.start_response(
        request_id="second-request",
        workflow_id_conflict_policy=WorkflowIdConflictPolicy.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING,
        on_conflict_options=wfpb.OnConflictOptions(attach_request_id=True),
    )
    await raw.step(c_complete())
    return [("main", main)]
