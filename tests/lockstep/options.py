"""Turns the options of a step into fields. `label` names the step; it goes into payloads and request ids."""

from datetime import timedelta

from server import ATTRIBUTE, Fields
from side import Side
from steps import Step

LONG, SHORT = timedelta(hours=1), timedelta(milliseconds=1)
# The encodings and the data of payloads that have no value.
NO_VALUES = dict(null=(b"binary/null", ""), jsonnull=(b"json/plain", "null"), nolist=(b"json/plain", "[]"))
RESERVED_QUEUES = dict(system="temporal-sys-per-ns-tq", partition="/_sys/q/1")
FAILURE_KINDS: dict[str, Fields] = dict(
    bare={},
    server=dict(server_failure_info={}),
    server_final=dict(server_failure_info=dict(non_retryable=True)),
    canceled=dict(canceled_failure_info={}),
    terminated=dict(terminated_failure_info={}),
    **{
        name.lower(): dict(timeout_failure_info=dict(timeout_type="TIMEOUT_TYPE_" + name))
        for name in ("START_TO_CLOSE", "HEARTBEAT", "SCHEDULE_TO_START", "SCHEDULE_TO_CLOSE")
    },
)


def payload(text: str) -> Fields:
    encoding, data = NO_VALUES.get(text, (b"json/plain", f'"{text}"'))
    return dict(metadata={"encoding": encoding}, data=data.encode())


def payloads(text: str) -> Fields:
    return dict(payloads=[payload(text)])


def enum(prefix: str, name: str) -> str | None:
    return f"{prefix}_{name}" if name else None


def memo(text: str) -> Fields | None:
    """`1,null` has two keys."""
    return dict(fields={"m" * at: payload(one) for at, one in enumerate(text.split(","), 1)}) if text else None


def search_attributes(text: str) -> Fields | None:
    return dict(indexed_fields={ATTRIBUTE: payload(text)}) if text else None


def twisted(step: Step, **fields: object) -> Fields:
    """`blank` leaves a field out, and `hollow` sends it without content. `queue` and `key` use reserved names."""
    changes: Fields = {step["blank"]: None, step["hollow"]: {}}
    if step["queue"]:
        changes["task_queue"] = dict(name=RESERVED_QUEUES[step["queue"]])
    if step["key"]:
        changes["search_attributes"] = dict(indexed_fields={step["key"]: payload("1")})
    return {name: changes.get(name, value) for name, value in fields.items()}


def priority(step: Step) -> Fields | None:
    return dict(priority_key=int(step["priority"])) if step["priority"] else None


def version(side: Side, name: str) -> Fields:
    """`d1` is build 1 of the deployment `d`."""
    return dict(deployment_name=side.plain_prefix + name[0], build_id=name[1:])


def worker(side: Side, name: str) -> Fields:
    """Returns the fields by which a worker of this version is known. Without a version, it needs none."""
    if name in ("", "none"):
        return {}
    options = dict(version(side, name), worker_versioning_mode="WORKER_VERSIONING_MODE_VERSIONED")
    return dict(identity=f"worker-{name}", deployment_options=options)


def override(side: Side, step: Step) -> Fields | None:
    """`form` chooses the deprecated fields, or both forms at once."""
    if step["pin"] in ("", "none"):
        return None
    new: Fields = dict(auto_upgrade=True)
    old = dict(behavior="VERSIONING_BEHAVIOR_AUTO_UPGRADE")
    if step["pin"] != "auto":
        pinned = version(side, step["pin"])
        new = dict(pinned=dict(behavior="PINNED_OVERRIDE_BEHAVIOR_PINNED", version=pinned))
        old = dict(behavior="VERSIONING_BEHAVIOR_PINNED", pinned_version=".".join(pinned.values()))
    return {"": new, "old": old, "both": new | old}[step["form"]]


def failure(step: Step, label: str) -> Fields:
    if step["kind"]:
        return dict(FAILURE_KINDS[step["kind"]], message=label)
    info = dict(
        type="Final" if step["final"] == "type" else "Other",
        non_retryable=step["final"] == "flag",
        next_retry_delay=2 * LONG if step["delay"] else None,
    )
    return dict(message=label, application_failure_info=info)


def input_and_retries(label: str, retry: str) -> Fields:
    policy = dict(
        initial_interval=LONG if retry == "slow" else SHORT,
        maximum_attempts=1 if retry == "once" else 3,
        non_retryable_error_types=["Final"],
    )
    return dict(
        input=payloads(label), header=dict(fields={"h": payload(label)}), retry_policy=policy if retry else None
    )


def activity_options(side: Side, queue: str, step: Step, label: str) -> Fields:
    """`limit` names a time-out that ends at once, and `soon` one that ends after a few steps."""
    limits = {
        "try": LONG,
        step["limit"]: SHORT,
        "all": 1.5 * LONG if step["limit"] else None,
        step["soon"]: side.pace.soon,
    }
    return dict(
        input_and_retries(label, step["retry"] or "fast"),
        activity_type=dict(name="A"),
        task_queue=side.queue(queue),
        start_to_close_timeout=limits["try"],
        heartbeat_timeout=limits.get("beat"),
        schedule_to_start_timeout=SHORT if step.op == "short_activity" else limits.get("queue"),
        schedule_to_close_timeout=limits["all"],
        priority=priority(step),
    )


def run_options(side: Side, workflow: str, step: Step, label: str) -> Fields:
    limits = {"task": timedelta(seconds=120), step["limit"]: 5 * LONG, step["soon"]: side.pace.soon}
    return dict(
        input_and_retries(label, step["retry"]),
        workflow_type=dict(name="W"),
        task_queue=side.queue(workflow),
        workflow_task_timeout=limits["task"],
        workflow_run_timeout=limits.get("run"),
        memo=memo(step["memo"]),
        search_attributes=search_attributes(step["attr"]),
    )


def start_options(side: Side, step: Step, label: str) -> Fields:
    limits = {step["limit"]: 9000 * LONG, step["soon"]: side.pace.soon}
    return dict(
        run_options(side, step.name, step, label),
        workflow_id=side.watch(step.name),
        namespace=side.namespace,
        workflow_execution_timeout=limits.get("all"),
        priority=priority(step),
        cron_schedule="@every 2h" if step["wait"] == "cron" else "",
        workflow_id_reuse_policy=enum("WORKFLOW_ID_REUSE_POLICY", step["reuse"]),
    )
