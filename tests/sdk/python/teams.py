"""Repeats three stories until SIGTERM: a rollout of a new version, calls of another team's Nexus service, and a pause.

Environment: ADDRESS. Prints READY, then DONE with counts. A failed check ends the program.
"""

import asyncio
import os
import signal
from collections.abc import Awaitable, Callable
from typing import Any

from google.protobuf.field_mask_pb2 import FieldMask
from temporalio import activity
from temporalio.api.common.v1 import WorkflowExecution
from temporalio.api.deployment import v1 as deployment
from temporalio.api.enums.v1 import CallbackState, EventType, VersionDrainageStatus, WorkflowExecutionStatus
from temporalio.api.history.v1 import HistoryEvent
from temporalio.api.nexus.v1 import EndpointSpec, EndpointTarget
from temporalio.api.operatorservice.v1 import CreateNexusEndpointRequest
from temporalio.api.workflow.v1 import VersioningOverride, WorkflowExecutionOptions
from temporalio.api.workflowservice import v1 as wire
from temporalio.client import Client, WorkflowHandle
from temporalio.common import WorkerDeploymentVersion
from temporalio.service import RPCError, RPCStatusCode
from temporalio.worker import UnsandboxedWorkflowRunner, Worker, WorkerDeploymentConfig

from teams_workflows import BILLING, TASK_LIMIT, AutoUpgrade, Billing, Caller, Charge, Order, Pinned, Unversioned

NAMESPACE = "default"
CALLER_QUEUE = "callers"
# If a kill takes a worker's ShutdownWorker call, the worker waits a minute for its polls to end.
STORY_LIMIT_S = 90
# A ramp takes the first of these workflow ids from 7 % on, and the second from 95 % on.
EARLY_ID, LATE_ID = "abcdef", "abcdefghij"
ON_OLD, ON_NEW = "workflow 1, activity 1", "workflow 2, activity 2"
ENDS = [f"NEXUS_OPERATION_{end}" for end in ("COMPLETED", "FAILED", "CANCELED", "TIMED_OUT")]

Handle = WorkflowHandle[Any, Any]


def check(found: object, expected: object) -> None:
    assert found == expected, f"found {found}, expected {expected}"


async def until(expected: object, ask: Callable[[], Awaitable[object]]) -> None:
    while await ask() != expected:
        await asyncio.sleep(0.05)


async def events(handle: Handle, *kinds: str) -> list[HistoryEvent]:
    types = [EventType.Value("EVENT_TYPE_" + kind) for kind in kinds]
    return [event async for event in handle.fetch_history_events() if event.event_type in types]


async def start(client: Client, kind: str, workflow_id: str, queue: str, *args: object) -> Handle:
    return await client.start_workflow(kind, args=args, id=workflow_id, task_queue=queue, task_timeout=TASK_LIMIT)


async def end(*handles: Handle) -> None:
    for handle in handles:
        await handle.signal("end")
        await handle.result()


def versioned_worker(client: Client, name: str, build_id: str) -> Worker:
    @activity.defn
    async def build() -> str:
        return build_id

    return Worker(
        client,
        task_queue=name,
        workflows=[Pinned, AutoUpgrade],
        activities=[build],
        workflow_runner=UnsandboxedWorkflowRunner(),
        deployment_config=WorkerDeploymentConfig(WorkerDeploymentVersion(name, build_id), use_worker_versioning=True),
    )


