"""The workflows that generated filters choose from, equal on both servers."""

import json
import random
import time
import uuid
from collections.abc import Callable
from typing import Any

import grpc
from temporalio.api.operatorservice import v1 as operator
from temporalio.api.workflowservice import v1 as service

WORKFLOWS = 24
TYPES = ["Order", "order", "Invoice"]
TEXTS = [
    *["order-1001", "order-1002", "1001 order", "Order 1001 paid", "sales@example.com", "billing@shop.example.com"],
    *["eu_west", "eu_north", "Café crème", "cafe", "cafe\u0301 noir", "Straße ØRE", "Việt Nam", "ΟΔΟΣ мой"],
    *["it's v1.2", "東京 タワー", "one\ttwo\nthree", "", "--"],
]
KEYWORDS = ["alpha", "Alpha", "alphabet", "beta", "", " ", "10", "9", "it's", "50%_off", "café", "a b", "a\\b", 'a"b']
TIMES = [
    *["1969-07-20T20:17:00Z", "2024-01-01T00:00:00Z", "2024-01-01T01:00:00+02:00", "2024-01-01T00:00:00.5Z"],
    *["2024-03-01T12:30:00Z", "2300-01-01T00:00:00Z", "9999-12-31T23:59:59Z", "1600-01-01T00:00:00Z"],
]
# The type of each custom search attribute, and the values that workflows have.
ATTRIBUTES: dict[str, tuple[str, list[Any]]] = {
    "Note": ("TEXT", TEXTS),
    "Word": ("KEYWORD", KEYWORDS),
    "Tags": ("KEYWORD_LIST", [["alpha"], ["alpha", "beta"], ["a b", "10"], ["it's", "50%_off"], ["alphabet"], []]),
    "Amount": ("INT", [-4, 0, 1, 9, 10, 2**53, 2**53 + 1, 2**63 - 1]),
    "Ratio": ("DOUBLE", [-3.25, 0, 0.1, 1, 1.5, 10, 1e12]),
    "Flag": ("BOOL", [True, False]),
    "Due": ("DATETIME", TIMES),
}

Answer = str | tuple[list[str], int]  # the code of a refusal, or the listed ids and the count


def attributes_of(number: int) -> dict[str, Any]:
    """Gives each value to some workflow, and leaves each attribute out of at least four."""
    fields = {}
    for name, (_, values) in ATTRIBUTES.items():
        place = random.Random(name).sample(range(WORKFLOWS), WORKFLOWS)[number]
        if place < WORKFLOWS - 4:
            data = json.dumps(values[place % len(values)]).encode()
            fields[name] = {"metadata": {"encoding": b"json/plain"}, "data": data}
    return {"indexed_fields": fields}


def wait_for(attempt: Callable[..., object], *arguments: object) -> None:
    """Repeats a call until its result is true. Temporal caches namespaces, and its lists are late."""
    deadline, refusal = time.monotonic() + 90, None
    while time.monotonic() < deadline:
        try:
            if attempt(*arguments):
                return
        except grpc.RpcError as error:
            refusal = error
        time.sleep(0.1)
    raise TimeoutError("the workflows for the filters are not ready") from refusal


class Population:
    """A new namespace of one server, with open, completed and terminated workflows."""

    def __init__(self, channel: grpc.Channel) -> None:
        self.stub = service.WorkflowServiceStub(channel)
        self.namespace = "filters-" + uuid.uuid4().hex[:10]
        self.call("RegisterNamespace", workflow_execution_retention_period={"seconds": 86400})
        types: dict[str, Any] = {name: "INDEXED_VALUE_TYPE_" + kind for name, (kind, _) in ATTRIBUTES.items()}
        request = operator.AddSearchAttributesRequest(namespace=self.namespace, search_attributes=types)
        wait_for(operator.OperatorServiceStub(channel).AddSearchAttributes, request, 30)
        for number in range(WORKFLOWS):
            wait_for(self.start, number)
        for number in range(1, WORKFLOWS, 4):
            self.call("TerminateWorkflowExecution", workflow_execution={"workflow_id": f"w{number:02}"})
            task = self.call("PollWorkflowTaskQueue", task_queue={"name": "q0"})
            command = {
                "command_type": "COMMAND_TYPE_COMPLETE_WORKFLOW_EXECUTION",
                "complete_workflow_execution_command_attributes": {},
            }
            self.call("RespondWorkflowTaskCompleted", task_token=task.task_token, commands=[command])
        wait_for(lambda: self.count("CloseTime IS NULL") == self.count("CloseTime IS NOT NULL") == WORKFLOWS // 2)

    def call(self, method: str, **fields: Any) -> Any:
        request = getattr(service, method + "Request")(namespace=self.namespace, **fields)
        return getattr(self.stub, method)(request, timeout=30)

    def start(self, number: int) -> Any:
        return self.call(
            "StartWorkflowExecution",
            workflow_id=f"w{number:02}",
            request_id=str(uuid.UUID(int=number + 1)),
            workflow_type={"name": TYPES[number % len(TYPES)]},
            task_queue={"name": f"q{number % 4}"},
            search_attributes=attributes_of(number),
        )

    def count(self, query: str) -> int:
        return int(self.call("CountWorkflowExecutions", query=query).count)

    def answer(self, query: str) -> Answer:
        """Lists and counts. Waits while Temporal limits the rate of these calls."""
        for _ in range(600):
            try:
                listed = self.call("ListWorkflowExecutions", query=query).executions
                return sorted(info.execution.workflow_id for info in listed), self.count(query)
            except grpc.RpcError as error:
                if error.code() != grpc.StatusCode.RESOURCE_EXHAUSTED:
                    return str(error.code().name)
            time.sleep(0.1)
        raise TimeoutError("the server keeps limiting the rate of lists")
