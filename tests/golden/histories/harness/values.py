"""Payloads, durations, failures and names of events."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from datetime import timedelta
from typing import Any, NamedTuple

import temporalio.api.common.v1 as common
import temporalio.api.enums.v1 as enums
import temporalio.api.failure.v1 as fail
import temporalio.api.history.v1 as hist
from google.protobuf.duration_pb2 import Duration
from temporalio.converter import DataConverter

CLIENT_ID = "suite-client"
WORKER_ID = "suite-worker"


class Exec(NamedTuple):
    """One run of a workflow."""

    id: str
    run_id: str


# The runs whose histories are recorded: each has a label, and a handle or an id with a run id.
Runs = Sequence[tuple[str, object]]
# What a scenario returns: its runs, and optionally its observations.
Outcome = Runs | tuple[Runs, Mapping[str, object]]


def secs(seconds: float) -> timedelta:
    return timedelta(seconds=seconds)


def dur(seconds: float) -> Duration:
    d = Duration()
    d.FromMilliseconds(round(seconds * 1000))
    return d


def payload(value: Any) -> common.Payload:
    return DataConverter.default.payload_converter.to_payload(value)


def payloads(*values: Any) -> common.Payloads:
    return common.Payloads(payloads=[payload(v) for v in values])


def unpack(ps: common.Payloads) -> list[Any]:
    return [json.loads(p.data) if p.data else None for p in ps.payloads]


def keyword(value: Any, kind: str = "Keyword") -> common.Payload:
    """A search attribute's payload."""
    return common.Payload(metadata={"encoding": b"json/plain", "type": kind.encode()}, data=json.dumps(value).encode())


def failure(message: str, type: str = "RawError", non_retryable: bool = False, **info: Any) -> fail.Failure:
    return fail.Failure(
        message=message,
        source="raw",
        application_failure_info=fail.ApplicationFailureInfo(type=type, non_retryable=non_retryable, **info),
    )


def event_name(event: hist.HistoryEvent) -> str:
    return enums.EventType.Name(event.event_type).removeprefix("EVENT_TYPE_")


def event_names(events: Any) -> list[str]:
    return [event_name(e) for e in events]