class Deployment:
    """The SDK's client has no methods for deployments, so this calls its raw service."""

    def __init__(self, client: Client, name: str) -> None:
        self.service, self.name = client.workflow_service, name

    def version(self, build_id: str) -> deployment.WorkerDeploymentVersion:
        return deployment.WorkerDeploymentVersion(deployment_name=self.name, build_id=build_id)

    async def describe(self, build_id: str) -> deployment.WorkerDeploymentVersionInfo:
        version = self.version(build_id)
        request = wire.DescribeWorkerDeploymentVersionRequest(namespace=NAMESPACE, deployment_version=version)
        try:
            described = await self.service.describe_worker_deployment_version(request, retry=True)
        except RPCError as error:
            check(error.status, RPCStatusCode.NOT_FOUND)
            return deployment.WorkerDeploymentVersionInfo()
        return described.worker_deployment_version_info

    async def queue_counts(self) -> list[int]:
        return [len((await self.describe(build_id)).task_queue_infos) for build_id in "12"]

    async def old_drainage(self) -> tuple[int, bool]:
        """Returns the drainage status of build 1, and whether a check has confirmed it."""
        info = (await self.describe("1")).drainage_info
        return info.status, info.last_checked_time.ToMilliseconds() > info.last_changed_time.ToMilliseconds() + 1

    async def set_current(self, build_id: str) -> None:
        request = wire.SetWorkerDeploymentCurrentVersionRequest(
            namespace=NAMESPACE, deployment_name=self.name, build_id=build_id
        )
        await self.service.set_worker_deployment_current_version(request, retry=True)

    async def ramp(self, build_id: str, percentage: float) -> None:
        request = wire.SetWorkerDeploymentRampingVersionRequest(
            namespace=NAMESPACE, deployment_name=self.name, build_id=build_id, percentage=percentage
        )
        await self.service.set_worker_deployment_ramping_version(request, retry=True)

    async def pin(self, handle: Handle, build_id: str) -> None:
        behavior = VersioningOverride.PINNED_OVERRIDE_BEHAVIOR_PINNED
        pinned = VersioningOverride.PinnedOverride(behavior=behavior, version=self.version(build_id))
        request = wire.UpdateWorkflowExecutionOptionsRequest(
            namespace=NAMESPACE,
            workflow_execution=WorkflowExecution(workflow_id=handle.id),
            workflow_execution_options=WorkflowExecutionOptions(versioning_override=VersioningOverride(pinned=pinned)),
            update_mask=FieldMask(paths=["versioning_override"]),
        )
        await self.service.update_workflow_execution_options(request, retry=True)


async def rollout(client: Client, name: str) -> None:
    """Moves a deployment from build 1 to build 2."""
    shop = Deployment(client, name)
    async with versioned_worker(client, name, "1"), versioned_worker(client, name, "2"):
        await until([2, 2], shop.queue_counts)
        await shop.set_current("1")
        pinned, moved = [await start(client, "Pinned", f"{name}-{part}", name) for part in ("pinned", "moved")]
        early, late = [await start(client, "AutoUpgrade", workflow_id, name) for workflow_id in (EARLY_ID, LATE_ID)]

        async def builds() -> list[str]:
            updates = [one.execute_update("builds") for one in (pinned, moved, early, late)]
            return list(await asyncio.gather(*updates))

        check(await builds(), [ON_OLD] * 4)
        await shop.ramp("2", 50)
        check(await builds(), [ON_OLD, ON_OLD, ON_NEW, ON_OLD])
        await shop.set_current("2")
        await shop.pin(moved, "2")
        check(await builds(), [ON_OLD, ON_NEW, ON_NEW, ON_NEW])
        # Only the pinned workflow holds up the drainage.
        await until((VersionDrainageStatus.VERSION_DRAINAGE_STATUS_DRAINING, True), shop.old_drainage)
        await end(pinned)
        await until((VersionDrainageStatus.VERSION_DRAINAGE_STATUS_DRAINED, False), shop.old_drainage)
        await end(moved, early, late)
    tasks = [
        event.workflow_task_completed_event_attributes for event in await events(pinned, "WORKFLOW_TASK_COMPLETED")
    ]
    check({task.deployment_version.build_id for task in tasks}, {"1"})


