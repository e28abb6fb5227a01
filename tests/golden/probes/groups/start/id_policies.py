"""Starts with an id that is in use, or was."""

from typing import Any

from probelib import Ctx, Json, Observation, Proto, cmd, cmd_complete

from groups.start import R, T, pick_start, policies

STATES = ["running", "complete", "fail", "cancel", "terminate", "timeout", "none"]
REUSE = ["UNSPECIFIED", "ALLOW_DUPLICATE", "ALLOW_DUPLICATE_FAILED_ONLY", "REJECT_DUPLICATE", "TERMINATE_IF_RUNNING"]
CONFLICT = ["UNSPECIFIED", "FAIL", "USE_EXISTING", "TERMINATE_EXISTING"]


def existing(c: Ctx, state: str) -> Any:
    """A workflow in a state; its start request id has a name."""
    wid, tq = c.id("wf"), c.id("tq")
    rid = c.id("old-request")
    if state == "none":
        return wid, tq, ""
    if state == "running":
        return wid, tq, c.start(wid, tq, request_id=rid)
    kw: Json = {"workflow_run_timeout": "1s"} if state == "timeout" else {}
    return c.closed(state, wid, tq, request_id=rid, **kw)


def policy_case(state: str, reuse: str, conflict: str) -> None:
    def fn(c: Ctx) -> Observation:
        wid, tq, run = existing(c, state)
        f: Json = c.start_fields(wid, tq, workflow_id_reuse_policy=R + reuse, workflow_id_conflict_policy=T + conflict)
        new = []

        def pick(r: Proto) -> Json:
            new.append(r.run_id)
            c.run_name(r.run_id)
            return {"started": r.started, "status": int(r.status), "run_id": r.run_id}

        o = c.obs("StartWorkflowExecution", pick=pick, **f)
        out: Json = {"start": o}
        if run:
            out["old_status"] = c.status(wid, run)
            last = c.events(wid, run)[-1]
            if out["old_status"] == "TERMINATED" and state != "terminate":
                out["old_last_event"] = c.event(last)
        return out

    policies.add(f"{state}__{reuse.lower()}__{conflict.lower()}", fn)


for _s in STATES:
    for _r in REUSE:
        for _c in CONFLICT:
            # The whole square for a running and a completed one; for other
            # states the conflict policy says nothing new.
            if _s in ("running", "complete") or _c == "UNSPECIFIED":
                policy_case(_s, _r, _c)


@policies.probe
def same_request_id_while_running(c: Ctx) -> Observation:
    wid, tq, rid = c.id("wf"), c.id("tq"), c.id("request")
    run = c.start(wid, tq, request_id=rid)
    return c.obs(
        "StartWorkflowExecution",
        pick=lambda r: {"same_run": r.run_id == run, "started": r.started, "status": int(r.status)},
        **c.start_fields(wid, tq, request_id=rid),
    )


@policies.probe
def same_request_id_other_fields(c: Ctx) -> Observation:
    """The request id decides, whatever else differs."""
    wid, tq, rid = c.id("wf"), c.id("tq"), c.id("request")
    run = c.start(wid, tq, request_id=rid)
    o = c.obs(
        "StartWorkflowExecution",
        pick=lambda r: {"same_run": r.run_id == run, "started": r.started},
        **c.start_fields(wid, c.id("other"), "other-type", request_id=rid),
    )
    return [o, c.describe(wid).workflow_execution_info.type.name]


@policies.probe
def same_request_id_after_first_task(c: Ctx) -> Observation:
    wid, tq, rid = c.id("wf"), c.id("tq"), c.id("request")
    run = c.start(wid, tq, request_id=rid)
    c.complete(c.poll_wft(tq))
    return c.obs(
        "StartWorkflowExecution",
        pick=lambda r: {"same_run": r.run_id == run, "started": r.started},
        **c.start_fields(wid, tq, request_id=rid),
    )


@policies.probe
def same_request_id_after_close(c: Ctx) -> Observation:
    wid, tq, rid = c.id("wf"), c.id("tq"), c.id("request")
    _, _, run = c.closed("complete", wid, tq, request_id=rid)
    return c.obs(
        "StartWorkflowExecution",
        pick=lambda r: {"same_run": r.run_id == run, "started": r.started, "status": int(r.status)},
        **c.start_fields(wid, tq, request_id=rid),
    )


