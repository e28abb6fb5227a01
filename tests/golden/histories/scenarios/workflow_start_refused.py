"""Refused starts: no id, no type, no queue, bad timeouts, bad retry policy, bad cron, unknown search attribute."""

from collections.abc import Sequence
from typing import Any

import temporalio.api.common.v1 as common
from harness import Ctx, Outcome, dur, keyword
from temporalio.api.enums.v1 import WorkflowIdConflictPolicy, WorkflowIdReusePolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw

    async def refused(label: str = "main", clear: Sequence[Any] = (), **options: Any) -> Any:
        request = raw.start_request(label, **options)
        for field in clear:
            request.ClearField(field)
        return await ctx.rejected(raw.svc.start_workflow_execution(request))

    return [], {
        "no_id": await refused(clear=["workflow_id"]),
        "no_type": await refused(clear=["workflow_type"]),
        "no_queue": await refused(clear=["task_queue"]),
        "long_id": await refused("x" * 1100),
        "negative_timeout": await refused(run_timeout=-1),
        "retry_coefficient": await refused(retry_policy=common.RetryPolicy(backoff_coefficient=0.5)),
        "retry_interval": await refused(
            retry_policy=common.RetryPolicy(initial_interval=dur(9), maximum_interval=dur(3))
        ),
        "bad_cron": await refused(cron_schedule="every tuesday"),
        "cron_and_delay": await refused(cron_schedule="* * * * *", workflow_start_delay=dur(5)),
        "unknown_search_attribute": await refused(
            search_attributes=common.SearchAttributes(indexed_fields={"NoSuchField": keyword("x")})
        ),
        "wrong_search_attribute_type": await refused(
            search_attributes=common.SearchAttributes(indexed_fields={"CustomIntField": keyword("not a number", "Int")})
        ),
        "terminate_and_reject": await refused(
            workflow_id_reuse_policy=WorkflowIdReusePolicy.WORKFLOW_ID_REUSE_POLICY_REJECT_DUPLICATE,
            workflow_id_conflict_policy=WorkflowIdConflictPolicy.WORKFLOW_ID_CONFLICT_POLICY_TERMINATE_EXISTING,
        ),
        "terminate_twice": await refused(
            workflow_id_reuse_policy=WorkflowIdReusePolicy.WORKFLOW_ID_REUSE_POLICY_TERMINATE_IF_RUNNING,
            workflow_id_conflict_policy=WorkflowIdConflictPolicy.WORKFLOW_ID_CONFLICT_POLICY_FAIL,
        ),
    }
