"""The workflows, the activity and the Nexus service of teams.py."""

import asyncio
from dataclasses import dataclass
from datetime import timedelta

import nexusrpc
from nexusrpc.handler import StartOperationContext, service_handler, sync_operation
from temporalio import nexus, workflow
from temporalio.common import RetryPolicy, VersioningBehavior
from temporalio.exceptions import ApplicationError, CancelledError, NexusOperationError

# The name of the endpoint and of its queue.
BILLING = "billing"
# A task that a killed leader took times out after this time.
TASK_LIMIT = timedelta(seconds=2)


class Waiter:
    def __init__(self) -> None:
        self.is_over = False

    @workflow.signal
    def end(self) -> None:
        self.is_over = True

    @workflow.update
    async def builds(self) -> str:
        """Returns the builds that run the workflow and its activity."""
        retries = RetryPolicy(initial_interval=timedelta(milliseconds=50))
        of_activity = await workflow.execute_activity("build", start_to_close_timeout=TASK_LIMIT, retry_policy=retries)
        version = workflow.info().get_current_deployment_version()
        return f"workflow {version and version.build_id}, activity {of_activity}"


@workflow.defn(versioning_behavior=VersioningBehavior.PINNED)
class Pinned(Waiter):
    @workflow.run
    async def run(self) -> None:
        await workflow.wait_condition(lambda: self.is_over)


@workflow.defn(versioning_behavior=VersioningBehavior.AUTO_UPGRADE)
class AutoUpgrade(Waiter):
    @workflow.run
    async def run(self) -> None:
        await workflow.wait_condition(lambda: self.is_over)


@workflow.defn
class Unversioned(Waiter):
    @workflow.run
    async def run(self) -> None:
        await workflow.wait_condition(lambda: self.is_over)


@dataclass
class Order:
    operation: str  # `quote` answers at once, and `charge` runs the workflow Charge.
    plan: str  # `succeed`, `fail`, `retry` or `cancel`
    id: str  # of the handler's workflow


@workflow.defn
class Charge:
    @workflow.run
    async def run(self, order: Order) -> str:
        if order.plan == "fail":
            raise ApplicationError("no money")
        await workflow.wait_condition(lambda: order.plan != "cancel")
        await asyncio.sleep(0.3)
        return "charged"


@service_handler
class Billing:
    def __init__(self) -> None:
        self.seen: set[str] = set()

    @sync_operation
    async def quote(self, context: StartOperationContext, order: Order) -> str:
        if order.plan == "fail":
            raise nexusrpc.OperationError("no price", state=nexusrpc.OperationErrorState.FAILED)
        # Each attempt has the same request id.
        if order.plan == "retry" and context.request_id not in self.seen:
            self.seen.add(context.request_id)
            raise nexusrpc.HandlerError("not yet", type=nexusrpc.HandlerErrorType.UNAVAILABLE)
        return "quoted"

    @nexus.workflow_run_operation
    async def charge(self, context: nexus.WorkflowRunOperationContext, order: Order) -> nexus.WorkflowHandle[str]:
        return await context.start_workflow(Charge.run, order, id=order.id, task_timeout=TASK_LIMIT)


@workflow.defn
class Caller:
    @workflow.run
    async def run(self, order: Order) -> str:
        """Calls one operation, and returns how it ended."""
        billing = workflow.create_nexus_client(service="Billing", endpoint=BILLING)
        try:
            operation = await billing.start_operation(order.operation, order, output_type=str)
            if order.plan == "cancel":
                # A task that is cancelled before it has begun sends no request.
                await asyncio.sleep(0.01)
                operation.cancel()
            return await operation
        except NexusOperationError as error:
            cause = error.__cause__
            return "canceled" if isinstance(cause, CancelledError) else f"failed: {getattr(cause, 'message', cause)}"
