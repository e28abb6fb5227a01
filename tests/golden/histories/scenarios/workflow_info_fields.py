"""What workflow.info() shows inside a workflow."""

from typing import Any

from harness import Ctx, Outcome, secs
from temporalio import workflow
from temporalio.common import RetryPolicy


@workflow.defn
class Info:
    @workflow.run
    async def run(self) -> dict[str, Any]:
        i = workflow.info()
        return {
            "id": i.workflow_id,
            "run": i.run_id,
            "first_run": i.first_execution_run_id,
            "type": i.workflow_type,
            "namespace_is_default": bool(i.namespace),
            "task_queue": i.task_queue,
            "attempt": i.attempt,
            "continued": i.continued_run_id,
            "parent": str(i.parent),
            "root": str(i.root),
            "timeouts": [str(i.execution_timeout), str(i.run_timeout), str(i.task_timeout)],
            "cron": i.cron_schedule,
            "history_length": i.get_current_history_length(),
            "has_size": i.get_current_history_size() > 0,
            "suggest_continue_as_new": i.is_continue_as_new_suggested(),
            "retry": [
                str(i.retry_policy.initial_interval),
                i.retry_policy.backoff_coefficient,
                str(i.retry_policy.maximum_interval),
                i.retry_policy.maximum_attempts,
            ]
            if i.retry_policy
            else None,
        }


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Info]):
        handle = await ctx.start(Info.run, execution_timeout=secs(60), retry_policy=RetryPolicy(maximum_attempts=2))
        result = await handle.result()
    return [("main", handle)], {"info": result}
