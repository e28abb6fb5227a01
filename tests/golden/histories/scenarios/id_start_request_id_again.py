"""The same start request id again gives the same run, also after it closed; a new one starts again."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    one = await raw.start_response(request_id="start-request")
    two = await raw.start_response(request_id="start-request")
    await raw.step(c_complete())
    three = await raw.start_response(request_id="start-request")
    four = await raw.start_response(request_id="another-request")
    return [("main", (ctx.wid(), one.run_id))], {
        "while_running": [two.run_id == one.run_id, two.started],
        "after_close": [three.run_id == one.run_id, three.started],
        "another": [four.run_id == one.run_id, four.started],
    }
