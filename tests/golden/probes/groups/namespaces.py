"""Registering, describing, listing, updating, deprecating and deleting namespaces."""

import uuid
from typing import Any

from probelib import Ctx, Group, Json, Observation, RpcFail

group = Group("namespaces", parallel=6, namespace=False)
DAY = "86400s"


def register(c: Ctx, label: str = "name", **kw: Any) -> tuple[str, Any]:
    name = c.id(label)
    kw.setdefault("workflow_execution_retention_period", DAY)
    c.call("RegisterNamespace", namespace=name, **kw)
    r = c.call("DescribeNamespace", namespace=name)
    c.n.name(r.namespace_info.id, label + "-id")
    return name, r.namespace_info.id


def seen(c: Ctx, name: str) -> None:
    """Waits until ordinary calls know the namespace."""

    def ok() -> bool:
        try:
            c.call("ListWorkflowExecutions", namespace=name)
            return True
        except RpcFail:
            return False

    c.until(ok, every=0.3)


@group.probe
def register_minimal(c: Ctx) -> Observation:
    name = c.id("name")
    first = c.obs("RegisterNamespace", namespace=name, workflow_execution_retention_period=DAY)
    d = c.call("DescribeNamespace", namespace=name)
    c.n.name(d.namespace_info.id, "name-id")
    return {"register": first, "describe": c.norm(d)}


@group.probe
def register_all_fields(c: Ctx) -> Observation:
    name, _ = register(
        c,
        description="what it is",
        owner_email="a@example.com",
        data={"k1": "v1", "k2": "v2"},
        security_token="secret",
        workflow_execution_retention_period="259200s",
        clusters=[{"cluster_name": "active"}],
        active_cluster_name="active",
    )
    return c.obs("DescribeNamespace", namespace=name, drop=("capabilities", "limits"))


def bad_register(name: str, matters: bool = False, **kw: Any) -> None:
    def fn(c: Ctx) -> Observation:
        f: Json = dict(namespace=c.id("name"), workflow_execution_retention_period=DAY)
        f.update(kw)
        return c.err("RegisterNamespace", **f)

    group.add("register_" + name, fn, message_matters=matters)


bad_register("without_retention", workflow_execution_retention_period=None)
bad_register("zero_retention", workflow_execution_retention_period="0s")
bad_register("negative_retention", workflow_execution_retention_period="-1s")
bad_register("retention_59m", workflow_execution_retention_period="3540s")
bad_register("retention_1h", workflow_execution_retention_period="3600s")
bad_register("retention_100_years", workflow_execution_retention_period="3153600000s")
bad_register("name_empty", namespace="")
bad_register("name_blank", namespace=" " + uuid.uuid4().hex)
bad_register("name_with_space", namespace="a b " + uuid.uuid4().hex)
bad_register("name_with_slash", namespace="a/b" + uuid.uuid4().hex)
bad_register("name_with_dot", namespace="a.b." + uuid.uuid4().hex)
bad_register("name_leading_hyphen", namespace="-" + uuid.uuid4().hex)
bad_register("name_leading_underscore", namespace="_" + uuid.uuid4().hex)
bad_register("name_upper_case", namespace="ABC" + uuid.uuid4().hex)
bad_register("name_1001_long", namespace="x" * 1001)
bad_register("name_of_system_namespace", namespace="temporal-system")
bad_register("name_with_reserved_prefix", namespace="temporal-" + uuid.uuid4().hex)
bad_register("global_namespace", is_global_namespace=True)
bad_register("unknown_cluster", clusters=[{"cluster_name": "no-such-cluster"}])
bad_register("unknown_active_cluster", active_cluster_name="no-such-cluster")
bad_register("history_archival_enabled", history_archival_state="ARCHIVAL_STATE_ENABLED")
bad_register("visibility_archival_enabled", visibility_archival_state="ARCHIVAL_STATE_ENABLED")
bad_register("history_archival_uri_only", history_archival_uri="file:///x")


@group.probe
def register_duplicate(c: Ctx) -> Observation:
    name, _ = register(c)
    return c.err("RegisterNamespace", namespace=name, workflow_execution_retention_period=DAY)


