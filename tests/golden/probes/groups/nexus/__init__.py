"""Nexus: the registry of endpoints, and operations that a workflow starts and
a hand-written nexus worker answers."""

from typing import Any

from probelib import Ctx, Group, Json, Proto

endpoints = Group("nexus_endpoints", parallel=4)
operations = Group("nexus_operations", parallel=6)
X1001 = "x" * 1001
NO_ID = "00000000-0000-0000-0000-000000000001"


def worker_target(c: Ctx, tq: str = "nexus-tq", ns: str | None = None) -> Json:
    return {"worker": {"namespace": ns or c.ns, "task_queue": tq}}


def spec(c: Ctx, name: str | None = None, **kw: Any) -> Any:
    s = {"name": name or c.id("endpoint"), "target": worker_target(c)}
    s.update(kw)
    return s


def create(c: Ctx, **kw: Any) -> Json:
    def pick(r: Proto) -> Proto:
        c.n.name(r.endpoint.id, "endpoint-id")
        c.later("DeleteNexusEndpoint", id=r.endpoint.id, version=r.endpoint.version)
        return r

    return c.obs("CreateNexusEndpoint", spec=spec(c, **kw), pick=pick)


def made(c: Ctx, **kw: Any) -> Proto:
    r = c.call("CreateNexusEndpoint", spec=spec(c, **kw)).endpoint
    c.n.name(r.id, "endpoint-id")
    for v in (r.version, r.version + 1):
        c.later("DeleteNexusEndpoint", id=r.id, version=v)
    return r
