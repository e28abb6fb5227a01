"""An update that arrives while a task runs gets a task of its own afterwards."""

from harness import Ctx, Outcome, c_complete, c_message, m_accept, m_respond


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    task = await raw.poll()
    sent = raw.update(main, "next", "set", 1)
    await raw.update_admitted(main, "next")
    answer = await raw.complete(task, return_new=True)
    inline = bool(answer.workflow_task.task_token)
    task = answer.workflow_task if inline else await raw.poll()
    request = task.messages[0]
    await raw.complete(
        task,
        c_message("next/accept"),
        c_message("next/complete"),
        messages=[m_accept(request), m_respond(request, "ok")],
    )
    await sent
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)], {"inline": inline, "message_event_id": request.event_id}
