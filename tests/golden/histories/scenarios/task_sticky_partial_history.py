"""Tasks from the sticky queue come with the new events only, normal ones with the whole history."""

from harness import Ctx, Outcome, c_complete, event_names


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    sticky = f"sticky{ctx.unique}"
    main = await raw.start()
    first = await raw.poll()
    await raw.complete(first, sticky=sticky)
    await raw.poll_nothing(sticky, sticky_of=ctx.tq)
    await raw.signal(main, "one")
    second = await raw.poll(sticky, sticky_of=ctx.tq)
    await raw.complete(second)  # no sticky attributes: stickiness ends
    await raw.signal(main, "two")
    third = await raw.poll()
    await raw.complete(third, c_complete())
    return [("main", main)], {
        "first": [first.previous_started_event_id, first.started_event_id, event_names(first.history.events)],
        "second": [second.previous_started_event_id, second.started_event_id, event_names(second.history.events)],
        "third": [third.previous_started_event_id, third.started_event_id, len(third.history.events)],
    }
