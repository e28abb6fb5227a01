"""Deduplication also holds for signals that are still buffered."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    task = await raw.poll()
    await raw.signal(main, "once", 1, request_id="same-request")
    await raw.signal(main, "once", 2, request_id="same-request")
    await raw.complete(task)
    await raw.step(c_complete())
    return [("main", main)]
