"""Creates, changes and deletes deployments and their versions."""

from typing import Any

from probelib import Ctx, Json, Observation, payload

from groups.deployments import DROP, X1001, dep_opts, describe, group, known, set_current, set_ramping, version

for _n, _m, _kw in [
    ("describe_unknown", "DescribeWorkerDeployment", dict(deployment_name="probe-nope")),
    ("describe_name_missing", "DescribeWorkerDeployment", {}),
    ("describe_name_1001", "DescribeWorkerDeployment", dict(deployment_name=X1001)),
    (
        "describe_version_unknown",
        "DescribeWorkerDeploymentVersion",
        dict(deployment_version=version("probe-nope", "b")),
    ),
    ("describe_version_missing", "DescribeWorkerDeploymentVersion", {}),
    ("describe_version_without_build", "DescribeWorkerDeploymentVersion", dict(deployment_version=version("d", ""))),
    ("describe_version_without_name", "DescribeWorkerDeploymentVersion", dict(deployment_version=version("", "b"))),
    ("describe_version_old_string", "DescribeWorkerDeploymentVersion", dict(version="probe-nope.b")),
    ("describe_version_old_string_bad", "DescribeWorkerDeploymentVersion", dict(version="nodot")),
    ("delete_unknown", "DeleteWorkerDeployment", dict(deployment_name="probe-nope", identity="me")),
    (
        "delete_version_unknown",
        "DeleteWorkerDeploymentVersion",
        dict(deployment_version=version("probe-nope", "b"), identity="me"),
    ),
    (
        "set_current_unknown",
        "SetWorkerDeploymentCurrentVersion",
        dict(deployment_name="probe-nope", build_id="b", identity="me"),
    ),
    ("set_current_name_missing", "SetWorkerDeploymentCurrentVersion", dict(build_id="b", identity="me")),
    (
        "set_current_unversioned_of_unknown",
        "SetWorkerDeploymentCurrentVersion",
        dict(deployment_name="probe-nope", identity="me"),
    ),
    (
        "set_current_build_id_256",
        "SetWorkerDeploymentCurrentVersion",
        dict(deployment_name="probe-nope", build_id="b" * 256, identity="me"),
    ),
    (
        "set_ramping_unknown",
        "SetWorkerDeploymentRampingVersion",
        dict(deployment_name="probe-nope", build_id="b", percentage=10, identity="me"),
    ),
    (
        "set_ramping_over_100",
        "SetWorkerDeploymentRampingVersion",
        dict(deployment_name="probe-nope", build_id="b", percentage=101, identity="me"),
    ),
    (
        "set_ramping_negative",
        "SetWorkerDeploymentRampingVersion",
        dict(deployment_name="probe-nope", build_id="b", percentage=-1, identity="me"),
    ),
    (
        "metadata_unknown",
        "UpdateWorkerDeploymentVersionMetadata",
        dict(deployment_version=version("probe-nope", "b"), upsert_entries={"k": payload("v")}),
    ),
    ("metadata_nothing", "UpdateWorkerDeploymentVersionMetadata", dict(deployment_version=version("probe-nope", "b"))),
    (
        "manager_unknown",
        "SetWorkerDeploymentManager",
        dict(deployment_name="probe-nope", manager_identity="m", identity="me"),
    ),
    (
        "manager_without_identity",
        "SetWorkerDeploymentManager",
        dict(deployment_name="probe-nope", manager_identity="m"),
    ),
    ("create_name_missing", "CreateWorkerDeployment", dict(identity="me", request_id="r")),
    ("create_name_1001", "CreateWorkerDeployment", dict(deployment_name=X1001, identity="me", request_id="r")),
    ("create_name_with_dot", "CreateWorkerDeployment", dict(deployment_name="a.b", identity="me", request_id="r")),
    ("create_name_with_colon", "CreateWorkerDeployment", dict(deployment_name="a:b", identity="me", request_id="r")),
    (
        "create_name_reserved_prefix",
        "CreateWorkerDeployment",
        dict(deployment_name="__x", identity="me", request_id="r"),
    ),
    (
        "create_version_of_unknown",
        "CreateWorkerDeploymentVersion",
        dict(deployment_version=version("probe-nope", "b"), identity="me", request_id="r"),
    ),
]:
    group.add(_n, lambda c, m=_m, kw=_kw: c.err(m, **kw))