@group.probe
def register_duplicate_other_case_is_another(c: Ctx) -> Observation:
    name, _ = register(c)
    return c.err("RegisterNamespace", namespace=name.upper(), workflow_execution_retention_period=DAY)


# ---- describe


@group.probe
def describe_by_id(c: Ctx) -> Observation:
    name, nid = register(c)
    return c.obs("DescribeNamespace", id=nid, pick=lambda r: {"name": r.namespace_info.name, "id": r.namespace_info.id})


@group.probe
def describe_by_name_and_other_id(c: Ctx) -> Observation:
    a, aid = register(c, "a")
    b, bid = register(c, "b")
    return {
        "name_and_other_id": c.obs("DescribeNamespace", namespace=a, id=bid, pick=lambda r: r.namespace_info.name),
        "name_and_unknown_id": c.obs(
            "DescribeNamespace", namespace=a, id=str(uuid.uuid4()), pick=lambda r: r.namespace_info.name
        ),
        "unknown_name_and_id": c.obs(
            "DescribeNamespace", namespace="probe-nope", id=aid, pick=lambda r: r.namespace_info.name
        ),
    }


@group.probe
def describe_unknown_id(c: Ctx) -> Observation:
    return c.err("DescribeNamespace", id=str(uuid.uuid4()))


@group.probe
def describe_id_given_as_name(c: Ctx) -> Observation:
    _, nid = register(c)
    return c.err("DescribeNamespace", namespace=nid)


@group.probe
def describe_weak_consistency(c: Ctx) -> Observation:
    name, _ = register(c)
    seen(c, name)
    return c.obs("DescribeNamespace", namespace=name, weak_consistency=True, drop=("capabilities", "limits"))


@group.probe
def describe_system_namespace(c: Ctx) -> Observation:
    return c.obs(
        "DescribeNamespace",
        namespace="temporal-system",
        pick=lambda r: {
            "name": r.namespace_info.name,
            "state": int(r.namespace_info.state),
            "retention": r.config.workflow_execution_retention_ttl.ToJsonString(),
        },
    )


# ---- list


@group.probe
def list_pages(c: Ctx) -> Observation:
    mine = {register(c, "n")[0] for _ in range(3)}
    got, token, sizes = [], b"", []
    while True:
        r = c.call("ListNamespaces", page_size=2, next_page_token=token)
        got += [x.namespace_info.name for x in r.namespaces]
        sizes.append(len(r.namespaces))
        token = r.next_page_token
        if not token:
            break
    return {"all_mine_once": sorted(got.count(m) for m in mine), "page_never_over_size": max(sizes) <= 2}


@group.probe
def list_shows_system_namespace(c: Ctx) -> Observation:
    got, token = [], b""
    while True:
        r = c.call("ListNamespaces", page_size=1000, next_page_token=token)
        got += [x.namespace_info.name for x in r.namespaces]
        token = r.next_page_token
        if not token:
            return {"has_system": "temporal-system" in got}


@group.probe
def list_entry_equals_description(c: Ctx) -> Observation:
    name, nid = register(c, description="d", data={"k": "v"})
    token = b""
    while True:
        r = c.call("ListNamespaces", page_size=100, next_page_token=token)
        for x in r.namespaces:
            if x.namespace_info.name == name:
                return {"same": x == c.call("DescribeNamespace", namespace=name)}
        token = r.next_page_token
        if not token:
            return None


# ---- update


def update(name: str, matters: bool = False, **kw: Any) -> None:
    """One update, the answer to it, and what a description shows afterwards."""

    def fn(c: Ctx) -> Observation:
        ns, _ = register(c, description="old", owner_email="old@example.com", data={"a": "1", "b": "2"})
        o = c.obs("UpdateNamespace", namespace=ns, drop=("capabilities", "limits"), **kw)
        return {
            "update": o,
            "after": c.obs(
                "DescribeNamespace",
                namespace=ns,
                pick=lambda r: {
                    "description": r.namespace_info.description,
                    "owner": r.namespace_info.owner_email,
                    "data": dict(r.namespace_info.data),
                    "state": int(r.namespace_info.state),
                    "retention": r.config.workflow_execution_retention_ttl.ToJsonString(),
                    "global": r.is_global_namespace,
                },
            ),
        }

    group.add("update_" + name, fn, message_matters=matters)


