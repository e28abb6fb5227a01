"""Connects the official Python SDK as the TEMPORAL_* variables say, and runs one workflow.

Prints `RESULT text`, or `FAILED` with the SDK's error.
"""

import asyncio
import os
import uuid

from temporalio.client import Client
from temporalio.envconfig import ClientConfig

from greeting import Hello, worker


async def run_workflow() -> str:
    client = await Client.connect(**ClientConfig.load_client_connect_config())
    queue = str(uuid.uuid4())
    handle = await client.start_workflow(Hello.run, "Ada", id=queue, task_queue=queue)
    async with worker(client, queue):
        return await handle.result()


try:
    line, code = f"RESULT {asyncio.run(run_workflow())}", 0
except Exception as error:  # noqa: BLE001 - the test reads each error
    line, code = f"FAILED {type(error).__name__} {error}", 1
print(line, flush=True)
# The SDK's threads can crash an interpreter that shuts down right after a call.
os._exit(code)
