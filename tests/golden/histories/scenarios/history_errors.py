"""History of unknown workflows and runs, a token that is none, and a bad run id."""

from typing import Any

import temporalio.api.common.v1 as common
import temporalio.api.workflowservice.v1 as ws
from harness import Ctx, Outcome


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()

    def get(id: str, run: str = "", token: bytes = b"") -> Any:
        return ctx.rejected(
            raw.svc.get_workflow_execution_history(
                ws.GetWorkflowExecutionHistoryRequest(
                    namespace=ctx.namespace,
                    execution=common.WorkflowExecution(workflow_id=id, run_id=run),
                    next_page_token=token,
                )
            )
        )

    facts = {
        "unknown": await get(ctx.wid("nobody")),
        "unknown_run": await get(main.id, "11111111-1111-4111-8111-111111111111"),
        "bad_run_id": await get(main.id, "not-a-uuid"),
        "no_id": await get(""),
        "bad_token": await get(main.id, main.run_id, b"\xff garbage"),
        "describe_unknown": await ctx.rejected(ctx.describe((ctx.wid("nobody"), ""))),
    }
    await raw.terminate(main, "done")
    return [], facts