update("nothing")
update("description", update_info={"description": "new"})
update("owner", update_info={"owner_email": "new@example.com"})
update("data_merges", update_info={"data": {"b": "3", "c": "4"}})
update("empty_info_keeps_all", update_info={})
update("state_deprecated", update_info={"state": "NAMESPACE_STATE_DEPRECATED"})
update("state_deleted", update_info={"state": "NAMESPACE_STATE_DELETED"})
update("state_registered", update_info={"state": "NAMESPACE_STATE_REGISTERED"})
update("state_unknown", update_info={"state": 77})
update("retention", config={"workflow_execution_retention_ttl": "172800s"})
update("retention_zero", config={"workflow_execution_retention_ttl": "0s"})
update("retention_negative", config={"workflow_execution_retention_ttl": "-5s"})
update("retention_too_short", config={"workflow_execution_retention_ttl": "60s"})

update("bad_binary_delete_unknown", delete_bad_binary="abc")
update("active_cluster_unknown", replication_config={"active_cluster_name": "no-such-cluster"})
update("active_cluster_same", replication_config={"active_cluster_name": "active"})
update("clusters_unknown", replication_config={"clusters": [{"cluster_name": "no-such-cluster"}]})
update("promote", promote_namespace=True)
update("history_archival_enable", config={"history_archival_state": "ARCHIVAL_STATE_ENABLED"})
update("visibility_archival_enable", config={"visibility_archival_state": "ARCHIVAL_STATE_ENABLED"})
update("search_attribute_alias_unknown_field", config={"custom_search_attribute_aliases": {"NoSuchField01": "MyAlias"}})
update("search_attribute_alias", config={"custom_search_attribute_aliases": {"Keyword01": "MyAlias"}})


@group.probe
def update_unknown(c: Ctx) -> Observation:
    return c.err("UpdateNamespace", namespace="probe-nope", update_info={"description": "x"})


# ---- deprecate


@group.probe
def deprecate(c: Ctx) -> Observation:
    name, _ = register(c)
    return [
        c.obs("DeprecateNamespace", namespace=name),
        c.obs("DescribeNamespace", namespace=name, pick=lambda r: int(r.namespace_info.state)),
        c.obs("DeprecateNamespace", namespace=name),
    ]


@group.probe
def deprecated_takes_no_new_workflows(c: Ctx) -> Observation:
    """Once the change has reached every cache, starts are refused or not;
    other calls still work."""
    name, _ = register(c)
    seen(c, name)
    c.call("DeprecateNamespace", namespace=name)

    def spread() -> bool:
        return bool(c.call("DescribeNamespace", namespace=name, weak_consistency=True).namespace_info.state == 2)

    c.until(spread, every=0.3)
    return {
        "start": c.err("StartWorkflowExecution", namespace=name, **c.start_fields(c.id("wf"), c.id("tq"))),
        "list": c.err("ListWorkflowExecutions", namespace=name),
    }


# ---- delete


def deleted(c: Ctx, name: str) -> None:
    """Waits until the old name is gone from every cache."""

    def gone() -> bool:
        try:
            c.call("ListWorkflowExecutions", namespace=name)
            return False
        except RpcFail as e:
            return e.code == "NOT_FOUND"

    c.until(gone, every=0.3)


@group.probe
def delete_by_name(c: Ctx) -> Observation:
    name, nid = register(c)
    seen(c, name)
    r = c.call("DeleteNamespace", timeout=25, namespace=name, namespace_delete_delay="3600s")
    new = r.deleted_namespace
    out = {"new_name_has_form": new == f"{name}-deleted-{nid[:5]}"}
    c.n.name(new, "deleted-name")
    out["response"] = c.norm(r)
    out["describe_old_name"] = c.err("DescribeNamespace", namespace=name)
    d = c.call("DescribeNamespace", id=nid)
    out["describe_by_id"] = {"name": c.norm(d.namespace_info.name), "state": int(d.namespace_info.state)}
    deleted(c, name)
    out["start_old_name"] = c.err("StartWorkflowExecution", namespace=name, **c.start_fields(c.id("wf"), c.id("tq")))
    return out


