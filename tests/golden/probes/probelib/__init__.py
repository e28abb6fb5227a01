"""Support code of the probe suite: gRPC access by reflection, normalising of
answers, registration of probes, and helpers that act as a hand-written worker.

A probe is a function of one argument, the context `c` (class Ctx), that
sends requests and returns an observation: anything that JSON can hold.

Inside an observation
  {"code": ..., "message": ..., "details": [...]}   is a gRPC error,
  {"ok": {...}}                                     is a response,
and the value under "message" next to a "code", and the value under any key
that begins with "~", is *text*: compared apart from the rest.
"""

from probelib.api import Api, ProbeTimeout, RpcFail
from probelib.commands import (
    app_failure,
    cmd,
    cmd_activity,
    cmd_cancel,
    cmd_complete,
    cmd_fail,
    cmd_timer,
    update_completion,
    update_response_messages,
)
from probelib.context import AS_CLI, Background, Ctx, short_type
from probelib.group import GROUPS, Group, Probe, import_all
from probelib.messages import (
    OPERATOR_SERVICE,
    WORKFLOW_SERVICE,
    Json,
    Metadata,
    Observation,
    Proto,
    build,
    exe,
    message_class,
    payload,
    payloads,
    request_class,
    sa,
)
from probelib.normalise import split_text

__all__ = [
    "AS_CLI",
    "Api",
    "Background",
    "Ctx",
    "GROUPS",
    "Group",
    "Json",
    "Metadata",
    "OPERATOR_SERVICE",
    "Observation",
    "Probe",
    "ProbeTimeout",
    "Proto",
    "RpcFail",
    "WORKFLOW_SERVICE",
    "app_failure",
    "build",
    "cmd",
    "cmd_activity",
    "cmd_cancel",
    "cmd_complete",
    "cmd_fail",
    "cmd_timer",
    "exe",
    "import_all",
    "message_class",
    "payload",
    "payloads",
    "request_class",
    "sa",
    "short_type",
    "split_text",
    "update_completion",
    "update_response_messages",
]
