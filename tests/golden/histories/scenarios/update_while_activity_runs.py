"""An update while an activity runs; the activity's result comes after."""

from harness import Ctx, Outcome, c_activity, c_complete, c_message, m_accept, m_respond


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_activity(ctx, "long", start_to_close=30))
    act = await raw.poll_activity()
    sent = raw.update(main, "u", "set", 1)
    task = await raw.poll()
    await raw.complete_activity(act, "buffered")
    request = task.messages[0]
    await raw.complete(
        task, c_message("u/accept"), c_message("u/complete"), messages=[m_accept(request), m_respond(request, "ok")]
    )
    await sent
    await raw.step(c_complete())
    return [("main", main)]
