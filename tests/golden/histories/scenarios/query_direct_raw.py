"""A query of an idle workflow is a task of its own, answered with RespondQueryTaskCompleted."""

import asyncio

import temporalio.api.workflowservice.v1 as ws
from harness import Ctx, Outcome, c_complete, event_names, payloads
from temporalio.api.enums.v1 import QueryResultType


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step()
    asking = asyncio.create_task(ctx.handle(main).query("state", "x"))
    task = await raw.poll()
    facts = {
        "query": [task.query.query_type, task.query.query_args.payloads[0].data.decode()],
        "queries": len(task.queries),
        "given": event_names(task.history.events),
        "started_event_id": task.started_event_id,
        "previous": task.previous_started_event_id,
    }
    await raw.svc.respond_query_task_completed(
        ws.RespondQueryTaskCompletedRequest(
            namespace=ctx.namespace,
            task_token=task.task_token,
            completed_type=QueryResultType.QUERY_RESULT_TYPE_ANSWERED,
            query_result=payloads("fine"),
        )
    )
    facts["answer"] = await asking
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)], facts