@group.probe
def deleted_namespace_refuses_calls(c: Ctx) -> Observation:
    name, nid = register(c)
    seen(c, name)
    new = c.call("DeleteNamespace", timeout=25, namespace=name, namespace_delete_delay="3600s").deleted_namespace
    c.n.name(new, "deleted-name")

    def seen_new() -> bool:
        return bool(try_code(c, "DescribeTaskQueue", new) != "NOT_FOUND")

    c.until(seen_new, every=0.3)
    start: Json = c.start_fields(c.id("wf"), c.id("tq"))
    return {
        "start": c.err("StartWorkflowExecution", namespace=new, **start),
        "describe_workflow": c.err("DescribeWorkflowExecution", namespace=new, execution={"workflow_id": "x"}),
        "list": c.err("ListWorkflowExecutions", namespace=new),
        "poll": c.err("PollWorkflowTaskQueue", namespace=new, task_queue={"name": "x"}, timeout=3),
        "update": c.err("UpdateNamespace", namespace=new, update_info={"description": "x"}),
        "describe": c.err("DescribeNamespace", namespace=new),
    }


def try_code(c: Ctx, method: str, ns: str) -> Any:
    try:
        c.call(method, namespace=ns, task_queue={"name": "x"})
        return "OK"
    except RpcFail as e:
        return e.code


@group.probe
def delete_by_id(c: Ctx) -> Observation:
    name, nid = register(c)
    r = c.call("DeleteNamespace", timeout=25, namespace_id=nid, namespace_delete_delay="3600s")
    return {"form": r.deleted_namespace == f"{name}-deleted-{nid[:5]}"}


@group.probe
def delete_name_and_id(c: Ctx) -> Observation:
    name, nid = register(c)
    return c.err("DeleteNamespace", namespace=name, namespace_id=nid)


@group.probe
def delete_unknown_id(c: Ctx) -> Observation:
    return c.err("DeleteNamespace", namespace_id=str(uuid.uuid4()))


@group.probe
def delete_malformed_id(c: Ctx) -> Observation:
    return c.err("DeleteNamespace", namespace_id="abc")


@group.probe
def delete_system_namespace(c: Ctx) -> Observation:
    return c.err("DeleteNamespace", namespace="temporal-system")


@group.probe
def delete_negative_delay(c: Ctx) -> Observation:
    name, _ = register(c)
    return c.err("DeleteNamespace", namespace=name, namespace_delete_delay="-5s")


@group.probe
def delete_twice(c: Ctx) -> Observation:
    name, _ = register(c)
    seen(c, name)
    c.call("DeleteNamespace", timeout=25, namespace=name, namespace_delete_delay="3600s")
    deleted(c, name)
    o = c.err("DeleteNamespace", timeout=25, namespace=name)
    return {"refused": o.get("code") in ("NOT_FOUND", "INVALID_ARGUMENT")}  # the real server gives the one or the other


@group.probe
def delete_then_register_same_name(c: Ctx) -> Observation:
    name, nid = register(c)
    c.call("DeleteNamespace", timeout=25, namespace=name, namespace_delete_delay="3600s")
    o = c.err("RegisterNamespace", namespace=name, workflow_execution_retention_period=DAY)
    d = c.call("DescribeNamespace", namespace=name)
    return {"register": o, "new_id": d.namespace_info.id != nid}


@group.probe
def list_include_deleted(c: Ctx) -> Observation:
    name, nid = register(c)
    new = c.call("DeleteNamespace", timeout=25, namespace=name, namespace_delete_delay="3600s").deleted_namespace

    def names(**kw: Any) -> Any:
        out, token = [], b""
        while True:
            r = c.call("ListNamespaces", page_size=500, next_page_token=token, **kw)
            out += [x.namespace_info.name for x in r.namespaces]
            token = r.next_page_token
            if not token:
                return out

    return {"default": new in names(), "include": new in names(namespace_filter={"include_deleted": True})}


@group.probe
def new_namespace_has_no_workflows(c: Ctx) -> Observation:
    name, _ = register(c)
    seen(c, name)
    return [c.obs("CountWorkflowExecutions", namespace=name), c.obs("ListWorkflowExecutions", namespace=name)]
