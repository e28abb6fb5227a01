"""Routes workflows to versions, and changes the options of a running workflow."""

from typing import Any

from probelib import Ctx, Json, Observation, Proto, cmd_timer, exe

from groups.deployments import DROP, NO_RUN, dep_opts, known, options, routing, set_current, version


def vpoll(c: Ctx, tq: str, dep: str, build: str, **kw: Any) -> Proto:
    return c.poll_wft(tq, deployment_options=dep_opts(dep, build), **kw)


def vcomplete(c: Ctx, t: Proto, dep: str, build: str, behavior: str, *commands: Json, **kw: Any) -> Proto:
    return c.complete(
        t,
        *commands,
        deployment_options=dep_opts(dep, build),
        versioning_behavior="VERSIONING_BEHAVIOR_" + behavior,
        **kw,
    )


def current_queue(c: Ctx, dep: str, build: str) -> str:
    """A queue whose current version is known to matching."""
    tq = known(c, dep, build)
    set_current(c, dep, build)

    def shown() -> Any:
        r = c.call("DescribeTaskQueue", task_queue={"name": tq}, task_queue_type="TASK_QUEUE_TYPE_WORKFLOW")
        return r.versioning_info.current_version.endswith(build)

    c.until(shown, every=0.3)
    return tq


def versioned_run(behavior: str) -> None:
    def fn(c: Ctx) -> Observation:
        dep, wid = c.id("dep"), c.id("wf")
        tq = current_queue(c, dep, "b1")
        c.start(wid, tq)
        t = vpoll(c, tq, dep, "b1")
        o = vcomplete(c, t, dep, "b1", behavior, cmd_timer())
        d = c.describe(wid).workflow_execution_info
        return {
            "complete": c.norm(o),
            "events": c.full(c.events(wid)[1:4]),
            "info": c.n.msg(d.versioning_info, DROP),
            "deployment_name": c.norm(d.worker_deployment_name),
            "sa": c.n.msg(d.search_attributes),
        }

    routing.add("run_" + behavior.lower(), fn)


for _b in ("PINNED", "AUTO_UPGRADE", "UNSPECIFIED"):
    versioned_run(_b)


@routing.probe
def unversioned_worker_gets_nothing_from_versioned_queue(c: Ctx) -> Observation:
    dep, wid = c.id("dep"), c.id("wf")
    tq = current_queue(c, dep, "b1")
    c.start(wid, tq)
    none = c.no_wft(tq)
    t = vpoll(c, tq, dep, "b1")
    return {"unversioned_got_nothing": none, "versioned_got": bool(t.task_token)}


@routing.probe
def versioned_worker_gets_nothing_from_unversioned_queue(c: Ctx) -> Observation:
    dep, wid = c.id("dep"), c.id("wf")
    tq = known(c, dep, "b1")
    c.start(wid, tq)
    none = c.no_wft(tq, deployment_options=dep_opts(dep, "b1"))
    t = c.poll_wft(tq)
    return {"versioned_got": not none, "unversioned_got": bool(t.task_token)}


@routing.probe
def pinned_stays_when_current_changes(c: Ctx) -> Observation:
    dep, wid = c.id("dep"), c.id("wf")
    tq = current_queue(c, dep, "b1")
    c.start(wid, tq)
    vcomplete(c, vpoll(c, tq, dep, "b1"), dep, "b1", "PINNED", cmd_timer())
    known(c, dep, "b2", tq)
    set_current(c, dep, "b2")
    c.signal(wid)
    t = vpoll(c, tq, dep, "b1")
    return {"on_old_version": c.names(t.history.events)[-1]}


@routing.probe
def auto_upgrade_moves_when_current_changes(c: Ctx) -> Observation:
    dep, wid = c.id("dep"), c.id("wf")
    tq = current_queue(c, dep, "b1")
    c.start(wid, tq)
    vcomplete(c, vpoll(c, tq, dep, "b1"), dep, "b1", "AUTO_UPGRADE", cmd_timer())
    known(c, dep, "b2", tq)
    set_current(c, dep, "b2")
    c.until(
        lambda: c.call(
            "DescribeTaskQueue", task_queue={"name": tq}, task_queue_type="TASK_QUEUE_TYPE_WORKFLOW"
        ).versioning_info.current_version.endswith("b2"),
        every=0.3,
    )
    c.signal(wid)
    t = vpoll(c, tq, dep, "b2")
    vcomplete(c, t, dep, "b2", "AUTO_UPGRADE")
    return {
        "last": c.names(t.history.events)[-1],
        "info": c.n.msg(c.describe(wid).workflow_execution_info.versioning_info, DROP),
    }


@routing.probe
def completion_by_other_version(c: Ctx) -> Observation:
    """The version of the completion is not the one that polled."""
    dep, wid = c.id("dep"), c.id("wf")
    tq = current_queue(c, dep, "b1")
    c.start(wid, tq)
    t = vpoll(c, tq, dep, "b1")
    return c.err(
        "RespondWorkflowTaskCompleted",
        task_token=t.task_token,
        deployment_options=dep_opts(dep, "b2"),
        versioning_behavior="VERSIONING_BEHAVIOR_PINNED",
        commands=[cmd_timer()],
    )


