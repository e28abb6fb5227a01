"""Starting a running id: AlreadyExists with the running run's id."""

import temporalio.api.errordetails.v1 as details
from harness import Ctx, Outcome
from temporalio.service import RPCError


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    refused = await ctx.rejected(raw.start())
    try:
        await raw.start(request_id="other-request")
    except RPCError as err:
        detail = details.WorkflowExecutionAlreadyStartedFailure()
        err.grpc_status.details[0].Unpack(detail)
    await raw.terminate(main, "done")
    return [("main", main)], {
        "refused": refused,
        "same_run_named": detail.run_id == main.run_id,
        "has_start_request_id": bool(detail.start_request_id),
    }
