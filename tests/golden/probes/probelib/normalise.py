"""Removes from answers what differs between runs."""

from __future__ import annotations

import copy
import json
import re
from collections.abc import Sequence
from typing import Any

import grpc

# Imported for their side effect: they put every message type in the pool.
from google.protobuf.message import Message

from probelib.api import RpcFail
from probelib.messages import Json, Observation, Proto, message_class

_UUID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")
_RFC3339 = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)")
_GOTIME = re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(\.\d+)? [+-]\d{4} \w+( m=[+-][\d.]+)?")
_RUN = re.compile(r"(.)\1{39,}")  # forty and more of one character
_ADDR = re.compile(r"\b127\.0\.0\.1:\d+\b")

# Fields that say nothing that a caller can rely on.
DROP = {
    "event_time",
    "task_id",
    "worker_version",
    "history_size_bytes",
    "state_transition_count",
    "retry_policy_internal",
    "poller_group_id",
    "poller_group_infos",
    "effective_rate_limit",
    "poller_scaling_decision",
    "external_payload_size_bytes",
    "external_payload_count",
}
DROP_IN = {
    "temporal.api.history.v1.HistoryEvent": {"version"},
    "temporal.api.history.v1.WorkflowTaskStartedEventAttributes": {"request_id"},
    "temporal.api.history.v1.ActivityTaskStartedEventAttributes": {"request_id"},
    "temporal.api.namespace.v1.NamespaceConfig": {"bad_binaries"},
}
ROUGH = {"current_retry_interval"}
EMPTY_IS_NONE = {
    "temporal.api.common.v1.Memo",
    "temporal.api.common.v1.SearchAttributes",
    "temporal.api.common.v1.Header",
    "temporal.api.common.v1.Payloads",
    "temporal.api.workflow.v1.ResetPoints",
    "temporal.api.common.v1.Priority",
    "temporal.api.sdk.v1.UserMetadata",
}
TOKENS = {"task_token", "next_page_token", "conflict_token", "long_poll_token"}


def _enum_name(field: Proto, n: int) -> str | int:
    v = field.enum_type.values_by_number.get(n)
    if v is None:
        return n
    return str(v.name)


def says_nothing(m: Proto) -> bool:
    """For a client, a zero duration, a time in the year 1, and an empty memo
    and the like are the same as the field not being set."""
    full = m.DESCRIPTOR.full_name
    if full == "google.protobuf.Duration":
        return bool(m.seconds == 0 and m.nanos == 0)
    if full == "google.protobuf.Timestamp":
        return bool(m.seconds <= -62135596800)
    if full in EMPTY_IS_NONE:
        return not m.ListFields()
    return False


