"""Each field of a start, with good and bad values."""

import uuid
from typing import Any

from probelib import Ctx, Observation, app_failure, cmd_complete, payload, payloads

from groups.start import X1001, R, T, fields_group, pick_start, start

start("workflow_id_missing", workflow_id=None)
start("workflow_id_empty", workflow_id="")
start("workflow_id_1000_utf8", workflow_id="\u00e9" * 500)
start("workflow_id_1001", workflow_id=X1001)
start("workflow_id_with_newline", workflow_id="a\nb" + uuid.uuid4().hex)
start("type_missing", workflow_type=None)
start("type_empty", workflow_type={})
start("type_1001", workflow_type={"name": X1001})
start("task_queue_missing", task_queue=None)
start("task_queue_empty", task_queue={})
start("task_queue_1001", task_queue={"name": X1001})
start("task_queue_sticky", task_queue={"name": "s", "kind": "TASK_QUEUE_KIND_STICKY", "normal_name": "n"})
start("task_queue_sticky_without_normal_name", task_queue={"name": "s", "kind": "TASK_QUEUE_KIND_STICKY"})
start("task_queue_kind_unknown", task_queue={"name": "s", "kind": 9})
start("task_queue_normal_name_given", task_queue={"name": "s", "normal_name": "n"})
start("task_queue_partition_name", task_queue={"name": "/_sys/abc/1"})
start("task_queue_reserved_prefix", task_queue={"name": "/_sys/abc"})
start("request_id_missing", request_id=None)
start("request_id_not_a_uuid", request_id="just-text")
start("request_id_1001", request_id=X1001)
start("identity_missing", identity=None)
start("identity_1001", identity=X1001)
start("everything_missing", workflow_id=None, workflow_type=None, task_queue=None, request_id=None)
start("id_and_type_missing", workflow_id=None, workflow_type=None)


# ---- time-outs


for _f in ("workflow_execution_timeout", "workflow_run_timeout", "workflow_task_timeout"):
    start(_f + "_negative", matters=False, **{_f: "-1s"})
    start(_f + "_zero", matters=False, **{_f: "0s"})
    start(_f + "_1ns", matters=False, **{_f: "0.000000001s"})
    start(_f + "_huge", matters=False, **{_f: "315576000000s"})


def config(name: str, **kw: Any) -> None:
    """What a start with these time-outs is turned into."""

    def fn(c: Ctx) -> Observation:
        wid, _, _ = c.new(**{"workflow_task_timeout": None, **kw})
        d = c.describe(wid)
        a = c.events(wid)[0].workflow_execution_started_event_attributes
        return {
            "config": c.norm(d.execution_config),
            "event": {
                "execution": a.workflow_execution_timeout.ToJsonString(),
                "run": a.workflow_run_timeout.ToJsonString(),
                "task": a.workflow_task_timeout.ToJsonString(),
                "has_expiration_time": a.HasField("workflow_execution_expiration_time"),
            },
        }

    fields_group.add("timeouts_" + name, fn)


config("default")
config("run_over_execution", workflow_execution_timeout="10s", workflow_run_timeout="60s")
config("only_execution", workflow_execution_timeout="100s")
config("only_run", workflow_run_timeout="100s")
config("task_over_120s", workflow_task_timeout="300s")
config("task_over_run", workflow_task_timeout="60s", workflow_run_timeout="20s")
config("task_1s", workflow_task_timeout="1s")
config("task_half_second", workflow_task_timeout="0.5s")
config("fractions", workflow_execution_timeout="100.5s", workflow_run_timeout="50.25s")
config("cron_with_execution", workflow_execution_timeout="100s", cron_schedule="0 0 1 1 *")


# ---- retry policy


start("retry_empty", retry_policy={})
start("retry_initial_negative", retry_policy={"initial_interval": "-1s"})
start("retry_initial_zero", retry_policy={"initial_interval": "0s"})
start("retry_coefficient_half", retry_policy={"backoff_coefficient": 0.5})
start("retry_coefficient_one", retry_policy={"backoff_coefficient": 1})
start("retry_coefficient_negative", retry_policy={"backoff_coefficient": -1})
start("retry_maximum_interval_negative", retry_policy={"maximum_interval": "-1s"})
start("retry_maximum_below_initial", retry_policy={"initial_interval": "10s", "maximum_interval": "5s"})
start("retry_attempts_negative", retry_policy={"maximum_attempts": -1})
start("retry_attempts_one_hides_errors", retry_policy={"maximum_attempts": 1, "initial_interval": "-1s"})
start("retry_non_retryable_empty_name", retry_policy={"non_retryable_error_types": [""]})
start("retry_non_retryable_timeout", retry_policy={"non_retryable_error_types": ["TemporalTimeout:StartToClose"]})
start("retry_non_retryable_bad_timeout", retry_policy={"non_retryable_error_types": ["TemporalTimeout:NoSuch"]})