async def nexus_calls(client: Client, name: str) -> None:
    """Calls operations with each plan at once. Each must end once, in its own way."""

    async def call(operation: str, plan: str, expected: str) -> None:
        handler = client.get_workflow_handle(f"{name}-{operation}-{plan}-handler")
        order = Order(operation, plan, handler.id)
        caller = await start(client, "Caller", f"{name}-{operation}-{plan}", CALLER_QUEUE, order)
        check(await caller.result(), expected)
        check(len(await events(caller, *ENDS)), 1)

        async def callbacks() -> list[int]:
            return [callback.state for callback in (await handler.describe()).raw_description.callbacks]

        if operation == "charge":
            started = await events(caller, "NEXUS_OPERATION_STARTED")
            check([link.workflow_event.workflow_id for event in started for link in event.links], [handler.id])
            await until([CallbackState.CALLBACK_STATE_SUCCEEDED], callbacks)

    await asyncio.gather(
        call("quote", "succeed", "quoted"),
        call("quote", "retry", "quoted"),
        call("quote", "fail", "failed: no price"),
        call("charge", "succeed", "charged"),
        call("charge", "fail", "failed: no money"),
        call("charge", "cancel", "canceled"),
    )


async def pause(client: Client, name: str) -> None:
    """A paused workflow keeps a signal, and acts on it only after the pause."""
    service, handle = client.workflow_service, await start(client, "Unversioned", name, CALLER_QUEUE)

    async def tasks() -> int:
        return len(await events(handle, "WORKFLOW_TASK_COMPLETED"))

    async def is_paused() -> bool:
        request = wire.DescribeWorkflowExecutionRequest(
            namespace=NAMESPACE, execution=WorkflowExecution(workflow_id=name)
        )
        described = await service.describe_workflow_execution(request, retry=True)
        return described.workflow_execution_info.status == WorkflowExecutionStatus.WORKFLOW_EXECUTION_STATUS_PAUSED

    await until(1, tasks)
    request = wire.PauseWorkflowExecutionRequest(namespace=NAMESPACE, workflow_id=name, request_id="pause")
    await service.pause_workflow_execution(request, retry=True)
    await handle.signal("end")
    await asyncio.sleep(1)  # Leaves time for a wrong task, and for a change of the leader.
    check((await is_paused(), await tasks()), (True, 1))
    try:
        unpause = wire.UnpauseWorkflowExecutionRequest(namespace=NAMESPACE, workflow_id=name, request_id="unpause")
        await service.unpause_workflow_execution(unpause, retry=True)
    except RPCError:
        # If a killed leader took the answer, the SDK's retry finds the workflow running or closed.
        check(await is_paused(), False)
    await handle.result()
    check([len(await events(handle, f"WORKFLOW_EXECUTION_{kind}")) for kind in ("PAUSED", "UNPAUSED")], [1, 1])


async def main() -> None:
    client, stop = await Client.connect(os.environ["ADDRESS"]), asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    target = EndpointTarget(worker=EndpointTarget.Worker(namespace=NAMESPACE, task_queue=BILLING))
    request = CreateNexusEndpointRequest(spec=EndpointSpec(name=BILLING, target=target))
    await client.operator_service.create_nexus_endpoint(request)

    async def repeat(story: Callable[[Client, str], Awaitable[None]]) -> str:
        rounds = 0
        while not (rounds and stop.is_set()):
            await asyncio.wait_for(story(client, f"{story.__name__}-{rounds}"), STORY_LIMIT_S)
            rounds += 1
        return f"{story.__name__}: {rounds}"

    runner = UnsandboxedWorkflowRunner()
    async with (
        Worker(client, task_queue=CALLER_QUEUE, workflows=[Caller, Unversioned], workflow_runner=runner),
        Worker(
            client, task_queue=BILLING, workflows=[Charge], nexus_service_handlers=[Billing()], workflow_runner=runner
        ),
    ):
        print("READY", flush=True)
        counts = await asyncio.gather(*map(repeat, (rollout, nexus_calls, pause)))
    print("DONE", *counts, flush=True)


if __name__ == "__main__":
    asyncio.run(main())