for _n, _o in [
    ("name_with_dot", dep_opts("a.b", "c")),
    ("name_with_colon", dep_opts("a:b", "c")),
    ("name_1001", dep_opts(X1001, "c")),
    ("name_reserved_prefix", dep_opts("__a", "c")),
    ("build_id_256", dep_opts("a", "c" * 256)),
    ("build_id_reserved_prefix", dep_opts("a", "__c")),
    ("build_id_with_dot", dep_opts("a", "c.d")),
    ("build_id_with_colon", dep_opts("a", "c:d")),
    (
        "mode_unversioned_with_build",
        {"deployment_name": "a", "build_id": "b", "worker_versioning_mode": "WORKER_VERSIONING_MODE_UNVERSIONED"},
    ),
    ("mode_unspecified", {"deployment_name": "a", "build_id": "b"}),
]:

    def _poll(c: Ctx, o: Json = _o) -> Observation:
        c.may_time_out = True
        r = c.err(
            "PollWorkflowTaskQueue", task_queue={"name": c.id("tq")}, identity="x", timeout=3, deployment_options=o
        )
        return "accepted" if r.get("code") in (None, "DEADLINE_EXCEEDED") else r

    group.add("poll_" + _n, _poll)


# ---- life of a deployment


@group.probe
def created_by_poll(c: Ctx) -> Observation:
    dep = c.id("dep")
    known(c, dep, "b1")
    v = c.call("DescribeWorkerDeploymentVersion", deployment_version=version(dep, "b1"))
    d = c.call("DescribeWorkerDeployment", deployment_name=dep)
    return {"version": c.n.msg(v, drop=DROP), "deployment": c.n.msg(d, drop=DROP), "token": bool(d.conflict_token)}


@group.probe
def version_by_old_string(c: Ctx) -> Observation:
    dep = c.id("dep")
    known(c, dep, "b1")
    return c.obs(
        "DescribeWorkerDeploymentVersion",
        version=dep + ".b1",
        pick=lambda r: r.worker_deployment_version_info.deployment_version,
    )


@group.probe
def version_unknown_in_known_deployment(c: Ctx) -> Observation:
    dep = c.id("dep")
    known(c, dep, "b1")
    return {
        "describe": c.err("DescribeWorkerDeploymentVersion", deployment_version=version(dep, "nope")),
        "set_current": set_current(c, dep, "nope"),
        "set_ramping": set_ramping(c, dep, "nope", 10),
        "delete": c.err("DeleteWorkerDeploymentVersion", deployment_version=version(dep, "nope"), identity="me"),
        "metadata": c.err(
            "UpdateWorkerDeploymentVersionMetadata",
            deployment_version=version(dep, "nope"),
            upsert_entries={"k": payload("v")},
        ),
    }


@group.probe
def set_current_and_back(c: Ctx) -> Observation:
    dep = c.id("dep")
    known(c, dep, "b1")
    out = [
        set_current(c, dep, "b1", previous=True),
        c.n.msg(describe(c, dep).worker_deployment_info.routing_config, DROP),
    ]
    out += [set_current(c, dep, "b1")]
    out += [
        set_current(c, dep, "", previous=True),
        c.n.msg(describe(c, dep).worker_deployment_info.routing_config, DROP),
    ]
    return out


@group.probe
def set_current_to_version_with_other_queue(c: Ctx) -> Observation:
    """The queue of the old version has no tasks, so that it may be missing in the new one."""
    dep = c.id("dep")
    known(c, dep, "b1")
    known(c, dep, "b2")
    set_current(c, dep, "b1")
    return {"plain": set_current(c, dep, "b2"), "ignoring": set_current(c, dep, "b2", ignore_missing_task_queues=True)}


