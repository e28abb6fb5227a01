"""Workflows that move between versions, and the versions of their children and next runs.

The recordings are those of Temporal 1.31.
"""

from probelib import Ctx, Json, Observation, cmd_activity, cmd_fail, cmd_timer

from groups.deployments import DROP, dep_opts, known, routing, set_current, version
from groups.deployments.workflows import current_queue, update, vcomplete, vpoll

REVISIONS = ("revision_number", "source_deployment_revision_number")
INHERITED = (
    "versioning_override",
    "inherited_pinned_version",
    "inherited_auto_upgrade_info",
    "declined_target_version_upgrade",
)


def pinned(dep: str, build: str) -> Json:
    return {"pinned": {"behavior": "PINNED_OVERRIDE_BEHAVIOR_PINNED", "version": version(dep, build)}}


def promote(c: Ctx, dep: str, build: str, tq: str, kind: str = "WORKFLOW") -> None:
    known(c, dep, build, tq)
    set_current(c, dep, build)

    def is_shown() -> bool:
        r = c.call("DescribeTaskQueue", task_queue={"name": tq}, task_queue_type="TASK_QUEUE_TYPE_" + kind)
        return bool(r.versioning_info.current_version.endswith(build))

    c.until(is_shown, every=0.3)


def state(c: Ctx, wid: str) -> Json:
    d = c.describe(wid).workflow_execution_info
    attributes = c.n.msg(d.search_attributes).get("indexed_fields", {})
    return {
        "info": c.n.msg(d.versioning_info, DROP),
        "deployment_name": c.norm(d.worker_deployment_name),
        # Temporal keeps an empty `BuildIds` as null.
        "sa": {name: value for name, value in attributes.items() if value["json"] is not None},
    }


def inherited(c: Ctx, wid: str) -> Json:
    started = c.n.msg(c.events(wid)[0].workflow_execution_started_event_attributes, REVISIONS)
    return {"started": {name: started[name] for name in INHERITED if name in started}, **state(c, wid)}


def continue_as_new(initial: str) -> Json:
    attributes = {"initial_versioning_behavior": "CONTINUE_AS_NEW_VERSIONING_BEHAVIOR_" + initial}
    return {
        "command_type": "COMMAND_TYPE_CONTINUE_AS_NEW_WORKFLOW_EXECUTION",
        "continue_as_new_workflow_execution_command_attributes": attributes,
    }


def next_run(name: str, behavior: str, end: Json, is_overridden: bool = False) -> None:
    def fn(c: Ctx) -> Observation:
        dep, wid = c.id("dep"), c.id("wf")
        tq = current_queue(c, dep, "b1")
        given = pinned(dep, "b1") if is_overridden else None
        c.start(wid, tq, retry_policy={"initial_interval": "60s"}, versioning_override=given)
        vcomplete(c, vpoll(c, tq, dep, "b1"), dep, "b1", behavior, end)
        return inherited(c, wid)

    routing.add("next_run_" + name, fn)


next_run("pinned", "PINNED", continue_as_new("UNSPECIFIED"))
next_run("auto_upgrade", "AUTO_UPGRADE", continue_as_new("UNSPECIFIED"))
next_run("pinned_upgrades", "PINNED", continue_as_new("AUTO_UPGRADE"))
next_run("overridden", "AUTO_UPGRADE", continue_as_new("UNSPECIFIED"), is_overridden=True)
next_run("retry_pinned", "PINNED", cmd_fail())
next_run("retry_auto_upgrade", "AUTO_UPGRADE", cmd_fail())
next_run("retry_overridden", "PINNED", cmd_fail(), is_overridden=True)


def child_of(behavior: str) -> None:
    def fn(c: Ctx) -> Observation:
        dep, wid, child = c.id("dep"), c.id("wf"), c.id("child")
        tq = current_queue(c, dep, "b1")
        c.start(wid, tq)
        attributes = {"workflow_id": child, "workflow_type": {"name": "child"}, "task_queue": {"name": tq}}
        start = {
            "command_type": "COMMAND_TYPE_START_CHILD_WORKFLOW_EXECUTION",
            "start_child_workflow_execution_command_attributes": attributes,
        }
        vcomplete(c, vpoll(c, tq, dep, "b1"), dep, "b1", behavior, start)
        c.until(lambda: len(c.events(wid)) > 5)
        return inherited(c, child)

    routing.add("child_of_" + behavior.lower(), fn)


child_of("PINNED")
child_of("AUTO_UPGRADE")


@routing.probe
def override_of_running_workflow(c: Ctx) -> Observation:
    dep, wid = c.id("dep"), c.id("wf")
    tq = current_queue(c, dep, "b1")
    known(c, dep, "b2", tq)
    c.start(wid, tq)
    vcomplete(c, vpoll(c, tq, dep, "b1"), dep, "b1", "PINNED", cmd_timer())
    both = {**pinned(dep, "b2"), "behavior": "VERSIONING_BEHAVIOR_PINNED", "pinned_version": dep + ".b2"}
    steps = []
    for given in (both, {"auto_upgrade": True}, None):
        update(c, wid, "versioningOverride", {"versioning_override": given})
        steps.append({"event": c.full(c.events(wid)[-1:]), **state(c, wid)})
    return steps


@routing.probe
def pinned_workflow_is_told_of_new_target(c: Ctx) -> Observation:
    dep, wid = c.id("dep"), c.id("wf")
    tq = current_queue(c, dep, "b1")
    c.start(wid, tq)
    vcomplete(c, vpoll(c, tq, dep, "b1"), dep, "b1", "PINNED", cmd_timer())
    promote(c, dep, "b2", tq)
    c.signal(wid)
    told = []
    for end in (continue_as_new("UNSPECIFIED"), cmd_timer()):
        t = vpoll(c, tq, dep, "b1")
        started = t.history.events[-1].workflow_task_started_event_attributes
        told.append(started.target_worker_deployment_version_changed)
        vcomplete(c, t, dep, "b1", "PINNED", end)
    return {"told": told, **inherited(c, wid)}


@routing.probe
def activity_moves_its_workflow_first(c: Ctx) -> Observation:
    dep, wid = c.id("dep"), c.id("wf")
    tq = current_queue(c, dep, "b1")
    new = dep_opts(dep, "b2")
    c.no_act(tq, deployment_options=new)
    c.start(wid, tq)
    vcomplete(c, vpoll(c, tq, dep, "b1"), dep, "b1", "AUTO_UPGRADE", cmd_activity(tq))
    promote(c, dep, "b2", tq, "ACTIVITY")
    c.sleep(1.5)
    waited = c.no_act(tq, deployment_options=new)
    moving = state(c, wid)
    vcomplete(c, vpoll(c, tq, dep, "b2"), dep, "b2", "AUTO_UPGRADE")
    c.poll_act(tq, deployment_options=new)
    (pending,) = c.describe(wid).pending_activities
    return {
        "waited": waited,
        "moving": moving,
        "moved": state(c, wid),
        "activity": [c.norm(pending.last_deployment_version), c.norm(pending.last_worker_deployment_version)],
        "history": c.history(wid),
        "reset_points": [p.build_id for p in c.describe(wid).workflow_execution_info.auto_reset_points.points],
    }
