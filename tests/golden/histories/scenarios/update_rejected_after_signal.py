"""A signal while the update's task is pending makes that task a normal one; the rejection leaves its events."""

from harness import Ctx, Outcome, c_complete, failure, m_reject


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step()
    sent = raw.update(main, "no", "set", 1)
    await raw.update_admitted(main, "no")
    await raw.signal(main, "wake")
    task = await raw.poll()
    why = failure("not allowed")
    await raw.complete(task, messages=[m_reject(task.messages[0], why)])
    await raw.rejection(main, "no", sent, why)
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)], {"message_event_id": task.messages[0].event_id}