def retry_shown(name: str, **policy: Any) -> None:
    def fn(c: Ctx) -> Observation:
        wid, _, _ = c.new(retry_policy=policy)
        a = c.events(wid)[0].workflow_execution_started_event_attributes
        return {"retry_policy": c.norm(a.retry_policy) if a.HasField("retry_policy") else None, "attempt": a.attempt}

    fields_group.add("retry_shown_" + name, fn)


retry_shown("empty")
retry_shown("initial_2s", initial_interval="2s")
retry_shown("coefficient_3", backoff_coefficient=3)
retry_shown("attempts_1", maximum_attempts=1)
retry_shown("attempts_5_types", maximum_attempts=5, non_retryable_error_types=["A", "B"])
retry_shown("maximum_interval", initial_interval="1s", maximum_interval="7s")


# ---- cron and delay


for _name, _spec in [
    ("five_stars", "* * * * *"),
    ("words", "not a cron"),
    ("four_fields", "* * * *"),
    ("six_fields", "* * * * * *"),
    ("seven_fields", "0 * * * * * *"),
    ("minute_60", "60 * * * *"),
    ("hour_24", "0 24 * * *"),
    ("day_32", "0 0 32 * *"),
    ("month_13", "0 0 1 13 *"),
    ("weekday_7", "0 0 * * 7"),
    ("weekday_8", "0 0 * * 8"),
    ("names", "0 0 * JAN MON"),
    ("every_1h", "@every 1h"),
    ("every_0s", "@every 0s"),
    ("every_500ms", "@every 500ms"),
    ("every_negative", "@every -5s"),
    ("every_bad", "@every abc"),
    ("hourly", "@hourly"),
    ("daily", "@daily"),
    ("midnight", "@midnight"),
    ("weekly", "@weekly"),
    ("monthly", "@monthly"),
    ("yearly", "@yearly"),
    ("annually", "@annually"),
    ("reboot", "@reboot"),
    ("unknown_at", "@fortnightly"),
    ("time_zone", "CRON_TZ=Europe/Berlin 0 0 * * *"),
    ("time_zone_tz", "TZ=UTC 0 0 * * *"),
    ("time_zone_bad", "CRON_TZ=Nowhere/City 0 0 * * *"),
    ("never", "0 0 30 2 *"),
    ("step_0", "*/0 * * * *"),
    ("step", "*/15 * * * *"),
    ("range", "1-5 * * * *"),
    ("range_backward", "5-1 * * * *"),
    ("list", "1,2,3 * * * *"),
    ("question_mark", "0 0 ? * *"),
    ("last_day", "0 0 L * *"),
    ("spaces", "  0 0 * * *  "),
    ("blank", " "),
    ("hash", "0 0 * * 1#2"),
    ("comment", "0 0 * * * # why"),
]:
    start("cron_" + _name, cron_schedule=_spec)

start("delay_negative", workflow_start_delay="-1s")
start("delay_zero", workflow_start_delay="0s")
start("delay_and_cron", workflow_start_delay="5s", cron_schedule="* * * * *")
start("delay_and_eager", workflow_start_delay="60s", request_eager_execution=True)


def first_task(name: str, **kw: Any) -> None:
    """Whether the first workflow task is put off, and what the event says."""

    def fn(c: Ctx) -> Observation:
        wid, tq, _ = c.new(**kw)
        evs = c.events(wid)
        a = evs[0].workflow_execution_started_event_attributes
        d = c.describe(wid)
        b = a.first_workflow_task_backoff.ToTimedelta().total_seconds()
        i = d.workflow_execution_info
        shift = (i.execution_time.ToDatetime() - i.start_time.ToDatetime()).total_seconds()
        return {
            "history": c.names(evs),
            "backoff": b if b >= 3600 or b == 0 else "some",
            "execution_time_is_start_plus_backoff": abs(shift - b) < 1.0,
            "cron": a.cron_schedule,
            "pending_task": d.HasField("pending_workflow_task"),
            "initiator": int(a.initiator),
        }

    fields_group.add("first_task_" + name, fn)


