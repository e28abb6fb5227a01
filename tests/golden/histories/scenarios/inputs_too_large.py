"""Start and signal inputs above the blob limit are refused; a command's input above it ends the workflow."""

from harness import Ctx, Outcome, c_activity

BIG = "x" * (2 * 1024 * 1024 + 100)


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    task = await raw.poll()
    facts = {
        "start": await ctx.rejected(raw.start("big", args=(BIG,))),
        "signal": await ctx.rejected(raw.signal(main, "big", BIG)),
        "command": await ctx.rejected(raw.complete(task, c_activity(ctx, "big", start_to_close=9, args=(BIG,)))),
    }
    return [("main", main)], {**facts, "status": await ctx.status(main)}