@group.probe
def set_current_conflict_token(c: Ctx) -> Observation:
    dep = c.id("dep")
    known(c, dep, "b1")
    token = describe(c, dep).conflict_token
    return {
        "right": set_current(c, dep, "b1", conflict_token=token),
        "stale": set_current(c, dep, "", conflict_token=token),
        "garbage": set_current(c, dep, "", conflict_token=b"garbage"),
    }


@group.probe
def set_current_without_pollers(c: Ctx) -> Observation:
    dep = c.id("dep")
    known(c, dep, "b1")
    return {
        "refused": set_current(c, dep, "nope"),
        "forced": "ok" in set_current(c, dep, "later", allow_no_pollers=True),
        "routing": c.n.msg(describe(c, dep).worker_deployment_info.routing_config, DROP),
    }


@group.probe
def ramping(c: Ctx) -> Observation:
    dep = c.id("dep")
    tq = known(c, dep, "b1")
    known(c, dep, "b2", tq)
    out = {"current": set_current(c, dep, "b1"), "ramp": set_ramping(c, dep, "b2", 30)}
    out["routing"] = c.n.msg(describe(c, dep).worker_deployment_info.routing_config, DROP)
    out["same_as_current"] = set_ramping(c, dep, "b1", 10)
    out["change"] = set_ramping(c, dep, "b2", 55.5)
    out["stop"] = set_ramping(c, dep, "", 0)
    out["routing_after"] = c.n.msg(describe(c, dep).worker_deployment_info.routing_config, DROP)
    return out


@group.probe
def ramping_to_unversioned(c: Ctx) -> Observation:
    dep = c.id("dep")
    known(c, dep, "b1")
    set_current(c, dep, "b1")
    return {
        "ramp": set_ramping(c, dep, "", 25),
        "routing": c.n.msg(describe(c, dep).worker_deployment_info.routing_config, DROP),
    }


@group.probe
def ramping_becomes_current(c: Ctx) -> Observation:
    dep = c.id("dep")
    tq = known(c, dep, "b1")
    known(c, dep, "b2", tq)
    set_current(c, dep, "b1")
    set_ramping(c, dep, "b2", 30)
    return {
        "current": set_current(c, dep, "b2"),
        "routing": c.n.msg(describe(c, dep).worker_deployment_info.routing_config, DROP),
    }


@group.probe
def metadata(c: Ctx) -> Observation:
    dep = c.id("dep")
    known(c, dep, "b1")
    a = c.obs(
        "UpdateWorkerDeploymentVersionMetadata",
        deployment_version=version(dep, "b1"),
        identity="me",
        upsert_entries={"k1": payload("v1"), "k2": payload(2)},
    )
    b = c.obs(
        "UpdateWorkerDeploymentVersionMetadata",
        deployment_version=version(dep, "b1"),
        identity="me",
        upsert_entries={"k1": payload("new")},
        remove_entries=["k2", "nope"],
    )
    d = c.call("DescribeWorkerDeploymentVersion", deployment_version=version(dep, "b1"))
    return {"first": a, "second": b, "shown": c.norm(d.worker_deployment_version_info.metadata)}


@group.probe
def manager(c: Ctx) -> Observation:
    dep = c.id("dep")
    known(c, dep, "b1")
    out = {"set": c.obs("SetWorkerDeploymentManager", deployment_name=dep, manager_identity="boss", identity="me")}
    out["other_is_refused"] = set_current(c, dep, "b1")
    out["boss_may"] = set_current(c, dep, "b1", identity="boss")
    out["shown"] = describe(c, dep).worker_deployment_info.manager_identity
    out["self"] = c.obs("SetWorkerDeploymentManager", deployment_name=dep, self=True, identity="me")
    out["clear"] = c.obs("SetWorkerDeploymentManager", deployment_name=dep, manager_identity="", identity="me")
    return out


