"""Finds the messages of the API by name, and builds them from plain values."""

from __future__ import annotations

import base64
import json
from collections.abc import Sequence
from typing import Any, TypeAlias

# Imported for their side effect: they put every message type in the pool.
import temporalio.api.enums.v1
import temporalio.api.errordetails.v1
import temporalio.api.failure.v1
import temporalio.api.history.v1
import temporalio.api.update.v1  # noqa: F401
from google.protobuf import any_pb2, descriptor_pool, json_format, message_factory
from google.protobuf.message import Message
from temporalio.api.operatorservice.v1 import service_pb2 as _osvc
from temporalio.api.workflowservice.v1 import service_pb2 as _wsvc

# A protobuf message. Its class is found by name at run time, so mypy cannot know its fields.
Proto: TypeAlias = Any
# The fields of a request, or a normalised answer.
Json: TypeAlias = dict[str, Any]
# What a probe returns: anything that JSON can hold.
Observation: TypeAlias = object
Metadata: TypeAlias = Sequence[tuple[str, str | bytes]]

WORKFLOW_SERVICE = _wsvc.DESCRIPTOR.services_by_name["WorkflowService"]
OPERATOR_SERVICE = _osvc.DESCRIPTOR.services_by_name["OperatorService"]

METHODS = {}
for _sd in (OPERATOR_SERVICE, WORKFLOW_SERVICE):
    for _m in _sd.methods:
        METHODS[_m.name] = (
            f"/{_sd.full_name}/{_m.name}",
            message_factory.GetMessageClass(_m.input_type),
            message_factory.GetMessageClass(_m.output_type),
        )


def message_class(full_name: str) -> type[Proto]:
    d = descriptor_pool.Default().FindMessageTypeByName(full_name)
    return message_factory.GetMessageClass(d)


def request_class(method: str) -> type[Proto]:
    return METHODS[method][1]


def jsonable(x: object) -> Any:
    if isinstance(x, (bytes, bytearray)):
        return base64.b64encode(bytes(x)).decode()
    if isinstance(x, any_pb2.Any):
        inner = message_class(x.type_url.split("/")[-1])()
        x.Unpack(inner)
        d = json_format.MessageToDict(inner, preserving_proto_field_name=True)
        d["@type"] = x.type_url
        return d
    if isinstance(x, Message):
        return json_format.MessageToDict(x, preserving_proto_field_name=True)
    if isinstance(x, dict):
        return {str(k): jsonable(v) for k, v in x.items() if v is not None}
    if isinstance(x, (list, tuple)):
        return [jsonable(v) for v in x]
    return x


def build(cls: type[Proto], fields: Json) -> Proto:
    """A protobuf message from plain dicts: enums by name, durations "5s",
    bytes as bytes, messages as messages or dicts. None leaves a field out."""
    return json_format.ParseDict(jsonable(fields), cls())


def payload(value: object, encoding: str | None = "json/plain", **metadata: str | bytes) -> Json:
    md = {"encoding": encoding.encode()} if encoding else {}
    for k, v in metadata.items():
        md[k] = v.encode() if isinstance(v, str) else v
    data = value if isinstance(value, bytes) else json.dumps(value).encode()
    return {"metadata": md, "data": data}


def exe(wid: str, run: str = "") -> Json:
    return {"workflow_id": wid, "run_id": run}


def payloads(*values: object) -> Json:
    return {"payloads": [payload(v) for v in values]}


def sa(**attrs: Any) -> Json:
    """Search attributes from Name=(type, value), or Name=value for untyped."""
    fields = {}
    for k, v in attrs.items():
        if isinstance(v, tuple):
            fields[k] = payload(v[1], type=v[0])
        else:
            fields[k] = payload(v)
    return {"indexed_fields": fields}
