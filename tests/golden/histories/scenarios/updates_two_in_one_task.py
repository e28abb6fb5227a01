"""Two updates delivered with one task; the second is completed first."""

from harness import Ctx, Outcome, c_complete, c_message, m_accept, m_respond


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step()
    answers = []
    for id in ("one", "two"):
        answers.append(raw.update(main, id, "set", id))
        await raw.update_admitted(main, id)
    task = await raw.poll()
    one, two = task.messages
    await raw.complete(
        task,
        c_message("one/accept"),
        c_message("two/accept"),
        c_message("two/complete"),
        c_message("one/complete"),
        messages=[m_accept(one), m_accept(two), m_respond(two, "2"), m_respond(one, "1")],
    )
    values = [(await a).outcome.success.payloads[0].data.decode() for a in answers]
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)], {
        "values": values,
        "ids": [m.protocol_instance_id for m in task.messages],
        "message_ids": [m.id for m in task.messages],
        "event_ids": [m.event_id for m in task.messages],
    }
