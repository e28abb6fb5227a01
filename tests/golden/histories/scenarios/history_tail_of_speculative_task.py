"""An update's speculative task is shown at the history's end while it runs."""

from harness import Ctx, Outcome, c_complete, c_message, event_names, m_accept, m_respond


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step()
    sent = raw.update(main, "u", "set", 1)
    await raw.update_admitted(main, "u")
    waiting = event_names(await ctx.events(main))
    task = await raw.poll()
    running = event_names(await ctx.events(main))
    length = (await ctx.describe(main)).workflow_execution_info.history_length
    request = task.messages[0]
    await raw.complete(
        task, c_message("u/accept"), c_message("u/complete"), messages=[m_accept(request), m_respond(request, "ok")]
    )
    await sent
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)], {
        "while_waiting": waiting,
        "while_running": running,
        "described_length": length,
        "given": event_names(task.history.events),
    }