@routing.probe
def behavior_without_deployment(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    o = c.complete_obs(t, cmd_timer(), versioning_behavior="VERSIONING_BEHAVIOR_PINNED")
    return {"answer": o, "history": c.history(wid)}


@routing.probe
def start_pinned_to_version(c: Ctx) -> Observation:
    dep, wid = c.id("dep"), c.id("wf")
    tq = current_queue(c, dep, "b1")
    c.start(
        wid,
        tq,
        versioning_override={"pinned": {"behavior": "PINNED_OVERRIDE_BEHAVIOR_PINNED", "version": version(dep, "b1")}},
    )
    t = vpoll(c, tq, dep, "b1")
    a = t.history.events[0].workflow_execution_started_event_attributes
    return {
        "event": c.norm(a.versioning_override),
        "info": c.n.msg(c.describe(wid).workflow_execution_info.versioning_info, DROP),
    }


@routing.probe
def version_of_running_pinned_workflow_can_not_be_deleted(c: Ctx) -> Observation:
    dep, wid = c.id("dep"), c.id("wf")
    tq = current_queue(c, dep, "b1")
    c.start(wid, tq)
    vcomplete(c, vpoll(c, tq, dep, "b1"), dep, "b1", "PINNED", cmd_timer())
    known(c, dep, "b2", tq)
    set_current(c, dep, "b2")
    return c.err("DeleteWorkerDeploymentVersion", deployment_version=version(dep, "b1"), identity="me")


@routing.probe
def drainage_after_replacement(c: Ctx) -> Observation:
    dep = c.id("dep")
    tq = current_queue(c, dep, "b1")
    known(c, dep, "b2", tq)
    set_current(c, dep, "b2")

    def status() -> Any:
        v = c.call(
            "DescribeWorkerDeploymentVersion", deployment_version=version(dep, "b1")
        ).worker_deployment_version_info
        return v.drainage_info.status != 0 and v

    v = c.until(status, every=0.3)
    return {"draining_or_drained": [int(v.status) in (4, 5), int(v.drainage_info.status) in (1, 2)]}


# ---- options of a running workflow


def update(c: Ctx, wid: str, mask: str | None, opts: Json | None = None, **kw: Any) -> Json:
    f: Json = dict(
        workflow_execution=exe(wid),
        workflow_execution_options=opts if opts is not None else {},
        update_mask=mask,
        identity="me",
    )
    f.update(kw)
    return c.obs("UpdateWorkflowExecutionOptions", **f)


AUTO = {"versioning_override": {"auto_upgrade": True}}
for _n, _kw in [
    ("execution_missing", dict(workflow_execution=None)),
    ("workflow_unknown", dict(workflow_execution=exe("probe-nope"))),
    ("run_id_malformed", dict(workflow_execution=exe("probe-nope", "abc"))),
    ("workflow_unknown_with_run", dict(workflow_execution=exe("probe-nope", NO_RUN))),
]:
    options.add(_n, lambda c, kw=_kw: update(c, "probe-nope", "versioningOverride", AUTO, **kw))


def opt(name: str, mask: str | None, opts: Json | None, **kw: Any) -> None:
    def fn(c: Ctx) -> Observation:
        wid, tq, run = c.started(cmd_timer())
        o = update(c, wid, mask, opts, **kw)
        return {
            "answer": o,
            "new_events": c.full(c.events(wid)[5:]),
            "info": c.n.msg(c.describe(wid).workflow_execution_info.versioning_info, DROP),
        }

    options.add(name, fn)


opt("override_auto_upgrade", "versioningOverride", AUTO)
opt("mask_missing", None, AUTO)
opt("mask_empty", "", AUTO)
opt("mask_unknown", "noSuchField", AUTO)
opt("mask_into_override", "versioningOverride.behavior", AUTO)
opt("options_missing", "versioningOverride", None, workflow_execution_options=None)
opt("override_empty", "versioningOverride", {"versioning_override": {}})
opt("override_pinned_incomplete", "versioningOverride", {"versioning_override": {"pinned": {}}})
opt(
    "override_pinned_unknown_version",
    "versioningOverride",
    {
        "versioning_override": {
            "pinned": {"behavior": "PINNED_OVERRIDE_BEHAVIOR_PINNED", "version": version("probe-nope", "b")}
        }
    },
)
opt("priority", "priority", {"priority": {"priority_key": 4, "fairness_key": "f", "fairness_weight": 2}})
opt("priority_negative", "priority", {"priority": {"priority_key": -4}})
opt("priority_part", "priority.priorityKey", {"priority": {"priority_key": 2}})
opt("time_skipping", "timeSkippingConfig", {"time_skipping_config": {"enabled": True}})


@options.probe
def set_twice_is_one_event(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    update(c, wid, "versioningOverride", AUTO)
    update(c, wid, "versioningOverride", AUTO)
    return c.history(wid)[5:]


@options.probe
def unset(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    update(c, wid, "versioningOverride", AUTO)
    o = update(c, wid, "versioningOverride", {})
    return {
        "answer": o,
        "events": c.full(c.events(wid)[6:]),
        "info": c.n.msg(c.describe(wid).workflow_execution_info.versioning_info, DROP),
    }


@options.probe
def closed_workflow(c: Ctx) -> Observation:
    wid, tq, run = c.closed("complete")
    return update(c, wid, "versioningOverride", AUTO)


@options.probe
def identity_in_event(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    update(c, wid, "versioningOverride", AUTO, identity="someone")
    return c.event(c.events(wid)[-1])
