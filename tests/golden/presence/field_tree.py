"""Finds and compares the fields that are present in a message."""

import re
from collections.abc import Callable
from typing import Any

import probelib as pl
from google.protobuf.unknown_fields import UnknownFieldSet
from probelib import Proto

#
# The presence of a message is a dict with an entry for each field that is
# there: a dict for a message, 1 for a scalar that is set, 0 for one that is
# there though it has its default (only "optional" ones can). Of times and
# durations only 1 (some), 0 (zero) or -1 (the year 1) is kept. Entries of lists
# are "[0]", "[1]", ... or "[name]", entries of maps "{key}"; "#7" is a field that
# the message's definition doesn't know. "?" in expected.json: it varies.

# Chance or machine load decides whether these are there.
LEFT_OUT = {"poller_scaling_decision", "backlog_count_hint", "tasks_add_rate", "tasks_dispatch_rate"}
# Lists whose order is nobody's business and maps with random keys, and what tells their entries apart.
NAMED = {
    "pending_activities": "activity_id",
    "pending_children": "workflow_id",
    "pollers": "identity",
    "executions": "execution.workflow_id",
    "clusters": "cluster_name",
    "request_id_infos": "event_type",
}
# The real server's columns for search attributes in SQLite.
COLUMN = re.compile(r"(Bool|Datetime|Double|Int|Keyword|KeywordList|Text)\d\d")


def presence(m: Proto, name: Callable[[str], str] = str, on_history: Callable[..., Any] | None = None) -> Any:
    """The presence of message m. `name` shortens ids; histories are given to
    `on_history`, as their events count on their own."""
    full = m.DESCRIPTOR.full_name
    if full == "google.protobuf.Timestamp":
        return -1 if m.seconds <= -62135596800 else int(bool(m.seconds or m.nanos))
    if full == "google.protobuf.Duration":
        return int(bool(m.seconds or m.nanos))
    if full == "google.protobuf.Any":
        inner = pl.message_class(m.type_url.split("/")[-1])()
        m.Unpack(inner)
        return {"@" + inner.DESCRIPTOR.name: presence(inner, name, on_history)}

    def one(field: Proto, v: Any) -> Any:
        return presence(v, name, on_history) if field.message_type is not None else int(bool(v))

    out: pl.Json = {}
    for f, v in m.ListFields():
        if f.name in LEFT_OUT:
            continue
        if f.message_type is not None and f.message_type.GetOptions().map_entry:
            value = f.message_type.fields_by_name["value"]
            out[f.name] = {
                "{%s}" % (entry_name(f.name, k, v[k], name) if f.name in NAMED else name(str(k))): one(value, v[k])
                for k in v
                if not COLUMN.fullmatch(str(k))
            }
        elif full == "temporal.api.history.v1.History" and on_history:
            out[f.name] = {}
            on_history(m)
        elif f.is_repeated:
            out[f.name] = {f"[{entry_name(f.name, i, x, name)}]": one(f, x) for i, x in enumerate(v)}
        else:
            out[f.name] = one(f, v)
    for u in UnknownFieldSet(m):  # type: ignore[attr-defined]  # the stubs lack __iter__
        out[f"#{u.field_number}"] = 1
    return out


def entry_name(field: str, i: int | str, x: Proto, name: Callable[[str], str]) -> int | str:
    if field not in NAMED:
        return i
    if NAMED[field] == "event_type":
        return pl.short_type(x)
    for part in NAMED[field].split("."):
        x = getattr(x, part, "")
    return name(str(x)) or i


def differences(want: object, got: object, path: str = "") -> list[tuple[str, str]]:
    """[(path, "missing" or "extra")], only the outermost of what is nested."""
    if want == "?":
        return []
    if isinstance(want, dict) and isinstance(got, dict):
        out = []
        for k in sorted(set(want) | set(got)):
            p = path + k if k[0] in "[{" or not path else f"{path}.{k}"
            if want.get(k) == "?":
                continue
            if k not in got:
                out.append((p + said(want[k]), "missing"))
            elif k not in want:
                out.append((p + said(got[k]), "extra"))
            else:
                out.extend(differences(want[k], got[k], p))
        return out
    if want == got:
        return []
    if want == 1 or got == 1:  # a time or a number that is set here and zero there
        return [(path + " (not zero)", "missing" if want == 1 else "extra")]
    return [(path + said(want), "missing"), (path + said(got), "extra")]


def said(x: object) -> str:
    return {0: " (zero)", -1: " (year 1)"}.get(x, "") if isinstance(x, int) else " (empty)" if not x else ""


def fields(x: object) -> int:
    """How many fields a presence says are there."""
    return sum(1 + fields(v) for v in x.values()) if isinstance(x, dict) else 0


def merged(a: object, b: object) -> Any:
    """What two recordings of the same have in common; the rest varies."""
    if a == b:
        return a
    if isinstance(a, dict) and isinstance(b, dict):
        return {k: merged(a[k], b[k]) if k in a and k in b else "?" for k in sorted(set(a) | set(b))}
    return "?"
