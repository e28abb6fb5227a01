"""Signalling a closed, an unknown and a wrong run: NotFound."""

from harness import Ctx, Exec, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_complete())
    return [("main", main)], {
        "closed": await ctx.rejected(raw.signal(main, "late")),
        "closed_without_run_id": await ctx.rejected(raw.signal(Exec(main.id, ""), "late")),
        "unknown": await ctx.rejected(raw.signal(Exec(ctx.wid("nobody"), ""), "hi")),
        "unknown_run": await ctx.rejected(raw.signal(Exec(main.id, "11111111-1111-4111-8111-111111111111"), "hi")),
        "bad_run_id": await ctx.rejected(raw.signal(Exec(main.id, "not-a-uuid"), "hi")),
        "empty_name": await ctx.rejected(raw.signal(main, "")),
    }
