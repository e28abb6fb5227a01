"""Runs a suite's runner so that closed histories have moved to the object store when they are read.

    python moved.py RUNNER --address ADDRESS NAME...

Before a call that reads a closed run, this driver asks a node until the run has moved. It appends
`moved` or `local` to the file that MOVED_RUNS names, once for each such run.
"""

import asyncio
import os
import runpy
import sys
import time
from pathlib import Path
from typing import Any

import grpc
from google.protobuf.empty_pb2 import Empty
from google.protobuf.unknown_fields import UnknownFieldSet
from google.protobuf.wrappers_pb2 import StringValue
from temporalio.api.history.v1 import History
from temporalio.service import _BridgeServiceClient

# A run stays local while open work needs it, or after a reset has recalled it.
MOVES_WITHIN_SECONDS = 5
READS = {
    "DeleteWorkflowExecutionRequest",
    "DescribeWorkflowExecutionRequest",
    "GetWorkflowExecutionHistoryRequest",
    "GetWorkflowExecutionHistoryReverseRequest",
    "PollWorkflowExecutionUpdateRequest",
    "QueryWorkflowRequest",
    "ResetWorkflowExecutionRequest",
    "UpdateWorkflowExecutionRequest",
}
CLOSING_EVENTS = {
    f"workflow_execution_{end}_event_attributes"
    for end in ("completed", "failed", "timed_out", "canceled", "terminated", "continued_as_new")
}
# The fields of LocalHistoryResponse in proto/internal/admin.proto.
RUN_ID, HISTORY, MOVED = 2, 3, 4

del sys.argv[0]
RUNNER = Path(sys.argv[0]).resolve()
channel = grpc.insecure_channel(sys.argv[sys.argv.index("--address") + 1], [("grpc.max_receive_message_length", -1)])
local_history: "grpc.UnaryUnaryMultiCallable[bytes, bytes]" = channel.unary_unary(
    "/steadfast.admin.v1.AdminService/LocalHistory"
)
counted: set[bytes] = set()


def look(texts: list[str]) -> dict[int, Any]:
    """The fields of LocalHistory's answer for a namespace, a workflow id and a run id; none after a refusal."""
    # The request has three strings. Each is encoded as field 1, and then gets its own tag.
    encoded = [StringValue(value=text).SerializeToString() for text in texts]
    request = b"".join(bytes([number << 3 | 2]) + field[1:] for number, field in enumerate(encoded, 1) if field)
    try:
        fields = UnknownFieldSet(Empty.FromString(local_history(request, timeout=10)))
    except grpc.RpcError:
        return {}
    return {fields[at].field_number: fields[at].data for at in range(len(fields))}


def wait_for_move(request: Any) -> None:
    owner = getattr(request, "update_ref", request)
    run = owner.execution if hasattr(owner, "execution") else owner.workflow_execution
    texts = [request.namespace, run.workflow_id, run.run_id]
    fields = look(texts)
    events = History.FromString(fields.get(HISTORY, b"")).events
    if not events or events[-1].WhichOneof("attributes") not in CLOSING_EVENTS or fields[RUN_ID] in counted:
        return
    run_id, end = fields[RUN_ID], time.monotonic() + MOVES_WITHIN_SECONDS
    while fields and MOVED not in fields and time.monotonic() < end:
        time.sleep(0.1)
        fields = look([*texts[:2], run_id.decode()])
    counted.add(run_id)
    with Path(os.environ["MOVED_RUNS"]).open("a") as log:
        log.write("moved\n" if MOVED in fields else "local\n")


def hook_histories() -> None:
    plain = _BridgeServiceClient._rpc_call

    async def call(self: Any, rpc: str, req: Any, resp_type: Any, **more: Any) -> Any:
        if req.DESCRIPTOR.name in READS:
            await asyncio.to_thread(wait_for_move, req)
        return await plain(self, rpc, req, resp_type, **more)

    _BridgeServiceClient._rpc_call = call  # type: ignore[method-assign]


def hook_probes() -> None:
    api = __import__("probelib").Api
    plain = api.call

    def call(self: Any, method: str, req: Any, *more: Any) -> Any:
        if req.DESCRIPTOR.name in READS:
            wait_for_move(req)
        return plain(self, method, req, *more)

    api.call = call


sys.path.insert(0, str(RUNNER.parent))
if RUNNER.parent.name == "probes":
    hook_probes()
else:
    hook_histories()
runpy.run_path(str(RUNNER), run_name="__main__")