class Normaliser:
    """Turns protobuf messages and strings into values that are the same in
    every run: ids that the probe made are replaced by their labels."""

    def __init__(self) -> None:
        self.names: dict[str, str] = {}
        self.keep_times = False

    def name(self, value: str, label: str) -> None:
        if value:
            self.names[value] = f"<{label}>"

    def text(self, s: str) -> str:
        for v in sorted(self.names, key=len, reverse=True):
            if v in s:
                s = s.replace(v, self.names[v])
        s = _UUID.sub("<uuid>", s)
        s = _RFC3339.sub("<time>", s)
        s = _GOTIME.sub("<time>", s)
        s = _ADDR.sub("<addr>", s)
        return _RUN.sub(lambda m: f"{m.group(1)}{{{len(m.group(0))}}}", s)

    def payload(self, p: Proto) -> Json:
        md = {k: v.decode("utf8", "replace") for k, v in sorted(p.metadata.items())}
        enc = md.pop("encoding", None)
        if enc == "json/plain":
            try:
                v = self.any_value(json.loads(p.data))
            except ValueError:
                v = {"bad_json": self.text(p.data.decode("utf8", "replace"))}
            if not md:
                return {"json": v}
            return {"json": v, **md}
        if enc == "binary/null" and not md and not p.data:
            return {"null": True}
        return {"encoding": enc, "data": self.text(p.data.decode("utf8", "replace")), **md}

    def value(self, field: Proto, v: Any, drop: Sequence[str] = ()) -> Any:
        if field.type == field.TYPE_MESSAGE:
            return self.msg(v, drop)
        if field.type == field.TYPE_ENUM:
            return _enum_name(field, v)
        if field.type == field.TYPE_BYTES:
            return "<token>" if field.name in TOKENS else self.text(v.decode("utf8", "backslashreplace"))
        if field.type == field.TYPE_STRING:
            return self.text(v)
        if field.type in (field.TYPE_FLOAT, field.TYPE_DOUBLE):
            return round(v, 4)
        return v

    def msg(self, m: Proto, drop: Sequence[str] = ()) -> Any:
        full = m.DESCRIPTOR.full_name
        if full == "google.protobuf.Timestamp":
            return m.ToJsonString() if self.keep_times else "<time>"
        if full == "google.protobuf.Duration":
            return m.ToJsonString()
        if full == "google.protobuf.FieldMask":
            return list(m.paths)
        if full == "google.protobuf.Any":
            return self.any(m)
        if full.startswith("google.protobuf.") and full.endswith("Value"):
            return m.value
        if full == "temporal.api.common.v1.Payload":
            return self.payload(m)
        if full == "temporal.api.common.v1.Payloads":
            return [self.payload(p) for p in m.payloads]
        out: Json = {}
        for f, v in m.ListFields():
            if f.name in DROP or f.name in drop:
                continue
            if f.name in DROP_IN.get(full, ()):
                continue
            if f.message_type is not None and not f.is_repeated and says_nothing(v):
                continue
            if f.is_repeated:
                mt = f.message_type
                if mt is not None and mt.GetOptions().map_entry:
                    vf = mt.fields_by_name["value"]
                    kf = mt.fields_by_name["key"]
                    out[f.name] = {str(self.value(kf, k)): self.value(vf, v[k], drop) for k in sorted(v)}
                else:
                    out[f.name] = [self.value(f, x, drop) for x in v]
            else:
                out[f.name] = self.value(f, v, drop)
                if f.name in ROUGH:
                    out[f.name] = "%.1fs" % (v.seconds + v.nanos / 1e9)
        # The message of a failure that the server wrote is text.
        if full == "temporal.api.failure.v1.Failure" and "message" in out:
            if "server_failure_info" in out or m.source == "Server" or m.source == "":
                out["~message"] = out.pop("message")
        return out

    def any(self, a: Proto) -> Json:
        tname = a.type_url.split("/")[-1]
        try:
            inner = message_class(tname)()
        except KeyError:
            return {"@type": tname, "?": True}
        a.Unpack(inner)
        out = {"@type": tname}
        out.update(self.msg(inner))
        return out

    def detail(self, a: Proto) -> Json:
        d = self.any(a)
        if d["@type"] == "temporal.api.errordetails.v1.MultiOperationExecutionFailure":
            fixed = []
            for s in d.get("statuses", []):
                s = dict(s)
                s["code"] = grpc_code_name(s.get("code", 0))
                fixed.append(s)
            d["statuses"] = fixed
        return d

    def error(self, e: RpcFail) -> Json:
        return {
            "code": e.code,
            # Whose clock ran out first is chance.
            "message": "<deadline>" if e.code == "DEADLINE_EXCEEDED" else self.text(e.message),
            "details": [self.detail(a) for a in e.details],
        }

    def any_value(self, x: object) -> Any:
        if isinstance(x, RpcFail):
            return self.error(x)
        if isinstance(x, Message):
            return self.msg(x)
        if isinstance(x, str):
            return self.text(x)
        if isinstance(x, dict):
            return {self.text(str(k)): self.any_value(v) for k, v in x.items()}
        if isinstance(x, (list, tuple)):
            return [self.any_value(v) for v in x]
        return x


def grpc_code_name(n: int) -> str:
    for c in grpc.StatusCode:
        if c.value[0] == n:
            return c.name
    return str(n)


def split_text(obs: Observation) -> tuple[Observation, list[tuple[str, Any]]]:
    """(observation without texts, list of texts)."""
    texts = []

    def walk(x: Observation, path: str) -> Observation:
        if isinstance(x, dict):
            out: Json = {}
            for k in sorted(x):
                if k.startswith("~") or (k == "message" and "code" in x and isinstance(x[k], str)):
                    texts.append((path + "/" + k, x[k]))
                    continue
                out[k] = walk(x[k], path + "/" + k)
            return out
        if isinstance(x, list):
            return [walk(v, f"{path}/{i}") for i, v in enumerate(x)]
        return x

    return walk(copy.deepcopy(obs), ""), texts
