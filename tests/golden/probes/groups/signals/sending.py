"""Signals, and signals with a start."""

from typing import Any

from probelib import Ctx, Group, Json, Observation, cmd, cmd_complete, cmd_timer, exe, payload, payloads

from groups.signals import NO_RUN, X1001, after, cancel, delete, on_running, sig, signal, sws, terminate

S = "SignalWorkflowExecution"
on_running(signal, S, "plain")
on_running(
    signal,
    S,
    "everything",
    input=payloads("a", 1),
    header={"fields": {"h": payload("v")}},
    request_id="r",
    control="c",
    links=[{"workflow_event": {"namespace": "n", "workflow_id": "w", "run_id": "r"}}],
)
on_running(signal, S, "name_missing", signal_name=None)
on_running(signal, S, "name_1001", signal_name=X1001)
on_running(signal, S, "request_id_1001", request_id=X1001)
on_running(signal, S, "identity_1001", identity=X1001)
on_running(signal, S, "input_over_2_mib", input={"payloads": [payload(b"x" * (2097152 + 1), "binary/plain")]})
on_running(signal, S, "name_reserved_prefix", signal_name="__temporal_x")
on_running(
    signal, S, "links_11", links=[{"workflow_event": {"namespace": "n", "workflow_id": "w", "run_id": "r"}}] * 11
)
on_running(signal, S, "link_invalid", links=[{"workflow_event": {"workflow_id": "w"}}])


def no_such(group: Group, method: str, name: str, execution: Json | None, **kw: Any) -> None:
    group.add(name, lambda c: c.err(method, workflow_execution=execution, **kw))


for _g, _m, _kw in [
    (signal, S, {"signal_name": "sig"}),
    (cancel, "RequestCancelWorkflowExecution", {}),
    (terminate, "TerminateWorkflowExecution", {}),
    (delete, "DeleteWorkflowExecution", {}),
]:
    no_such(_g, _m, "execution_missing", None, **_kw)
    no_such(_g, _m, "workflow_id_missing", {}, **_kw)
    no_such(_g, _m, "workflow_id_missing_run_given", {"run_id": NO_RUN}, **_kw)
    no_such(_g, _m, "workflow_unknown", {"workflow_id": "probe-nope"}, **_kw)
    no_such(_g, _m, "workflow_unknown_run_given", {"workflow_id": "probe-nope", "run_id": NO_RUN}, **_kw)
    no_such(_g, _m, "run_id_malformed", {"workflow_id": "probe-nope", "run_id": "abc"}, **_kw)
    no_such(_g, _m, "workflow_id_1001", {"workflow_id": X1001}, **_kw)

    def _other_run(c: Ctx, m: str = _m, kw: Json = _kw) -> Observation:
        wid, tq, run = c.new()
        return c.err(m, workflow_execution=exe(wid, NO_RUN), **kw)

    _g.add("run_id_of_no_run", _other_run)

    def _run_of_other(c: Ctx, m: str = _m, kw: Json = _kw) -> Observation:
        wid, tq, run = c.new()
        wid2, tq2, run2 = c.new()
        return c.err(m, workflow_execution=exe(wid, run2), **kw)

    _g.add("run_id_of_other_workflow", _run_of_other)

    if _g is not delete:
        for _how in ("complete", "fail", "cancel", "terminate"):

            def _closed(c: Ctx, m: str = _m, kw: Json = _kw, how: str = _how) -> Observation:
                wid, tq, run = c.closed(how)
                n = len(c.events(wid))
                return {
                    "current": c.err(m, workflow_execution=exe(wid), **kw),
                    "by_run": c.err(m, workflow_execution=exe(wid, run), **kw),
                    "events_added": len(c.events(wid)) - n,
                }

            _g.add("closed_by_" + _how, _closed)

        def _old_run(c: Ctx, m: str = _m, kw: Json = _kw) -> Observation:
            """The first run is closed, a second one runs."""
            wid, tq, run = c.closed("complete")
            run2 = c.start(wid, tq)
            return {
                "old_run": c.err(m, workflow_execution=exe(wid, run), **kw),
                "second_run_status": c.status(wid, run2),
            }

        _g.add("old_run_while_new_one_runs", _old_run)