first_task("at_once")
first_task("delay_2h", workflow_start_delay="7200s")
first_task("cron_every_10h", cron_schedule="@every 10h")


@fields_group.probe
def delayed_start_runs_after_delay(c: Ctx) -> Observation:
    wid, tq, run = c.new(workflow_start_delay="1.5s")
    before = c.history(wid)
    t = c.poll_wft(tq, timeout=10)
    return {"before": before, "after": c.history(wid), "first_attempt": t.attempt}


@fields_group.probe
def delayed_start_signal_does_not_wake(c: Ctx) -> Observation:
    wid, tq, run = c.new(workflow_start_delay="600s")
    c.call("SignalWorkflowExecution", workflow_execution={"workflow_id": wid}, signal_name="s")
    return c.history(wid)


@fields_group.probe
def delayed_start_cancel(c: Ctx) -> Observation:
    wid, tq, run = c.new(workflow_start_delay="600s")
    c.call("RequestCancelWorkflowExecution", workflow_execution={"workflow_id": wid})
    return c.history(wid)


@fields_group.probe
def delayed_start_terminate(c: Ctx) -> Observation:
    wid, tq, run = c.new(workflow_start_delay="600s")
    c.call("TerminateWorkflowExecution", workflow_execution={"workflow_id": wid})
    return c.history(wid)


@fields_group.probe
def delayed_start_query(c: Ctx) -> Observation:
    wid, tq, run = c.new(workflow_start_delay="600s")
    return c.err("QueryWorkflow", execution={"workflow_id": wid}, query={"query_type": "q"}, timeout=5)


@fields_group.probe
def delayed_start_update(c: Ctx) -> Observation:
    c.may_time_out = True
    wid, tq, run = c.new(workflow_start_delay="600s")
    o = c.obs(
        "UpdateWorkflowExecution",
        workflow_execution={"workflow_id": wid},
        request={"meta": {"update_id": "u"}, "input": {"name": "u"}},
        wait_policy={"lifecycle_stage": "UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_ACCEPTED"},
        timeout=3,
    )
    return {"code": o.get("code"), "history": c.history(wid)}


@fields_group.probe
def cron_run_continues(c: Ctx) -> Observation:
    """A cron run that completes is followed by a new run, whose history says so."""
    wid, tq, run = c.new(cron_schedule="@every 1s")
    t = c.poll_wft(tq)
    o = c.complete_obs(t, cmd_complete("done"))
    last = c.events(wid, run)[-1]
    new_run = last.workflow_execution_completed_event_attributes.new_execution_run_id
    c.run_name(new_run)
    first = c.events(wid, new_run)[0].workflow_execution_started_event_attributes
    out = {
        "complete": o,
        "last": c.event(last),
        "new_run_first_event": c.n.msg(
            first, drop=("first_workflow_task_backoff", "workflow_execution_expiration_time")
        ),
        "old_status": c.status(wid, run),
        "new_status": c.status(wid, new_run),
    }
    c.call("TerminateWorkflowExecution", workflow_execution={"workflow_id": wid})
    return out


# ---- payloads, memo, metadata


BIG = {"payloads": [payload(b"x" * (2 * 1024 * 1024 + 1), "binary/plain")]}
start("input_over_2_mib", input=BIG, matters=False)
start("input_1_mib", input={"payloads": [payload(b"x" * (1 << 20), "binary/plain")]})
start("memo_over_2_mib", memo={"fields": {"k": payload(b"x" * (2 * 1024 * 1024 + 1), "binary/plain")}})
start("memo_empty_key", memo={"fields": {"": payload("v")}})
start("header_any", header={"fields": {"k": payload("v")}})
start("last_completion_result", last_completion_result=payloads("x"))
start("continued_failure", continued_failure=app_failure())
start("summary_400", user_metadata={"summary": payload(b"x" * 400, "binary/plain")})
start("summary_over_limit", user_metadata={"summary": payload(b"x" * 401, "binary/plain")})
start("details_over_limit", user_metadata={"details": payload(b"x" * 20001, "binary/plain")})
start("eager", request_eager_execution=True)
start("eager_with_cron", request_eager_execution=True, cron_schedule="@every 1h")


