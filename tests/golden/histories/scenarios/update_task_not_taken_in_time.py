"""Nobody takes the update's task within 5 s: Scheduled and TimedOut are written, a normal task follows."""

from harness import Ctx, Outcome, c_complete, c_message, m_accept, m_respond


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step()
    sent = raw.update(main, "u", "set", 1)
    await raw.update_admitted(main, "u")
    await ctx.wait_event(main, "WORKFLOW_TASK_TIMED_OUT")
    task = await raw.poll()
    request = task.messages[0]
    await raw.complete(
        task, c_message("u/accept"), c_message("u/complete"), messages=[m_accept(request), m_respond(request, "ok")]
    )
    await sent
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)], {"attempt": task.attempt}
