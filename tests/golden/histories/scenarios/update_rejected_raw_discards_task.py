"""A rejection through the raw API: the speculative task's events vanish."""

from harness import Ctx, Outcome, c_complete, failure, m_reject


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step()
    sent = raw.update(main, "no", "set", 1)
    task = await raw.poll()
    why = failure("not allowed", "Denied")
    answer = await raw.complete(task, messages=[m_reject(task.messages[0], why)])
    outcome = (await raw.rejection(main, "no", sent, why)).outcome.failure
    events = len(await ctx.events(main))
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)], {
        "task": [task.started_event_id, task.previous_started_event_id],
        "events_after": events,
        "outcome": [outcome.message, outcome.application_failure_info.type],
        "reset_history_event_id": answer.reset_history_event_id,
    }
