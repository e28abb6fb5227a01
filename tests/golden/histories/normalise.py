"""Deterministic text form of workflow histories: one line per event.

What is kept and what is dropped is listed in README.md.  The walk is generic
(protobuf reflection), so an attribute that nobody thought of still shows up.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from typing import Any

from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.duration_pb2 import Duration
from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp
from temporalio.api.common.v1 import (
    ActivityType,
    Header,
    Memo,
    Payload,
    Payloads,
    SearchAttributes,
    WorkflowExecution,
    WorkflowType,
)
from temporalio.api.enums.v1 import EventType, TaskQueueKind
from temporalio.api.history.v1 import HistoryEvent
from temporalio.api.taskqueue.v1 import TaskQueue

UUID = re.compile(r"[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
PLAIN = re.compile(r"^[A-Za-z0-9_.:/<>@#+-]+$")

# Never printed, wherever they occur.
DROP_FIELDS = {
    "sdk_metadata",
    "worker_version",
    "source_version_stamp",
    "inherited_build_id",
    "last_worker_version_stamp",
    "most_recent_worker_version_stamp",
    "binary_checksum",
    "metering_metadata",
    "history_size_bytes",
    "build_id_redirect_counter",
    "stack_trace",
    "encoded_attributes",
    "prev_auto_reset_points",
    "namespace_id",
    "parent_workflow_namespace_id",
    "parent_initiated_event_version",
    "fork_event_version",
}

# Never printed in that event: made up by the server for each dispatch.
DROP_IN_EVENT = {
    "workflow_task_started_event_attributes": {"request_id"},
    "activity_task_started_event_attributes": {"request_id"},
}

# Printed as <time> when set: their presence is the fact, not their value.
TIME_PRESENCE = {"workflow_execution_expiration_time"}

# Payload fields of the core SDK's own markers that do not vary.
LOCAL_ACTIVITY_KEYS = ("seq", "attempt", "activity_id", "activity_type")

CONTINUED = ("CONTINUE_AS_NEW_INITIATOR_WORKFLOW", "CONTINUE_AS_NEW_INITIATOR_CRON_SCHEDULE")


class Normaliser:
    """Holds the replacements of one scenario run."""

    def __init__(self, *, namespace: str, unique: str, aliases: dict[str, str]) -> None:
        self.namespace = namespace
        self.unique = unique  # ".<hex>" suffix of every id the scenario made
        self.aliases = aliases  # name that varies -> label
        self.runs: dict[str, str] = {}

    # -- run ids ---------------------------------------------------------

    def learn_runs(self, events: Iterable[HistoryEvent]) -> None:
        """First pass: number every run id in order of appearance."""
        for event in events:
            self._learn(event)

    def _learn(self, msg: Message) -> None:
        for field, value in msg.ListFields():
            if field.name == "run_id" or field.name.endswith("_run_id"):
                if isinstance(value, str) and value:
                    self.runs.setdefault(value, f"<run{len(self.runs) + 1}>")
            elif field.message_type and not field.message_type.GetOptions().map_entry:
                for item in value if field.is_repeated else (value,):
                    self._learn(item)

    # -- text ------------------------------------------------------------

    def text(self, s: str) -> str:
        """Replace everything that differs from run to run in a string."""
        for real, label in self.aliases.items():
            s = s.replace(real, label)
        s = s.replace(self.unique, "")
        return UUID.sub(lambda m: self.runs.get(m.group(0), "<uuid>"), s)

    def quoted(self, s: str) -> str:
        s = self.text(s)
        return s if PLAIN.match(s) else json.dumps(s, ensure_ascii=False)

    def tidy(self, value: Any) -> Any:
        """`text` applied through a JSON-like structure."""
        if isinstance(value, str):
            return self.text(value)
        if isinstance(value, dict):
            return {self.text(str(k)): self.tidy(v) for k, v in value.items()}
        if isinstance(value, (list, tuple)):
            return [self.tidy(v) for v in value]
        return value

    # -- values ----------------------------------------------------------

    def payload(self, p: Payload) -> str:
        encoding = p.metadata.get("encoding", b"").decode(errors="replace")
        if encoding in ("json/plain", "json/protobuf"):
            try:
                decoded = self.tidy(json.loads(p.data))
                body = json.dumps(decoded, ensure_ascii=False, separators=(",", ":"))
            except ValueError:
                body = f"<bad json {p.data!r}>"
        elif encoding == "binary/null":
            body = "null"
        elif encoding == "binary/plain":
            body = f"<{len(p.data)} bytes>"
        else:
            body = f"<{encoding or 'no encoding'} {len(p.data)} bytes>"
        kind = p.metadata.get("type", b"").decode(errors="replace")
        return f"{kind}:{body}" if kind else body

    def payloads(self, ps: Payloads) -> str:
        return "[" + ", ".join(self.payload(p) for p in ps.payloads) + "]"

    def payload_map(self, fields: Any) -> str:
        return "{" + ", ".join(f"{self.text(k)}={self.payload(fields[k])}" for k in sorted(fields)) + "}"

    def task_queue(self, tq: TaskQueue) -> str:
        kind = TaskQueueKind.Name(tq.kind).removeprefix("TASK_QUEUE_KIND_")
        if tq.kind == TaskQueueKind.TASK_QUEUE_KIND_STICKY:
            text = "<sticky>/STICKY"
        else:
            text = f"{self.aliases.get(tq.name) or self.quoted(tq.name)}/{kind}"
        if tq.normal_name:
            text += f"(normal={self.aliases.get(tq.normal_name) or self.quoted(tq.normal_name)})"
        return text

    @staticmethod
    def duration(d: Duration) -> str:
        total = d.seconds * 10**9 + d.nanos
        seconds, nanos = divmod(total, 10**9)
        text = str(seconds)
        if nanos:
            text += "." + f"{nanos:09d}".rstrip("0")
        return text + "s"

    def enum(self, field: FieldDescriptor, number: int) -> str:
        assert field.enum_type
        value = field.enum_type.values_by_number.get(number)
        if value is None:
            return str(number)
        snake = re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", field.enum_type.name).upper() + "_"
        return value.name.removeprefix(snake)

    def scalar(self, field: FieldDescriptor, value: Any) -> str:
        if field.type == FieldDescriptor.TYPE_ENUM:
            return self.enum(field, value)
        if field.type == FieldDescriptor.TYPE_BOOL:
            return "true" if value else "false"
        if field.type == FieldDescriptor.TYPE_BYTES:
            return f"<{len(value)} bytes>"
        if field.type == FieldDescriptor.TYPE_STRING:
            if field.name == "identity" and value:
                return self.identity(value)
            if field.name.endswith("namespace") and value == self.namespace:
                return "<ns>"
            return self.quoted(value)
        return str(value)

    def identity(self, value: str) -> str:
        # The suite gives its client and its workers these two identities; any
        # other one is the server's own and stays as it is.
        return "<id>" if value in ("suite-client", "suite-worker") else self.quoted(value)

    def value(self, field: FieldDescriptor, value: Any) -> str | None:
        """Text of one value, None when it says nothing."""
        if not field.message_type:
            return self.scalar(field, value)
        if isinstance(value, Timestamp):
            return "<time>" if field.name in TIME_PRESENCE and value.seconds > 0 else None
        if isinstance(value, Duration):
            return None if value.seconds == 0 and value.nanos == 0 else self.duration(value)
        if isinstance(value, (WorkflowType, ActivityType)):
            return self.quoted(value.name)
        if isinstance(value, TaskQueue):
            return self.task_queue(value)
        if isinstance(value, WorkflowExecution):
            run = self.runs.get(value.run_id, value.run_id)
            return f"{self.quoted(value.workflow_id)}/{run}" if value.workflow_id or run else None
        if isinstance(value, Payload):
            return self.payload(value)
        if isinstance(value, Payloads):
            return self.payloads(value) if value.payloads else None
        if isinstance(value, SearchAttributes):
            return self.payload_map(value.indexed_fields) if value.indexed_fields else None
        if isinstance(value, (Memo, Header)):
            return self.payload_map(value.fields) if value.fields else None
        body = self.fields(value)
        if body or field.containing_oneof is not None:
            return "{" + body + "}"
        return None

    def map(self, field: FieldDescriptor, value: Any) -> str | None:
        assert field.message_type
        value_field = field.message_type.fields_by_name["value"]
        parts = []
        for key in sorted(value):
            text = self.value(value_field, value[key])
            parts.append(f"{self.text(str(key))}={text if text is not None else '{}'}")
        return "{" + ", ".join(parts) + "}" if parts else None

    def fields(self, msg: Message, drop: Iterable[str] = ()) -> str:
        parts = []
        for field, value in sorted(msg.ListFields(), key=lambda fv: fv[0].number):
            if field.name in DROP_FIELDS or field.name in drop:
                continue
            if field.message_type and field.message_type.GetOptions().map_entry:
                text = self.map(field, value)
            elif field.is_repeated:
                items = [self.value(field, v) for v in value]
                text = "[" + ", ".join(i if i is not None else "{}" for i in items) + "]" if items else None
            else:
                text = self.value(field, value)
            if text is not None:
                parts.append(f"{field.name}={text}")
        return " ".join(parts)

    # -- events ----------------------------------------------------------

    def attributes(self, name: str, attrs: Message) -> str:
        drop = set(DROP_IN_EVENT.get(name, ()))
        clone: Any = type(attrs)()
        clone.CopyFrom(attrs)
        if name == "marker_recorded_event_attributes" and clone.marker_name == "core_local_activity":
            for p in clone.details["data"].payloads:
                data = json.loads(p.data)
                p.data = json.dumps({k: data[k] for k in LOCAL_ACTIVITY_KEYS if k in data}).encode()
        if name == "workflow_execution_started_event_attributes":
            # Time left until the next second or the next tick: varies.
            if self.enum_name(clone, "initiator") in CONTINUED or clone.cron_schedule:
                drop.add("first_workflow_task_backoff")
        if name == "workflow_task_scheduled_event_attributes" and clone.attempt >= 4:
            drop.add("start_to_close_timeout")  # grows from here on, with jitter
        if name == "workflow_execution_continued_as_new_event_attributes":
            if self.enum_name(clone, "initiator") in CONTINUED:
                drop.add("backoff_start_interval")
        return self.fields(clone, drop)

    @staticmethod
    def enum_name(msg: Message, field: str) -> str:
        number = getattr(msg, field)
        enum = msg.DESCRIPTOR.fields_by_name[field].enum_type
        assert enum
        return str(enum.values_by_number[number].name)

    def event(self, event: HistoryEvent) -> str:
        parts = [f"{event.event_id:>3} {EventType.Name(event.event_type).removeprefix('EVENT_TYPE_')}"]
        which = event.WhichOneof("attributes")
        if which:
            parts.append(self.attributes(which, getattr(event, which)))
        rest = HistoryEvent()
        rest.CopyFrom(event)
        for gone in ("event_id", "event_time", "event_type", "version", "task_id", which):
            if gone:
                rest.ClearField(gone)
        parts.append(self.fields(rest))
        return " ".join(p for p in parts if p)

    def history(self, label: str, events: Iterable[HistoryEvent]) -> list[str]:
        return [f"== {label}"] + [self.event(e) for e in events]

    def document(
        self,
        histories: list[tuple[str, list[HistoryEvent]]],
        observations: dict[str, Any] | None,
    ) -> str:
        """The whole text that `expected/<name>.txt` holds."""
        for _, events in histories:
            self.learn_runs(events)
        lines: list[str] = []
        for label, events in histories:
            lines += self.history(label, events) + [""]
        if observations:
            lines.append("== observations")
            for key in sorted(observations):
                body = json.dumps(self.tidy(observations[key]), ensure_ascii=False, sort_keys=True, default=str)
                lines.append(f"{key}: {body}")
            lines.append("")
        return "\n".join(lines)