@signal.probe
def same_request_id_is_one_signal(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    for rid in ("a", "a", "b"):
        sig(c, wid, request_id=rid)
    return after(c, wid, 2)


@signal.probe
def empty_request_id_is_not_deduplicated(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    sig(c, wid)
    sig(c, wid)
    return after(c, wid, 2)


@signal.probe
def request_id_may_not_be_a_uuid(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    return sig(c, wid, request_id="free text")


@signal.probe
def idle_workflow_gets_a_task(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    sig(c, wid)
    sig(c, wid)
    return after(c, wid, 4)


@signal.probe
def during_started_task_is_buffered(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    sig(c, wid, signal_name="one")
    sig(c, wid, signal_name="two")
    during = c.history(wid)
    c.complete(t, cmd_timer())
    return {"during": during, "after": c.history(wid)}


@signal.probe
def completion_with_buffered_signal(c: Ctx) -> Observation:
    """A workflow can't close over a signal that it has not seen."""
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    sig(c, wid)
    o = c.complete_obs(t, cmd_complete("x"))
    t2 = c.poll_wft(tq)
    return {"complete": o, "history": c.full(c.events(wid)[2:]), "attempt": t2.attempt}


@signal.probe
def buffered_signal_next_task_inline(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    sig(c, wid)
    r = c.complete(t, cmd_timer(), return_new_workflow_task=True)
    n = r.workflow_task
    return {
        "inline": bool(n.task_token),
        "attempt": n.attempt,
        "previous": n.previous_started_event_id,
        "started": n.started_event_id,
        "events": c.names(n.history.events),
        "stored": c.history(wid),
    }


@signal.probe
def wrong_namespace(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    return c.err(S, namespace="probe-nope", workflow_execution=exe(wid), signal_name="s")


@signal.probe
def with_run_id(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    return [sig(c, wid, run), after(c, wid, 2)]


@signal.probe
def continued_as_new_goes_to_new_run(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    c.complete(
        t, cmd("CONTINUE_AS_NEW_WORKFLOW_EXECUTION", workflow_type={"name": "probe-type"}, task_queue={"name": tq})
    )
    o = sig(c, wid)
    return {"by_id": o, "by_old_run": sig(c, wid, run), "last": c.names(c.events(wid))[-1].split(" ")[1]}


# ---- signal with start


def sws_fields(c: Ctx, wid: str, tq: str, **kw: Any) -> Any:
    f = c.start_fields(wid, tq, signal_name="sig", signal_input=payloads("s"))
    f.update(kw)
    return f


def sws_case(name: str, **kw: Any) -> None:
    def fn(c: Ctx) -> Observation:
        return c.obs(
            "SignalWithStartWorkflowExecution",
            pick=lambda r: {"started": r.started},
            **sws_fields(c, c.id("wf"), c.id("tq"), **kw),
        )

    sws.add(name, fn)


sws_case("plain")
sws_case("signal_name_missing", signal_name=None)
sws_case("signal_name_1001", signal_name=X1001)
sws_case("workflow_id_missing", workflow_id=None)
sws_case("workflow_id_1001", workflow_id=X1001)
sws_case("type_missing", workflow_type=None)
sws_case("task_queue_missing", task_queue=None)
sws_case("request_id_missing", request_id=None)
sws_case("request_id_1001", request_id=X1001)
sws_case("run_timeout_negative", workflow_run_timeout="-1s")
sws_case("retry_coefficient_half", retry_policy={"backoff_coefficient": 0.5})
sws_case("cron_bad", cron_schedule="nope")
sws_case("cron_good", cron_schedule="@every 10h")
sws_case("delay_negative", workflow_start_delay="-1s")
sws_case("delay", workflow_start_delay="600s")
sws_case("delay_and_cron", workflow_start_delay="5s", cron_schedule="* * * * *")
sws_case("search_attribute_unknown", search_attributes={"indexed_fields": {"Nope": payload("x")}})
sws_case("signal_input_over_2_mib", signal_input={"payloads": [payload(b"x" * 2097153, "binary/plain")]})
sws_case("input_over_2_mib", input={"payloads": [payload(b"x" * 2097153, "binary/plain")]})
sws_case("terminate_if_running", workflow_id_reuse_policy="WORKFLOW_ID_REUSE_POLICY_TERMINATE_IF_RUNNING")
sws_case("conflict_policy_fail", workflow_id_conflict_policy="WORKFLOW_ID_CONFLICT_POLICY_FAIL")
sws_case("priority_negative", priority={"priority_key": -1})
sws_case("override_pinned_empty", versioning_override={"pinned": {}})


@sws.probe
def response_and_history_of_new_run(c: Ctx) -> Observation:
    wid, tq = c.id("wf"), c.id("tq")
    r = c.call("SignalWithStartWorkflowExecution", **sws_fields(c, wid, tq, input=payloads("i")))
    c.run_name(r.run_id)
    return {"response": c.norm(r), "history": c.full(c.events(wid))}


@sws.probe
def delayed_start_history(c: Ctx) -> Observation:
    wid, tq = c.id("wf"), c.id("tq")
    c.call("SignalWithStartWorkflowExecution", **sws_fields(c, wid, tq, workflow_start_delay="600s"))
    c.call("SignalWithStartWorkflowExecution", **sws_fields(c, wid, tq, workflow_start_delay="600s"))
    return c.history(wid)


def sws_policy(name: str, state: str, reuse: str | None = None, conflict: str | None = None) -> None:
    def fn(c: Ctx) -> Observation:
        if state == "running":
            wid, tq, run = c.new()
        else:
            kw = {"workflow_run_timeout": "1s"} if state == "timeout" else {}
            wid, tq, run = c.closed(state, **kw)
        f: Json = sws_fields(c, wid, tq)
        if reuse:
            f["workflow_id_reuse_policy"] = "WORKFLOW_ID_REUSE_POLICY_" + reuse
        if conflict:
            f["workflow_id_conflict_policy"] = "WORKFLOW_ID_CONFLICT_POLICY_" + conflict
        o = c.obs(
            "SignalWithStartWorkflowExecution", pick=lambda r: {"started": r.started, "same_run": r.run_id == run}, **f
        )
        return {"answer": o, "old_status": c.status(wid, run), "current": c.history(wid)}

    sws.add("on_" + name, fn)


for _st in ("running", "complete", "fail", "cancel", "terminate", "timeout"):
    for _re in (None, "ALLOW_DUPLICATE_FAILED_ONLY", "REJECT_DUPLICATE", "TERMINATE_IF_RUNNING"):
        if _st in ("cancel", "terminate", "timeout") and _re in (None, "TERMINATE_IF_RUNNING"):
            continue
        sws_policy("{}__{}".format(_st, (_re or "default").lower()), _st, reuse=_re)
for _co in ("FAIL", "USE_EXISTING", "TERMINATE_EXISTING"):
    sws_policy(f"running__conflict_{_co.lower()}", "running", conflict=_co)


@sws.probe
def same_request_id(c: Ctx) -> Observation:
    """A repeated request neither starts nor signals again."""
    wid, tq, rid = c.id("wf"), c.id("tq"), c.id("request")
    f: Json = sws_fields(c, wid, tq, request_id=rid)
    a = c.call("SignalWithStartWorkflowExecution", **f)
    b = c.call("SignalWithStartWorkflowExecution", **f)
    return {"same_run": a.run_id == b.run_id, "started": [a.started, b.started], "history": c.history(wid)}


@sws.probe
def same_request_id_twice_on_running(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    f: Json = sws_fields(c, wid, tq, request_id=c.id("request"))
    a = c.call("SignalWithStartWorkflowExecution", **f)
    b = c.call("SignalWithStartWorkflowExecution", **f)
    return {"started": [a.started, b.started], "history": c.history(wid)}
