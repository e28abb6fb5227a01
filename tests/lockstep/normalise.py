"""Turns a message into texts that are equal on two servers which behave alike."""

import re
import time
from collections.abc import Iterator

import temporalio.api.errordetails.v1  # noqa: F401 (registers the types of error details)
from google.protobuf import symbol_database
from server import Message
from side import Side
from views import seconds

# The request id of a child's start has two numbers after the parent's run id.
UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}(?::\d+:\d+)?")
# These fields vary between two namespaces of one Temporal, or are its own bookkeeping.
IGNORED = {
    "task_id",
    "history_size_bytes",
    "state_transition_count",
    "execution_duration",
    "task_token",
    "fork_event_version",
    "parent_initiated_event_version",
    "poller_scaling_decision",
    "long_poll_token",
    "state_size_bytes",
    "backlog_count_hint",
    "current_retry_interval",
    "next_attempt_schedule_time",
}
# Each server makes up this id when it hands out a task.
DISPATCH_ID = "TaskStartedEventAttributes.request_id"
# The version of an event belongs to Temporal's replication between clusters.
EVENT_VERSION = "HistoryEvent.version"
# Only the server that wrote these headers of a callback reads them.
OPAQUE_HEADERS = ("temporal-callback-token", "source")
TWO_YEARS_S = 2 * 365 * 86400


def show_time(value: Message) -> str:
    """Distant times come from specs and are exact. Others depend on the clock, and are rounded to half an hour."""
    ahead = value.seconds - time.time()
    return str(value.ToJsonString()) if abs(ahead) > TWO_YEARS_S else f"now{round(ahead / 1800) / 2:+}h"


def show_duration(value: Message) -> str:
    """A long duration can be the rest until a deadline, and is rounded to five minutes."""
    length = seconds(value)
    return f"{round(length / 300) * 300 if length > 600 else round(length, 3)}s"


class Normaliser:
    def __init__(self, side: Side) -> None:
        self.side = side
        self.labels = {run_id: label for label, run_id, _ in side.views()}

    def text(self, value: object) -> str:
        text = str(value).replace(self.side.prefix, "").replace(self.side.plain_prefix, "")
        text = text.replace(self.side.namespace, "<ns>")
        return UUID.sub(lambda found: self.labels.get(found[0], "<uuid>"), text) if "-" in text else text

    def leaves(self, value: Message, path: str = "") -> Iterator[tuple[str, str]]:
        """Yields the path and the text of every leaf. Histories are compared apart."""
        match value.DESCRIPTOR.name if hasattr(value, "DESCRIPTOR") else None:
            case None:
                yield path, self.text(value)
            case "History":
                pass
            case "Payload":
                yield path, self.text((value.metadata.get("type", b"") + value.data).decode(errors="replace"))
            case "Timestamp":
                if value.seconds > 0:
                    yield path, show_time(value)
            case "Duration":
                if seconds(value) > 0:
                    yield path, show_duration(value)
            case "Any":
                yield from self.leaves(
                    symbol_database.Default().GetSymbol(value.TypeName()).FromString(value.value), path
                )
            case _:
                yield from self.fields(value, path)

    def fields(self, message: Message, path: str) -> Iterator[tuple[str, str]]:
        for field, value in message.ListFields():
            if field.name in IGNORED or field.full_name.endswith((DISPATCH_ID, EVENT_VERSION)):
                continue
            at = path if field.name.endswith("_event_attributes") else f"{path}.{field.name}"
            if field.is_repeated:
                for key, item in value.items() if hasattr(value, "items") else enumerate(value):
                    name = "<id>" if field.name == "queries" else self.text(key)
                    yield from self.leaves("<opaque>" if key in OPAQUE_HEADERS else item, f"{at}[{name}]")
            elif field.enum_type:
                yield at, getattr(field.enum_type.values_by_number.get(value), "name", str(value))
            else:
                yield from self.leaves(value, at)