@group.probe
def delete_version_current_is_refused(c: Ctx) -> Observation:
    dep = c.id("dep")
    known(c, dep, "b1")
    set_current(c, dep, "b1")
    return c.err("DeleteWorkerDeploymentVersion", deployment_version=version(dep, "b1"), identity="me")


@group.probe
def delete_version_with_pollers_is_refused(c: Ctx) -> Observation:
    dep = c.id("dep")
    known(c, dep, "b1")
    return c.err("DeleteWorkerDeploymentVersion", deployment_version=version(dep, "b1"), identity="me")


@group.probe
def delete_with_versions_is_refused(c: Ctx) -> Observation:
    dep = c.id("dep")
    known(c, dep, "b1")
    return c.err("DeleteWorkerDeployment", deployment_name=dep, identity="me")


@group.probe
def list_has_deployment(c: Ctx) -> Observation:
    dep = c.id("dep")
    known(c, dep, "b1")

    def entry() -> Any:
        token = b""
        while True:
            r = c.call("ListWorkerDeployments", page_size=50, next_page_token=token)
            for x in r.worker_deployments:
                if x.name == dep:
                    return x
            token = r.next_page_token
            if not token:
                return None

    e = c.until(lambda: (lambda x: x and x.HasField("latest_version_summary") and x)(entry()), every=0.3)
    return c.n.msg(e, drop=DROP)


@group.probe
def list_pages(c: Ctx) -> Observation:
    deps = [c.id("dep") for _ in range(2)]
    for d in deps:
        known(c, d, "b1")

    def names() -> Any:
        out, token = [], b""
        while True:
            r = c.call("ListWorkerDeployments", page_size=1, next_page_token=token)
            out += [x.name for x in r.worker_deployments]
            token = r.next_page_token
            if not token:
                return out

    c.until(lambda: set(deps) <= set(names()), every=0.3)
    got = names()
    return [got.count(d) for d in deps]


@group.probe
def task_queue_shows_version(c: Ctx) -> Observation:
    dep = c.id("dep")
    tq = known(c, dep, "b1")
    set_current(c, dep, "b1")

    def shown() -> Any:
        r = c.call("DescribeTaskQueue", task_queue={"name": tq}, task_queue_type="TASK_QUEUE_TYPE_WORKFLOW")
        return r.versioning_info.current_version.endswith("b1") and r

    r = c.until(shown, every=0.3)
    return c.n.msg(r.versioning_info)


@group.probe
def create_by_call(c: Ctx) -> Observation:
    dep = c.id("dep")
    a = c.obs("CreateWorkerDeployment", deployment_name=dep, identity="me", request_id="r")
    b = c.obs("CreateWorkerDeployment", deployment_name=dep, identity="me", request_id="r")
    d = c.obs("CreateWorkerDeployment", deployment_name=dep, identity="me", request_id="other")
    return {"create": a, "same_request": b, "other_request": d, "described": c.n.msg(describe(c, dep), drop=DROP)}


@group.probe
def create_then_delete(c: Ctx) -> Observation:
    dep = c.id("dep")
    c.call("CreateWorkerDeployment", deployment_name=dep, identity="me", request_id="r")
    return {"delete": c.obs("DeleteWorkerDeployment", deployment_name=dep, identity="me")}


@group.probe
def create_version_by_call(c: Ctx) -> Observation:
    dep = c.id("dep")
    c.call("CreateWorkerDeployment", deployment_name=dep, identity="me", request_id="r")
    o = c.obs("CreateWorkerDeploymentVersion", deployment_version=version(dep, "b1"), identity="me", request_id="r1")
    return {
        "create": o,
        "again": c.obs(
            "CreateWorkerDeploymentVersion", deployment_version=version(dep, "b1"), identity="me", request_id="r2"
        ),
    }
