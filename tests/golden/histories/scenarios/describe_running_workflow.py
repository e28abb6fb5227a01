"""Describe of a workflow whose first task waits: pending task, counts and config."""

from harness import Ctx, Outcome
from temporalio.api.enums.v1 import PendingWorkflowTaskState, WorkflowExecutionStatus


async def run(ctx: Ctx) -> Outcome:
    main = await ctx.raw.start(run_timeout=90, execution_timeout=100, task_timeout=7)
    d = await ctx.describe(main)
    info, pending = d.workflow_execution_info, d.pending_workflow_task
    facts = {
        "status": WorkflowExecutionStatus.Name(info.status),
        "type": info.type.name,
        "history_length": info.history_length,
        "queue_is_right": info.task_queue == ctx.tq,
        "first_run_is_run": info.first_run_id == main.run_id,
        "root": [info.root_execution.workflow_id, info.root_execution.run_id == main.run_id],
        "config_s": [
            d.execution_config.workflow_execution_timeout.seconds,
            d.execution_config.workflow_run_timeout.seconds,
            d.execution_config.default_workflow_task_timeout.seconds,
        ],
        "pending": [PendingWorkflowTaskState.Name(pending.state), pending.attempt],
        "pending_times": sorted(f.name for f, _ in pending.ListFields() if f.name.endswith("_time")),
        "info_times": sorted(f.name for f, _ in info.ListFields() if f.name.endswith("_time")),
    }
    await ctx.raw.poll()
    started = (await ctx.describe(main)).pending_workflow_task
    facts["started"] = [PendingWorkflowTaskState.Name(started.state), started.attempt]
    facts["started_times"] = sorted(f.name for f, _ in started.ListFields() if f.name.endswith("_time"))
    await ctx.raw.terminate(main, "done")
    facts["closed_times"] = sorted(
        f.name for f, _ in (await ctx.describe(main)).workflow_execution_info.ListFields() if f.name.endswith("_time")
    )
    return [("main", main)], facts
