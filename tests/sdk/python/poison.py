"""Records data directories that the release 009cb33 has written and cannot open again.

Usage: poison.py PROGRAM tests/tests/poisoned_data
"""

import subprocess
import sys
import tempfile
import time
import uuid
from contextlib import suppress

import grpc
import temporalio.api.workflowservice.v1 as wire

GRPC, RAFT, HTTP = "127.0.0.1:17233", "127.0.0.1:17234", "127.0.0.1:18233"
CENTURY = 100 * 365 * 86400
STUB = wire.WorkflowServiceStub(grpc.insecure_channel(GRPC))


def call(method, namespace="default", **fields):
    request = getattr(wire, method + "Request")(namespace=namespace, **fields)
    return getattr(STUB, method)(request, timeout=20, wait_for_ready=True)


def task(name):
    return call("PollWorkflowTaskQueue", task_queue={"name": name}).task_token


def start(name, commands=()):
    """Starts a workflow and completes its first task."""
    named = {"name": name}
    call("StartWorkflowExecution", workflow_id=name, workflow_type=named, task_queue=named)
    call("RespondWorkflowTaskCompleted", task_token=task(name), commands=commands)


def signal(name, size):
    execution, payloads = {"workflow_id": name}, {"payloads": [{"data": bytes(size)}]}
    call("SignalWorkflowExecution", workflow_execution=execution, signal_name="s", input=payloads)


def command(kind, **attributes):
    return {"command_type": f"COMMAND_TYPE_{kind.upper()}", f"{kind}_command_attributes": attributes}


def large_batch():
    start("poison")
    for _ in range(200):
        signal("poison", 100_000)
    call(
        "ResetWorkflowExecution",
        workflow_execution={"workflow_id": "poison"},
        workflow_task_finish_event_id=4,
        request_id=str(uuid.uuid4()),
    )
    start("after")


def large_namespace():
    call("RegisterNamespace", "large", workflow_execution_retention_period={"seconds": 86400})
    for key in range(18):
        # The answer is too large for this client, but the change is stored.
        with suppress(grpc.RpcError):
            call("UpdateNamespace", "large", update_info={"data": {str(key): "x" * 1_000_000}})
    start("after")


def deep_failure():
    named = {"name": "poison"}
    activity = command(
        "schedule_activity_task",
        activity_id="1",
        activity_type=named,
        task_queue=named,
        start_to_close_timeout={"seconds": 600},
        retry_policy={"maximum_attempts": 1},
    )
    start("poison", [activity])
    token = call("PollActivityTaskQueue", task_queue=named).task_token
    signal("poison", 1)
    held = task("poison")
    request = wire.RespondActivityTaskFailedRequest(namespace="default", task_token=token)
    failure = request.failure
    for _ in range(99):
        failure.application_failure_info.type = "Error"
        failure = failure.cause
    STUB.RespondActivityTaskFailed(request, timeout=20)
    start("after")
    with suppress(grpc.RpcError):
        call("RespondWorkflowTaskCompleted", task_token=held)


def record(program, folder, poison):
    with tempfile.TemporaryDirectory() as data:
        server = [program, "server", "--cluster-name=test", "--node-id=1", f"--data-dir={data}"]
        server += [f"--grpc-address={GRPC}", f"--raft-address={RAFT}", f"--http-address={HTTP}"]
        node = subprocess.Popen([*server, f"--initial-members=1={RAFT}"])
        try:
            time.sleep(5)
            # The last timer loses its due item.
            timers = [
                command("start_timer", timer_id=str(number), start_to_fire_timeout={"seconds": wait})
                for number, wait in enumerate([CENTURY] * 500 + [1])
            ]
            start("before", timers)
            time.sleep(2)
            poison()
            assert node.wait(timeout=90) != 0
        finally:
            node.kill()
        subprocess.run(["tar", "-czf", f"{folder}/{poison.__name__}.tar.gz", "-C", data, "."], check=True)


for each in (large_batch, large_namespace, deep_failure):
    record(sys.argv[1], sys.argv[2], each)
