"""The same update id again, during and after: one acceptance, the same outcome."""

from harness import Ctx, Outcome, c_complete, c_message, m_accept, m_respond


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step()
    first = raw.update(main, "same", "set", 1)
    await raw.update_admitted(main, "same")
    second = raw.update(main, "same", "set", 2)
    task = await raw.poll()
    delivered = len(task.messages)
    request = task.messages[0]
    await raw.complete(
        task,
        c_message("same/accept"),
        c_message("same/complete"),
        messages=[m_accept(request), m_respond(request, "outcome")],
    )
    third = raw.update(main, "same", "set", 3)
    values = [(await a).outcome.success.payloads[0].data.decode() for a in (first, second, third)]
    await raw.signal(main, "end")
    await raw.step(c_complete())
    fourth = (await raw.update(main, "same", "set", 4)).outcome.success.payloads[0].data.decode()
    return [("main", main)], {"values": values, "after_close": fourth, "delivered": delivered}
