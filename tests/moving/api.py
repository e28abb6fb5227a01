"""Calls one namespace of one server by raw gRPC, and waits for conditions."""

import json
import time
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from typing import Any, TypeVar

import grpc
from temporalio.api.common.v1 import Payload, Payloads, WorkflowExecution
from temporalio.api.enums.v1 import EventType, RetryState
from temporalio.api.history.v1 import HistoryEvent
from temporalio.api.operatorservice import v1 as operator
from temporalio.api.workflowservice import v1 as service

# Limits each command and each wait. A debug build on a busy machine needs a few seconds.
PATIENCE_S = 90
CALL_LIMIT_S = 30

# Any message of Temporal's API. The tests build and read them by name.
Message = Any
Result = TypeVar("Result")


class Refused(AssertionError):
    def __init__(self, method: str, code: str, message: str) -> None:
        super().__init__(f"{method}: {code}: {message}")
        self.code, self.message = code, message


def wait_until(check: Callable[[], Result], limit_s: float = PATIENCE_S) -> Result:
    """Repeats a check until it raises no error. The last error explains a time-out."""
    deadline, pause_s = time.monotonic() + limit_s, 0.05
    while True:
        try:
            return check()
        except (AssertionError, OSError):
            if time.monotonic() > deadline:
                raise
        time.sleep(pause_s)
        pause_s = min(pause_s * 1.5, 0.5)


def require_equal(found: object, expected: object, subject: str) -> None:
    assert found == expected, f"{subject}: found {found!r}, expected {expected!r}"


def wait_for(read: Callable[[], object], expected: object, subject: str, limit_s: float = PATIENCE_S) -> None:
    wait_until(lambda: require_equal(read(), expected, subject), limit_s)


def encode(*values: object) -> Payloads:
    return Payloads(
        payloads=[Payload(metadata={"encoding": b"json/plain"}, data=json.dumps(v).encode()) for v in values]
    )


def decode(payloads: Payloads) -> object:
    return json.loads(payloads.payloads[0].data) if payloads.payloads else None


def kind_of(event: HistoryEvent) -> str:
    return EventType.Name(event.event_type).removeprefix("EVENT_TYPE_")


def run_of(workflow_id: str, run_id: str = "") -> WorkflowExecution:
    return WorkflowExecution(workflow_id=workflow_id, run_id=run_id)


@dataclass(frozen=True)
class Access:
    """An address, and what a client needs there."""

    address: str
    # A folder of `steadfast certs`. The client then uses TLS, and shows its certificate.
    certs: Path | None = None
    key_file: Path | None = None

    def options(self, prefix: str = "--") -> list[str]:
        """Returns the options of `steadfast` for TLS and the key."""
        files: dict[str, Path] = {"api-key-file": self.key_file} if self.key_file else {}
        if self.certs:
            names = {"tls-ca-path": "ca.pem", "tls-cert-path": "client.pem", "tls-key-path": "client.key"}
            files |= {option: self.certs / name for option, name in names.items()}
        return [f"{prefix}{option}={file}" for option, file in files.items()]

    def as_source(self) -> list[str]:
        return ["--from", self.address, *self.options("--from-")]

    def as_target(self) -> list[str]:
        return ["--address", self.address, *self.options()]

    def channel(self) -> grpc.Channel:
        options = [
            ("grpc.enable_http_proxy", 0),
            ("grpc.max_reconnect_backoff_ms", 500),
            ("grpc.max_receive_message_length", 128 << 20),
            ("grpc.use_local_subchannel_pool", 1),
        ]
        if not self.certs:
            return grpc.insecure_channel(self.address, options)
        files = [(self.certs / name).read_bytes() for name in ("ca.pem", "client.key", "client.pem")]
        return grpc.secure_channel(self.address, grpc.ssl_channel_credentials(*files), options)