# ---- policies with values that don't exist, or that exclude each other


start("reuse_policy_unknown", workflow_id_reuse_policy=9)
start("conflict_policy_unknown", workflow_id_conflict_policy=9)
start(
    "terminate_if_running_with_conflict_fail",
    workflow_id_reuse_policy=R + "TERMINATE_IF_RUNNING",
    workflow_id_conflict_policy=T + "FAIL",
)
start(
    "terminate_if_running_with_terminate_existing",
    workflow_id_reuse_policy=R + "TERMINATE_IF_RUNNING",
    workflow_id_conflict_policy=T + "TERMINATE_EXISTING",
)
start(
    "terminate_if_running_with_use_existing",
    workflow_id_reuse_policy=R + "TERMINATE_IF_RUNNING",
    workflow_id_conflict_policy=T + "USE_EXISTING",
)
start(
    "reject_duplicate_with_terminate_existing",
    workflow_id_reuse_policy=R + "REJECT_DUPLICATE",
    workflow_id_conflict_policy=T + "TERMINATE_EXISTING",
)


# ---- priority, versioning override, links, callbacks, others


start("priority_1", priority={"priority_key": 1})
start("priority_0", priority={"priority_key": 0})
start("priority_5", priority={"priority_key": 5})
start("priority_6", priority={"priority_key": 6})
start("priority_negative", priority={"priority_key": -1})
start("priority_huge", priority={"priority_key": 1000000})
start("fairness_key_64", priority={"fairness_key": "k" * 64})
start("fairness_key_65", priority={"fairness_key": "k" * 65})
start("fairness_weight_negative", priority={"fairness_weight": -1})
start("fairness_weight_zero", priority={"fairness_weight": 0})
start("fairness_weight_huge", priority={"fairness_weight": 1e9})
start("override_empty", versioning_override={})
start("override_pinned_empty", versioning_override={"pinned": {}})
start(
    "override_pinned_without_version", versioning_override={"pinned": {"behavior": "PINNED_OVERRIDE_BEHAVIOR_PINNED"}}
)
start(
    "override_pinned_without_behavior",
    versioning_override={"pinned": {"version": {"deployment_name": "d", "build_id": "b"}}},
)
start(
    "override_pinned_to_unknown_version",
    versioning_override={
        "pinned": {
            "behavior": "PINNED_OVERRIDE_BEHAVIOR_PINNED",
            "version": {"deployment_name": "nope", "build_id": "b"},
        }
    },
)
start("override_auto_upgrade", versioning_override={"auto_upgrade": True})
start("override_auto_upgrade_false", versioning_override={"auto_upgrade": False})
start("override_old_behavior_auto_upgrade", versioning_override={"behavior": "VERSIONING_BEHAVIOR_AUTO_UPGRADE"})
start("override_old_behavior_pinned_no_version", versioning_override={"behavior": "VERSIONING_BEHAVIOR_PINNED"})
start("override_old_behavior_unspecified_with_version", versioning_override={"pinned_version": "d.b"})
start(
    "links_11",
    links=[{"workflow_event": {"namespace": "n", "workflow_id": f"w{i}", "run_id": "r"}} for i in range(11)],
)
start(
    "links_10",
    links=[{"workflow_event": {"namespace": "n", "workflow_id": f"w{i}", "run_id": "r"}} for i in range(10)],
)
start("link_without_namespace", links=[{"workflow_event": {"workflow_id": "w", "run_id": "r"}}])
start("link_without_workflow_id", links=[{"workflow_event": {"namespace": "n", "run_id": "r"}}])
start("link_without_run_id", links=[{"workflow_event": {"namespace": "n", "workflow_id": "w"}}])
start("link_empty", links=[{}])
start("link_batch_job", links=[{"batch_job": {"job_id": "j"}}])
start("link_over_4000_bytes", links=[{"workflow_event": {"namespace": "n", "workflow_id": "w" * 4000, "run_id": "r"}}])
start(
    "link_event_ref_type_but_no_id",
    links=[{"workflow_event": {"namespace": "n", "workflow_id": "w", "run_id": "r", "event_ref": {"event_id": 3}}}],
)
start("callback_empty", completion_callbacks=[{}])
start("callback_bad_scheme", completion_callbacks=[{"nexus": {"url": "ftp://host.invalid/x"}}])
start("callback_not_a_url", completion_callbacks=[{"nexus": {"url": "::::"}}])
start("callback_address_not_allowed", completion_callbacks=[{"nexus": {"url": "http://host.invalid/x"}}])
start("callback_url_over_1000", completion_callbacks=[{"nexus": {"url": "http://host.invalid/" + "x" * 1000}}])
start("callback_internal", completion_callbacks=[{"internal": {"data": b"abc"}}])
start("callback_temporal_system_url", completion_callbacks=[{"nexus": {"url": "temporal://system"}}])
start("callbacks_33", completion_callbacks=[{"nexus": {"url": "temporal://system"}}] * 33)
start("on_conflict_without_use_existing", on_conflict_options={"attach_request_id": True})
start(
    "on_conflict_callbacks_without_request_id",
    workflow_id_conflict_policy=T + "USE_EXISTING",
    on_conflict_options={"attach_completion_callbacks": True},
)
start(
    "on_conflict_links_without_request_id",
    workflow_id_conflict_policy=T + "USE_EXISTING",
    on_conflict_options={"attach_links": True},
)
start("time_skipping_empty", time_skipping_config={})
start("time_skipping_enabled", time_skipping_config={"enabled": True})


