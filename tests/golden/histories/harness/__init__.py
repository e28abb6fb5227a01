"""What a scenario gets: names, a client, workers, waits, and a hand-driven worker.

`Ctx` drives the server through the official SDK.  `Raw` plays the worker's part
by hand (poll, respond) where a scenario must decide the exact order in which
things reach the server.
"""

from harness.commands import (
    c_activity,
    c_cancel_activity,
    c_cancel_external,
    c_cancel_timer,
    c_cancel_workflow,
    c_child,
    c_complete,
    c_continue_as_new,
    c_fail,
    c_marker,
    c_memo,
    c_message,
    c_search_attributes,
    c_signal_external,
    c_timer,
    m_accept,
    m_reject,
    m_respond,
)
from harness.context import Ctx
from harness.raw import Raw
from harness.values import (
    CLIENT_ID,
    WORKER_ID,
    Exec,
    Outcome,
    dur,
    event_names,
    failure,
    keyword,
    payload,
    payloads,
    secs,
    unpack,
)

__all__ = [
    "CLIENT_ID",
    "Ctx",
    "Exec",
    "Outcome",
    "Raw",
    "WORKER_ID",
    "c_activity",
    "c_cancel_activity",
    "c_cancel_external",
    "c_cancel_timer",
    "c_cancel_workflow",
    "c_child",
    "c_complete",
    "c_continue_as_new",
    "c_fail",
    "c_marker",
    "c_memo",
    "c_message",
    "c_search_attributes",
    "c_signal_external",
    "c_timer",
    "dur",
    "event_names",
    "failure",
    "keyword",
    "m_accept",
    "m_reject",
    "m_respond",
    "payload",
    "payloads",
    "secs",
    "unpack",
]
