"""The update's task fails: it is recorded, and the update comes again with the next attempt."""

from harness import Ctx, Outcome, c_complete, c_message, m_accept, m_respond


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step()
    sent = raw.update(main, "u", "set", 1)
    task = await raw.poll()
    await raw.fail_task(task)
    again = await raw.poll()
    request = again.messages[0]
    await raw.complete(
        again, c_message("u/accept"), c_message("u/complete"), messages=[m_accept(request), m_respond(request, "ok")]
    )
    await sent
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)], {
        "attempts": [task.attempt, again.attempt],
        "message_event_ids": [task.messages[0].event_id, request.event_id],
    }