# ---- whole answers


@fields_group.probe
def response_of_new_run(c: Ctx) -> Observation:
    return c.obs(
        "StartWorkflowExecution", pick=lambda r: (c.run_name(r.run_id), r)[1], **c.start_fields(c.id("wf"), c.id("tq"))
    )


@fields_group.probe
def started_event_minimal(c: Ctx) -> Observation:
    wid, tq, run = c.new(workflow_task_timeout=None)
    return c.event(c.events(wid)[0])


@fields_group.probe
def started_event_everything(c: Ctx) -> Observation:
    wid, tq = c.id("wf"), c.id("tq")
    rid = c.id("request")
    c.start(
        wid,
        tq,
        "full-type",
        request_id=rid,
        input=payloads("in", 2),
        workflow_execution_timeout="100s",
        workflow_run_timeout="50s",
        workflow_task_timeout="7s",
        retry_policy={"maximum_attempts": 3},
        memo={"fields": {"m": payload("v")}},
        header={"fields": {"h": payload("x")}},
        user_metadata={"summary": payload("sum"), "details": payload("det")},
        priority={"priority_key": 2, "fairness_key": "f", "fairness_weight": 2.5},
        links=[
            {
                "workflow_event": {
                    "namespace": "n",
                    "workflow_id": "w",
                    "run_id": "r",
                    "event_ref": {"event_id": 1, "event_type": "EVENT_TYPE_WORKFLOW_EXECUTION_STARTED"},
                }
            }
        ],
        last_completion_result=payloads("last"),
    )
    return c.full(c.events(wid))


@fields_group.probe
def task_scheduled_event(c: Ctx) -> Observation:
    wid, tq, run = c.new(workflow_task_timeout="7s")
    return c.event(c.events(wid)[1])


@fields_group.probe
def eager_task(c: Ctx) -> Observation:
    wid, tq = c.id("wf"), c.id("tq")
    r = c.call("StartWorkflowExecution", **c.start_fields(wid, tq, request_eager_execution=True, input=payloads(1)))
    c.run_name(r.run_id)
    e = r.eager_workflow_task
    out = {
        "task": c.n.msg(e, drop=("history",)),
        "events": c.names(e.history.events),
        "stored": c.history(wid),
        "accepted": c.events(wid)[0].workflow_execution_started_event_attributes.eager_execution_accepted,
        "request_eager": pick_start(r)["eager"],
    }
    out["complete"] = c.complete_obs(e, cmd_complete("x"))
    out["status"] = c.status(wid)
    return out


@fields_group.probe
def eager_refused_with_delay(c: Ctx) -> Observation:
    r = c.call(
        "StartWorkflowExecution",
        **c.start_fields(c.id("wf"), c.id("tq"), request_eager_execution=True, workflow_start_delay="60s"),
    )
    return pick_start(r)


@fields_group.probe
def eager_refused_with_cron(c: Ctx) -> Observation:
    r = c.call(
        "StartWorkflowExecution",
        **c.start_fields(c.id("wf"), c.id("tq"), request_eager_execution=True, cron_schedule="@every 1h"),
    )
    return pick_start(r)
