"""Long polls for the next event and for the close event are woken; the close event filter on a closed run."""

import asyncio
from typing import Any

import temporalio.api.common.v1 as common
import temporalio.api.workflowservice.v1 as ws
from harness import Ctx, Outcome, c_complete, event_names, secs
from temporalio.api.enums.v1 import HistoryEventFilterType


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    execution = common.WorkflowExecution(workflow_id=main.id, run_id=main.run_id)

    async def get(wait: bool, only_close: bool, token: bytes = b"") -> Any:
        resp = await raw.svc.get_workflow_execution_history(
            ws.GetWorkflowExecutionHistoryRequest(
                namespace=ctx.namespace,
                execution=execution,
                wait_new_event=wait,
                next_page_token=token,
                history_event_filter_type=HistoryEventFilterType.HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT
                if only_close
                else HistoryEventFilterType.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT,
            ),
            timeout=secs(25),
        )
        return resp

    first = await get(True, False)
    waiting_all = asyncio.create_task(get(True, False, first.next_page_token))
    waiting_close = asyncio.create_task(get(True, True))
    await asyncio.sleep(0.3)
    await raw.step()
    news = await waiting_all
    await raw.signal(main, "end")
    await raw.step(c_complete("closed"))
    closed = await waiting_close
    after = await get(False, True)
    return [("main", main)], {
        "first_page_waiting": [event_names(first.history.events), bool(first.next_page_token)],
        "news_start_with": [e.event_id for e in news.history.events][:1],
        "woken_by_close": [event_names(closed.history.events), bool(closed.next_page_token)],
        "closed_no_wait": [event_names(after.history.events), bool(after.next_page_token)],
    }
