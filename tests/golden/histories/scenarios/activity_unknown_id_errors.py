"""Completing, failing, cancelling and heartbeating an activity id that does not exist."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step()
    nobody = ctx.client.get_async_activity_handle(workflow_id=main.id, run_id=main.run_id, activity_id="none")
    facts = {
        "complete": await ctx.rejected(nobody.complete(1)),
        "fail": await ctx.rejected(nobody.fail(ValueError("x"))),
        "heartbeat": await ctx.rejected(nobody.heartbeat()),
        "cancel": await ctx.rejected(nobody.report_cancellation()),
    }
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)], facts
