"""The Python worker of waits.py. tests/sdk has the same workflow in Go and TypeScript.

Usage: worker.py work|replay. Environment: ADDRESS, NAMESPACE, TASK_QUEUE, LEDGER, and for TLS CA_FILE.
"""

import asyncio
import os
import sys
from datetime import timedelta
from pathlib import Path

from nexusrpc.handler import service_handler
from temporalio import activity, nexus, workflow
from temporalio.client import Client, TLSConfig
from temporalio.common import RetryPolicy, VersioningBehavior, WorkerDeploymentVersion
from temporalio.exceptions import ApplicationError
from temporalio.worker import Replayer, UnsandboxedWorkflowRunner, Worker, WorkerDeploymentConfig

DAY = timedelta(days=1)


def record(label: str) -> None:
    """Appends a line to the ledger, which shows how often each activity ran."""
    info = activity.info()
    with open(os.environ["LEDGER"], "a") as ledger:
        ledger.write(f"{info.workflow_id or info.activity_id} {info.workflow_run_id or '-'} {label}\n")


@activity.defn
async def note(label: str) -> str:
    record(label)
    return label


@activity.defn
async def heartbeat() -> str:
    info = activity.info()
    if info.heartbeat_details:
        return f"attempt {info.attempt} resumed at {info.heartbeat_details[0]}"
    while True:
        activity.heartbeat(42)
        await asyncio.sleep(0.2)


@activity.defn
async def backoff() -> str:
    if activity.info().attempt == 1:
        raise ApplicationError("not yet")
    return f"attempt {activity.info().attempt}"


@activity.defn
async def token() -> str:
    record(f"token={activity.info().task_token.hex()}")
    activity.raise_complete_async()


@workflow.defn
class Parked:
    """Runs an activity, waits as `kind` says, and runs another activity."""

    def __init__(self) -> None:
        self.signals: list[str] = []

    @workflow.run
    async def run(self, kind: str, wait_s: int, link: int) -> str:
        await workflow.execute_activity(note, "before", start_to_close_timeout=DAY)
        result = await self.wait(kind, wait_s, link)
        await workflow.execute_activity(note, "after", start_to_close_timeout=DAY)
        return result

    async def wait(self, kind: str, wait_s: int, link: int) -> str:
        wait, info = timedelta(seconds=wait_s), workflow.info()
        if kind == "timer":
            await workflow.sleep(wait)
        elif kind in ("heartbeat", "backoff", "token"):
            result: str = await workflow.execute_activity(
                kind,
                start_to_close_timeout=DAY,
                heartbeat_timeout=wait if kind == "heartbeat" else None,
                retry_policy=RetryPolicy(initial_interval=wait if kind == "backoff" else timedelta(milliseconds=100)),
            )
            return result
        elif kind in ("signal", "update", "buffered"):
            await workflow.wait_condition(lambda: len(self.signals) >= (2 if kind == "buffered" else 1))
            return " ".join(self.signals)
        elif kind == "child":
            child_id = f"{info.workflow_id}-child"
            return "child: " + await workflow.execute_child_workflow(Parked.run, args=["signal", 0, 0], id=child_id)
        elif kind == "chain":
            await workflow.wait_condition(lambda: link != 2 or bool(self.signals))
            if link < 3:
                workflow.continue_as_new(args=[kind, wait_s, link + 1])
            return f"link {link}"
        elif kind == "retry":
            if info.attempt == 1:
                raise ApplicationError("not yet")
            return f"attempt {info.attempt}"
        elif kind == "nexus":
            billing = workflow.create_nexus_client(service="Billing", endpoint=info.namespace)
            return "nexus: " + await billing.execute_operation("charge", f"{info.workflow_id}-handler", output_type=str)
        return kind

    @workflow.signal
    def go(self, value: str) -> None:
        self.signals.append(value)

    @workflow.update
    async def hold(self) -> str:
        await workflow.wait_condition(lambda: bool(self.signals))
        return f"held until {self.signals[0]}"


@workflow.defn(versioning_behavior=VersioningBehavior.PINNED)
class Pinned:
    def __init__(self) -> None:
        self.is_over = False

    @workflow.run
    async def run(self) -> str:
        await workflow.wait_condition(lambda: self.is_over)
        version = workflow.info().get_current_deployment_version()
        return f"build {version and version.build_id}"

    @workflow.signal
    def go(self, _value: str) -> None:
        self.is_over = True


@service_handler
class Billing:
    @nexus.workflow_run_operation
    async def charge(self, context: nexus.WorkflowRunOperationContext, name: str) -> nexus.WorkflowHandle[str]:
        return await context.start_workflow(Parked.run, args=["signal", 0, 0], id=name)


async def main(mode: str) -> None:
    queue, runner = os.environ["TASK_QUEUE"], UnsandboxedWorkflowRunner()
    ca_file = os.environ.get("CA_FILE")
    tls = TLSConfig(server_root_ca_cert=Path(ca_file).read_bytes()) if ca_file else False
    client = await Client.connect(os.environ["ADDRESS"], namespace=os.environ["NAMESPACE"], tls=tls)
    if mode == "replay":
        histories = client.list_workflows(os.environ["QUERY"]).map_histories()
        replayer, count = Replayer(workflows=[Parked, Pinned], workflow_runner=runner), 0
        async with replayer.workflow_replay_iterator(histories) as results:
            async for result in results:
                assert not result.replay_failure, f"{result.history.workflow_id}: {result.replay_failure}"
                count += 1
        print("REPLAYED", count)
        return
    plain = Worker(
        client,
        task_queue=queue,
        workflows=[Parked],
        activities=[note, heartbeat, backoff, token],
        nexus_service_handlers=[Billing()],
        workflow_runner=runner,
        max_heartbeat_throttle_interval=timedelta(seconds=1),
    )
    configs = [WorkerDeploymentConfig(WorkerDeploymentVersion("shop", build), True) for build in "12"]
    versions = [
        Worker(client, task_queue="pinned", workflows=[Pinned], workflow_runner=runner, deployment_config=config)
        for config in configs
    ]
    await asyncio.gather(*(worker.run() for worker in [plain, *versions]))


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
