"""Starts the syncs of two tenants, and runs a worker until all have ended."""

import asyncio
import os
import sys
import uuid

from activities import Servers
from temporalio.client import Client, WorkflowHandle
from temporalio.common import Priority
from temporalio.worker import Worker
from workflows import Sync

TASK_QUEUE = "syncs"
SYNCS = {"big": 8, "small": 1}
# A tenant's server takes this many connections.
CONNECTIONS_MAX = 2


async def start_syncs(client: Client, tenant: str, count: int) -> list[WorkflowHandle[Sync, None]]:
    prefix = f"{tenant}-{uuid.uuid4()}"
    # The rule counts the runs of each fairness key. Each start returns at once, also without a free place.
    priority = Priority(fairness_key=tenant)
    syncs = [
        await client.start_workflow(Sync.run, tenant, id=f"{prefix}-{number}", task_queue=TASK_QUEUE, priority=priority)
        for number in range(count)
    ]
    waiting = await client.count_workflows(f"SteadfastWaitsFor = 'tenants' AND WorkflowId STARTS_WITH '{prefix}'")
    print(f"{tenant}: {waiting.count} of {count} syncs wait for a place")
    return syncs


async def main() -> None:
    client = await Client.connect(os.environ.get("TEMPORAL_ADDRESS", "127.0.0.1:7233"))
    syncs = [sync for tenant, count in SYNCS.items() for sync in await start_syncs(client, tenant, count)]
    servers = Servers()
    async with Worker(client, task_queue=TASK_QUEUE, workflows=[Sync], activities=[servers.copy]):
        await asyncio.gather(*(sync.result() for sync in syncs))
    if servers.peak > CONNECTIONS_MAX:
        sys.exit(f"a server had {servers.peak} connections at once; is the rule set?")
    print(f"all {len(syncs)} syncs have ended, and no server had more than {CONNECTIONS_MAX} connections")


if __name__ == "__main__":
    asyncio.run(main())