@policies.probe
def same_request_id_after_close_reject_duplicate(c: Ctx) -> Observation:
    wid, tq, rid = c.id("wf"), c.id("tq"), c.id("request")
    _, _, run = c.closed("complete", wid, tq, request_id=rid)
    return c.obs(
        "StartWorkflowExecution",
        pick=lambda r: {"same_run": r.run_id == run, "started": r.started},
        **c.start_fields(wid, tq, request_id=rid, workflow_id_reuse_policy=R + "REJECT_DUPLICATE"),
    )


@policies.probe
def same_request_id_with_terminate_existing(c: Ctx) -> Observation:
    wid, tq, rid = c.id("wf"), c.id("tq"), c.id("request")
    run = c.start(wid, tq, request_id=rid)
    o = c.obs(
        "StartWorkflowExecution",
        pick=lambda r: {"same_run": r.run_id == run, "started": r.started},
        **c.start_fields(wid, tq, request_id=rid, workflow_id_conflict_policy=T + "TERMINATE_EXISTING"),
    )
    return [o, c.status(wid, run)]


@policies.probe
def same_request_id_of_older_run(c: Ctx) -> Observation:
    wid, tq, rid = c.id("wf"), c.id("tq"), c.id("request")
    _, _, run = c.closed("complete", wid, tq, request_id=rid)
    c.start(wid, tq)
    o = c.obs(
        "StartWorkflowExecution",
        pick=lambda r: {"run": r.run_id, "started": r.started},
        **c.start_fields(wid, tq, request_id=rid),
    )
    return o


@policies.probe
def eager_same_request_id(c: Ctx) -> Observation:
    wid, tq, rid = c.id("wf"), c.id("tq"), c.id("request")
    f: Json = c.start_fields(wid, tq, request_id=rid, request_eager_execution=True)
    r1 = c.call("StartWorkflowExecution", **f)
    r2 = c.call("StartWorkflowExecution", **f)
    return {
        "same_run": r1.run_id == r2.run_id,
        "first": pick_start(r1)["eager"],
        "second": pick_start(r2)["eager"],
        "started": [r1.started, r2.started],
    }


@policies.probe
def use_existing_with_attach(c: Ctx) -> Observation:
    """Attaching a request id to a running workflow is an event, and the id then
    de-duplicates."""
    wid, tq, run = c.new()
    rid = c.id("request")
    f: Json = c.start_fields(
        wid,
        tq,
        request_id=rid,
        workflow_id_conflict_policy=T + "USE_EXISTING",
        on_conflict_options={"attach_request_id": True, "attach_completion_callbacks": True, "attach_links": True},
        links=[{"workflow_event": {"namespace": "n", "workflow_id": "w", "run_id": "r"}}],
    )
    first = c.obs("StartWorkflowExecution", **f)
    second = c.obs("StartWorkflowExecution", **f)
    evs = c.events(wid)
    return {"first": first, "second": second, "history": c.names(evs), "event": c.event(evs[-1])}


@policies.probe
def use_existing_attach_request_id_only(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    f: Json = c.start_fields(
        wid,
        tq,
        request_id=c.id("request"),
        workflow_id_conflict_policy=T + "USE_EXISTING",
        on_conflict_options={"attach_request_id": True},
    )
    return [c.obs("StartWorkflowExecution", **f), c.history(wid)]


@policies.probe
def use_existing_without_attach(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    f: Json = c.start_fields(wid, tq, request_id=c.id("request"), workflow_id_conflict_policy=T + "USE_EXISTING")
    return [c.obs("StartWorkflowExecution", **f), c.history(wid)]


@policies.probe
def terminate_existing_with_task_started(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    c.start(wid, tq, workflow_id_conflict_policy=T + "TERMINATE_EXISTING")
    return {"old": c.full(c.events(wid, run)[2:]), "late_completion": c.complete_obs(t, cmd_complete("late"))}


@policies.probe
def ids_are_per_namespace(c: Ctx) -> Observation:
    """The id of a workflow of another namespace is free here."""
    wid, tq, run = c.new()
    return c.err(
        "DescribeWorkflowExecution", namespace="temporal-system", execution={"workflow_id": wid, "run_id": run}
    )


@policies.probe
def continued_as_new_counts_as_running(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    c.complete(
        t, cmd("CONTINUE_AS_NEW_WORKFLOW_EXECUTION", workflow_type={"name": "probe-type"}, task_queue={"name": tq})
    )
    c.run_name(c.describe(wid).workflow_execution_info.execution.run_id)
    return c.err("StartWorkflowExecution", **c.start_fields(wid, tq))