class Api:
    def __init__(self, access: Access, namespace: str) -> None:
        self.access, self.namespace = access, namespace
        channel = access.channel()
        self.stubs = [
            (service, service.WorkflowServiceStub(channel)),
            (operator, operator.OperatorServiceStub(channel)),
        ]
        # Without this feature, Temporal shows the end of a cron run as continue-as-new.
        self.headers = [("temporal-namespace", namespace), ("supported-features", "follows-next-run-id")]
        if access.key_file:
            self.headers.append(("authorization", f"Bearer {access.key_file.read_text().strip()}"))

    def call(self, method: str, /, limit_s: float = CALL_LIMIT_S, **fields: object) -> Message:
        """Returns the answer, or raises `Refused`. Waits while Temporal limits the rate."""
        module, stub = next(pair for pair in self.stubs if hasattr(pair[1], method))
        request = getattr(module, method + "Request")(**fields)
        for name, value in {"namespace": self.namespace, "identity": "tester", "request_id": str(uuid.uuid4())}.items():
            if getattr(request, name, None) == "":
                setattr(request, name, value)
        deadline = time.monotonic() + PATIENCE_S
        while True:
            try:
                return getattr(stub, method)(request, timeout=limit_s, metadata=self.headers)
            except grpc.RpcError as error:
                assert isinstance(error, grpc.Call)
                if error.code() != grpc.StatusCode.RESOURCE_EXHAUSTED or time.monotonic() > deadline:
                    raise Refused(method, error.code().name, error.details() or "") from None
            time.sleep(0.1)

    def code(self, method: str, /, **fields: Any) -> str:
        """Returns the gRPC code of a call."""
        try:
            self.call(method, **fields)
        except Refused as refused:
            return refused.code
        return "OK"

    def pages(self, method: str, field: str, **fields: Any) -> Iterator[Message]:
        token = b""
        while True:
            page = self.call(method, next_page_token=token, **fields)
            yield from page.history.events if field == "history" else getattr(page, field)
            if not (token := page.next_page_token):
                return

    def register(self) -> "Api":
        """Creates the namespace, and waits until Temporal's caches know it."""
        self.call("RegisterNamespace", workflow_execution_retention_period=timedelta(days=3), description="moves")
        wait_until(lambda: self.call("CountWorkflowExecutions"))
        wait_until(lambda: self.call("DescribeTaskQueue", task_queue={"name": "any"}))
        return self

    def start(self, workflow_id: str, queue: str, *args: object, kind: str = "Parked", **fields: Any) -> Message:
        names = {"workflow_type": {"name": kind}, "task_queue": {"name": queue}}
        fields |= names | {"workflow_id": workflow_id, "input": encode(*args)}
        return self.call("StartWorkflowExecution", **fields)

    def signal(self, workflow_id: str, value: object = "go") -> None:
        run = run_of(workflow_id)
        self.call("SignalWorkflowExecution", workflow_execution=run, signal_name="go", input=encode(value))

    def describe(self, workflow_id: str, run_id: str = "") -> Message:
        return self.call("DescribeWorkflowExecution", execution=run_of(workflow_id, run_id))

    def history(self, workflow_id: str, run_id: str = "") -> list[HistoryEvent]:
        return list(self.pages("GetWorkflowExecutionHistory", "history", execution=run_of(workflow_id, run_id)))

    def kinds(self, workflow_id: str, run_id: str = "") -> list[str]:
        return [kind_of(event) for event in self.history(workflow_id, run_id)]

    def wait_for_event(self, workflow_id: str, kind: str, times: int = 1) -> None:
        wait_for(lambda: min(self.kinds(workflow_id).count(kind), times), times, f"{kind} in {workflow_id}")

    def rows(self, query: str = "") -> list[Message]:
        return list(self.pages("ListWorkflowExecutions", "executions", query=query))

    def count(self, query: str = "") -> int:
        return int(self.call("CountWorkflowExecutions", query=query).count)

    def result(self, workflow_id: str, run_id: str = "", limit_s: float = PATIENCE_S) -> object:
        """Waits for a run, follows it through continue-as-new and retries, and returns its result."""
        deadline = time.monotonic() + limit_s
        while True:
            run = run_of(workflow_id, run_id)
            only_the_end = "HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT"
            page = self.call(
                "GetWorkflowExecutionHistory",
                execution=run,
                wait_new_event=True,
                history_event_filter_type=only_the_end,
            )
            for event in page.history.events:
                end = getattr(event, event.WhichOneof("attributes"))
                if kind_of(event) == "WORKFLOW_EXECUTION_COMPLETED":
                    return decode(end.result)
                is_retried = getattr(end, "retry_state", None) == RetryState.RETRY_STATE_IN_PROGRESS
                is_continued = kind_of(event) == "WORKFLOW_EXECUTION_CONTINUED_AS_NEW"
                assert is_retried or is_continued, f"{workflow_id} ended with {event}"
                run_id = end.new_execution_run_id
            assert time.monotonic() < deadline, f"{workflow_id} did not end: {self.kinds(workflow_id, run_id)}"
