"""Calls one namespace of one server by raw gRPC."""

import time
from collections.abc import Callable
from copy import copy
from datetime import timedelta
from typing import Any, NamedTuple

import grpc
from grpc_status import rpc_status
from temporalio.api.enums.v1 import IndexedValueType
from temporalio.api.operatorservice import v1 as operator
from temporalio.api.workflowservice import v1 as service

ATTRIBUTE = "LockstepKey"
CALL_LIMIT_S = 15
OPEN_CALL_LIMIT_S = 120
START_LIMIT_S = 120

Fields = dict[str, Any]
# Any message of Temporal's API. The tester builds and reads most of them by name.
Message = Any


class Refusal(NamedTuple):
    code: str
    message: str
    details: list[Message]


# None stands for a call that is still open, or for a step that does not apply.
Answer = Message | Refusal | None


def outcome(call: Callable[[], Message]) -> Message:
    """Returns the answer of a call, or its `Refusal`."""
    try:
        return call()
    except grpc.RpcError as error:
        assert isinstance(error, grpc.Call)
        status = rpc_status.from_call(error)
        return Refusal(error.code().name, error.details() or "", list(status.details) if status else [])


class OpenCall:
    """A call that may wait while later steps are played."""

    def __init__(self, future: "grpc.Future[Message]") -> None:
        self.future = future
        self.began = time.time()

    def answer(self, wait_s: float = 0) -> Answer:
        try:
            return outcome(lambda: self.future.result(wait_s))
        except grpc.FutureTimeoutError:
            return None


class Server:
    def __init__(self, address: str, namespace: str) -> None:
        self.address, self.namespace = address, namespace
        options = [("grpc.enable_http_proxy", 0), ("grpc.max_reconnect_backoff_ms", 500)]
        self.channel = grpc.insecure_channel(address, options)
        self.stub = service.WorkflowServiceStub(self.channel)
        self.operator = operator.OperatorServiceStub(self.channel)

    def within(self, namespace: str) -> "Server":
        """Returns another namespace of this server, on the same connection."""
        other = copy(self)
        other.namespace = namespace
        return other

    def request(self, method: str, fields: Fields) -> Message:
        request = getattr(service, method + "Request")(**{"namespace": self.namespace, **fields})
        if hasattr(request, "identity") and not request.identity:
            request.identity = "worker" if "Task" in method else "tester"
        return request

    def call(self, method: str, /, **fields: object) -> Message:
        return outcome(lambda: getattr(self.stub, method)(self.request(method, fields), timeout=CALL_LIMIT_S))

    def call_as(self, headers: dict[str, str], method: str, /, **fields: object) -> Message:
        request, metadata = self.request(method, fields), tuple(headers.items())
        return outcome(lambda: getattr(self.stub, method)(request, timeout=CALL_LIMIT_S, metadata=metadata))

    def begin(self, method: str, **fields: object) -> OpenCall:
        return OpenCall(getattr(self.stub, method).future(self.request(method, fields), timeout=OPEN_CALL_LIMIT_S))

    def operate(self, method: str, **fields: object) -> Message:
        request = getattr(operator, method + "Request")(**fields)
        return outcome(lambda: getattr(self.operator, method)(request, timeout=CALL_LIMIT_S))

    def prepare(self) -> None:
        """Waits for the server, and creates the namespace and its search attribute."""
        attributes = {ATTRIBUTE: IndexedValueType.INDEXED_VALUE_TYPE_KEYWORD}
        self.insist(lambda: self.call("RegisterNamespace", workflow_execution_retention_period=timedelta(days=1)))
        self.insist(lambda: self.operate("AddSearchAttributes", namespace=self.namespace, search_attributes=attributes))
        # Temporal caches namespaces.
        self.insist(lambda: self.call("CountWorkflowExecutions", query=f"{ATTRIBUTE} = 'known'"))

    def insist(self, call: Callable[[], Message]) -> None:
        deadline = time.monotonic() + START_LIMIT_S
        while isinstance(answer := call(), Refusal) and answer.code != "ALREADY_EXISTS":
            if time.monotonic() > deadline:
                raise SystemExit(f"{self.address} is not ready after {START_LIMIT_S} s: {answer.message}")
            time.sleep(0.2)
