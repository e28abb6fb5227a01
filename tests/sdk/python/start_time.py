"""Starts `PROGRAM server start-dev`, runs one workflow, and prints `MILLISECONDS n` and `RESIDENT_KIB n`.

It makes the calls of client and worker itself, so that the start of an SDK's worker does not count.
"""

import asyncio
import os
import socket
import subprocess
import sys
import time
from datetime import timedelta
from pathlib import Path

from temporalio.api.command.v1 import Command, CompleteWorkflowExecutionCommandAttributes
from temporalio.api.enums.v1 import CommandType
from temporalio.api.taskqueue.v1 import TaskQueue
from temporalio.api.workflowservice.v1 import PollWorkflowTaskQueueRequest, RespondWorkflowTaskCompletedRequest
from temporalio.client import Client
from temporalio.runtime import Runtime
from temporalio.service import RPCError

LIMIT_SECONDS = 60
PAUSE_SECONDS = 0.002


async def run_workflow(port: int) -> None:
    client = await Client.connect(f"127.0.0.1:{port}")
    handle = await client.start_workflow("First", id="first", task_queue="first")
    poll = PollWorkflowTaskQueueRequest(namespace="default", task_queue=TaskQueue(name="first"), identity="first")
    task = await client.workflow_service.poll_workflow_task_queue(poll, timeout=timedelta(seconds=LIMIT_SECONDS))
    complete = Command(
        command_type=CommandType.COMMAND_TYPE_COMPLETE_WORKFLOW_EXECUTION,
        complete_workflow_execution_command_attributes=CompleteWorkflowExecutionCommandAttributes(),
    )
    await client.workflow_service.respond_workflow_task_completed(
        RespondWorkflowTaskCompletedRequest(namespace="default", task_token=task.task_token, commands=[complete])
    )
    await handle.result()


async def run_first_workflow(port: int) -> None:
    """Tries again quickly, because the SDK's own retries pause for long."""
    while True:
        try:
            _, connection = await asyncio.open_connection("127.0.0.1", port)
            connection.close()
            return await run_workflow(port)
        except (OSError, RPCError, RuntimeError):
            await asyncio.sleep(PAUSE_SECONDS)


def measure(program: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    # Starts the SDK's threads before the measurement.
    Runtime.default()
    command = [program, "server", "start-dev", "--headless", "--ip", "127.0.0.1", "--port", str(port)]
    began = time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as server:
        try:
            asyncio.run(asyncio.wait_for(run_first_workflow(port), LIMIT_SECONDS))
            print(f"MILLISECONDS {(time.monotonic() - began) * 1000:.1f}")
            pages = int(Path(f"/proc/{server.pid}/statm").read_text().split()[1])
            print(f"RESIDENT_KIB {pages * os.sysconf('SC_PAGE_SIZE') // 1024}", flush=True)
        finally:
            server.kill()


measure(sys.argv[1])
# The SDK's threads can crash an interpreter that shuts down right after a call.
os._exit(0)
