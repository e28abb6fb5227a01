"""A retryable failure after a cancel request is not retried: retry state CANCEL_REQUESTED."""

from harness import Ctx, Outcome, c_activity, c_cancel_activity, c_complete, failure


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_activity(ctx, "stubborn", start_to_close=30))
    task = await raw.poll_activity()
    await raw.signal(main, "go")
    await raw.step(c_cancel_activity(5))
    await raw.fail_activity(task, failure("broke while stopping"))
    await raw.step(c_complete())
    return [("main", main)]
