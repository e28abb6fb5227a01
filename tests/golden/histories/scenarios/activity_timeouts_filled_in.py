"""What the server makes of each combination of activity timeouts (no run timeout)."""

from harness import Ctx, Outcome, c_activity, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    nobody = ctx.new_tq("nobody")
    await raw.step(
        c_activity(ctx, "only-start-to-close", start_to_close=50, tq=nobody),
        c_activity(ctx, "only-schedule-to-close", s2c=60, tq=nobody),
        c_activity(ctx, "start-to-close-above", s2c=60, start_to_close=90, tq=nobody),
        c_activity(ctx, "schedule-to-start-above", s2c=60, start_to_close=10, s2s=90, tq=nobody),
        c_activity(ctx, "heartbeat-above", start_to_close=10, heartbeat=30, tq=nobody),
        c_activity(ctx, "all", s2c=60, start_to_close=10, s2s=20, heartbeat=5, tq=nobody),
    )
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)]
