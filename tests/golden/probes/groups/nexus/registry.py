"""Creates, changes and lists endpoints."""

from typing import Any

from probelib import Ctx, Json, Observation, payload

from groups.nexus import NO_ID, X1001, create, endpoints, made, spec


@endpoints.probe
def create_worker_target(c: Ctx) -> Observation:
    return create(c)


@endpoints.probe
def create_external_target(c: Ctx) -> Observation:
    return create(c, target={"external": {"url": "http://127.0.0.1:9/x"}})


@endpoints.probe
def create_with_description(c: Ctx) -> Observation:
    return create(c, description=payload("what it is"))


_kw: Any
for _n, _kw in [
    ("name_1", dict(name="a")),
    ("name_leading_digit", dict(name="1abc")),
    ("name_with_dot", dict(name="a.b")),
    ("name_with_space", dict(name="a b")),
    ("name_with_underscore", dict(name="a_b")),
    ("name_trailing_hyphen", dict(name="ab-")),
    ("name_leading_hyphen", dict(name="-ab")),
    ("name_201", dict(name="a" * 201)),
    ("name_unicode", dict(name="\u00e9tude")),
    ("target_missing", dict(target=None)),
    ("target_empty", dict(target={})),
    ("worker_empty", dict(target={"worker": {}})),
    ("worker_without_queue", dict(target={"worker": {"namespace": "default"}})),
    ("worker_unknown_namespace", dict(target={"worker": {"namespace": "probe-nope", "task_queue": "q"}})),
    ("worker_queue_1001", dict(target={"worker": {"namespace": "default", "task_queue": X1001}})),
    ("external_without_url", dict(target={"external": {}})),
    ("external_bad_scheme", dict(target={"external": {"url": "ftp://x/y"}})),
    ("external_not_a_url", dict(target={"external": {"url": "::::"}})),
    ("external_url_4001", dict(target={"external": {"url": "http://host.invalid/" + "x" * 4001}})),
    ("description_over_20000", dict(description=payload(b"x" * 20001, "binary/plain"))),
]:

    def _create(c: Ctx, kw: Json = _kw) -> Observation:
        o = c.err("CreateNexusEndpoint", spec=spec(c, **kw))
        if "ok" in o:  # keep the registry clean
            for e in c.call("ListNexusEndpoints", name=kw.get("name", "")).endpoints:
                if e.spec.name == kw.get("name"):
                    c.call("DeleteNexusEndpoint", id=e.id, version=e.version)
        return o

    endpoints.add("create_" + _n, _create)


@endpoints.probe
def create_spec_missing(c: Ctx) -> Observation:
    return c.err("CreateNexusEndpoint")


@endpoints.probe
def create_duplicate_name(c: Ctx) -> Observation:
    e = made(c)
    return c.err("CreateNexusEndpoint", spec=spec(c, name=e.spec.name))


@endpoints.probe
def get(c: Ctx) -> Observation:
    e = made(c)
    return {"get": c.obs("GetNexusEndpoint", id=e.id), "same": c.call("GetNexusEndpoint", id=e.id).endpoint == e}


for _n, _kw in [("id_missing", {}), ("unknown", dict(id=NO_ID)), ("malformed", dict(id="abc"))]:
    endpoints.add("get_" + _n, lambda c, kw=_kw: c.err("GetNexusEndpoint", **kw))
    endpoints.add("delete_" + _n, lambda c, kw=_kw: c.err("DeleteNexusEndpoint", version=1, **kw))
    endpoints.add("update_" + _n, lambda c, kw=_kw: c.err("UpdateNexusEndpoint", version=1, spec=spec(c), **kw))


@endpoints.probe
def update(c: Ctx) -> Observation:
    e = made(c)
    new = c.id("renamed")
    o = c.obs("UpdateNexusEndpoint", id=e.id, version=e.version, spec=spec(c, name=new, description=payload("d")))
    return {
        "update": o,
        "stale_version": c.err("UpdateNexusEndpoint", id=e.id, version=e.version, spec=spec(c, name=new)),
    }


@endpoints.probe
def update_version_missing(c: Ctx) -> Observation:
    e = made(c)
    return c.err("UpdateNexusEndpoint", id=e.id, spec=spec(c))


@endpoints.probe
def update_version_ahead(c: Ctx) -> Observation:
    e = made(c)
    return c.err("UpdateNexusEndpoint", id=e.id, version=e.version + 5, spec=spec(c))


@endpoints.probe
def update_to_taken_name(c: Ctx) -> Observation:
    a, b = made(c), made(c)
    return c.err("UpdateNexusEndpoint", id=a.id, version=a.version, spec=spec(c, name=b.spec.name))


@endpoints.probe
def update_bad_name(c: Ctx) -> Observation:
    e = made(c)
    return c.err("UpdateNexusEndpoint", id=e.id, version=e.version, spec=spec(c, name="a.b"))


@endpoints.probe
def update_spec_missing(c: Ctx) -> Observation:
    e = made(c)
    return c.err("UpdateNexusEndpoint", id=e.id, version=e.version)


@endpoints.probe
def delete(c: Ctx) -> Observation:
    e = made(c)
    o = c.obs("DeleteNexusEndpoint", id=e.id, version=e.version)
    return {
        "delete": o,
        "again": c.err("DeleteNexusEndpoint", id=e.id, version=e.version),
        "get": c.err("GetNexusEndpoint", id=e.id),
        "name_is_free": "ok" in c.err("CreateNexusEndpoint", spec=spec(c, name=e.spec.name)),
    }


@endpoints.probe
def delete_wrong_version(c: Ctx) -> Observation:
    e = made(c)
    return {
        "ahead": c.err("DeleteNexusEndpoint", id=e.id, version=e.version + 1),
        "missing": c.err("DeleteNexusEndpoint", id=e.id),
        "negative": c.err("DeleteNexusEndpoint", id=e.id, version=-1),
    }


@endpoints.probe
def list_by_name(c: Ctx) -> Observation:
    e = made(c)
    return {
        "found": [c.norm(x) for x in c.call("ListNexusEndpoints", name=e.spec.name).endpoints],
        "unknown": len(c.call("ListNexusEndpoints", name="probe-nope").endpoints),
    }


@endpoints.probe
def list_pages(c: Ctx) -> Observation:
    mine = {made(c).id for _ in range(3)}
    got, token, big = [], b"", 0
    while True:
        r = c.call("ListNexusEndpoints", page_size=2, next_page_token=token)
        got += [e.id for e in r.endpoints]
        big = max(big, len(r.endpoints))
        token = r.next_page_token
        if not token:
            break
    return {"mine_once": all(got.count(m) == 1 for m in mine), "page_not_over_2": big <= 2}


@endpoints.probe
def list_page_sizes(c: Ctx) -> Observation:
    return {
        "over_1000": c.err("ListNexusEndpoints", page_size=1001),
        "negative": c.err("ListNexusEndpoints", page_size=-1),
    }
