"""Eager start is not given with a start delay; the workflow starts normally."""

from harness import Ctx, Outcome, c_complete, dur


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    answer = await raw.start_response(request_eager_execution=True, workflow_start_delay=dur(0.5))
    await raw.step(c_complete())
    return [("main", (ctx.wid(), answer.run_id))], {"eager": bool(answer.eager_workflow_task.task_token)}
