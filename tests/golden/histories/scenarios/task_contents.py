"""What a worker is given with first, later and retried workflow tasks."""

from typing import Any

from harness import Ctx, Outcome, c_complete


def facts(task: Any) -> dict[str, Any]:
    return {
        "type": task.workflow_type.name,
        "id": task.workflow_execution.workflow_id,
        "attempt": task.attempt,
        "started": task.started_event_id,
        "previous_started": task.previous_started_event_id,
        "events": len(task.history.events),
        "more_pages": bool(task.next_page_token),
        "queue_kind": task.workflow_execution_task_queue.kind,
        "queue": task.workflow_execution_task_queue.name,
        "times": sorted(f.name for f, _ in task.ListFields() if f.name.endswith("_time")),
    }


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    first = await raw.poll()
    await raw.fail_task(first)
    retried = await raw.poll()
    await raw.complete(retried)
    await raw.signal(main, "wake")
    later = await raw.poll()
    await raw.complete(later, c_complete())
    return [("main", main)], {"1_first": facts(first), "2_retried": facts(retried), "3_later": facts(later)}
