"""The calls about worker deployments. A step names a deployment, such as `d`, or a version, such as `d1`."""

import time
from collections.abc import Callable
from functools import partial

import play_activity
import play_worker
from options import payload, version, worker
from server import CALL_LIMIT_S, Answer, Fields, Message, Refusal
from side import Side
from steps import Step
from temporalio.api.enums.v1 import WorkerDeploymentVersionStatus
from views import Record

DRAINING = WorkerDeploymentVersionStatus.WORKER_DEPLOYMENT_VERSION_STATUS_DRAINING


def number_token(side: Side, deployment: str, answer: Message) -> None:
    """Replaces a conflict token by its number, so that the sides agree if their tokens change in the same steps."""
    if token := getattr(answer, "conflict_token", b""):
        tokens = side.conflict_tokens.setdefault(deployment, [])
        if token not in tokens:
            tokens.append(token)
        answer.conflict_token = b"%d" % tokens.index(token)


def hide_checks(*infos: Message) -> None:
    """Each check of the drainage moves this time, and the view would never rest."""
    for info in infos:
        if not info.drainage_info.status:
            info.ClearField("drainage_info")  # Temporal's summaries have times without a status.
        elif info.drainage_info.HasField("last_checked_time"):
            info.drainage_info.last_checked_time.CopyFrom(info.drainage_info.last_changed_time)


def read_deployment(side: Side, name: str) -> Record | None:
    described = side.call("DescribeWorkerDeployment", deployment_name=side.plain_prefix + name)
    if isinstance(described, Refusal):
        return None
    info = described.worker_deployment_info
    # Temporal can stay IN_PROGRESS for ever. The records of the queues show when the routing has arrived.
    info.ClearField("routing_config_update_state")
    number_token(side, name, described)
    hide_checks(*info.version_summaries)
    return Record(described, kind="deployment")


def read_version(side: Side, name: str) -> Record | None:
    described = side.call("DescribeWorkerDeploymentVersion", deployment_version=version(side, name))
    if isinstance(described, Refusal):
        return None
    info = described.worker_deployment_version_info
    for queues in (described.version_task_queues, info.task_queue_infos):
        queues.sort(key=lambda queue: (queue.name, queue.type))
    hide_checks(info)
    draining = ":".join(version(side, name).values()) if info.status == DRAINING else ""
    return Record(described, kind="version", draining=draining)


def read_routing(side: Side, queue: str, kind: str) -> Record | None:
    described = side.call("DescribeTaskQueue", task_queue=side.queue(queue), task_queue_type="TASK_QUEUE_TYPE_" + kind)
    return None if isinstance(described, Refusal) else Record(described.versioning_info, kind="routing")


def watch(side: Side, name: str) -> None:
    side.readers[f"deployment {name[0]}"] = partial(read_deployment, side, name[0])
    if name[1:]:
        side.readers[f"version {name}"] = partial(read_version, side, name)


def join(side: Side, step: Step, label: str) -> Answer:
    """A worker of the version `v` begins to poll the queue of a workflow, or with `id` that of its activity."""
    queue, name, kind = step.name + step["id"], step["v"], "ACTIVITY" if step["id"] else "WORKFLOW"
    run = side.run(step.name)
    has_task = step["id"] in run.ready_activities() if step["id"] else run.has_task
    if name in side.workers.get(queue, ()):
        return None
    watch(side, name)
    side.readers[f"queue {queue}"] = partial(read_routing, side, queue, kind)
    side.workers.setdefault(queue, []).append(name)
    call = side.begin(f"Poll{kind.capitalize()}TaskQueue", task_queue=side.queue(queue), **worker(side, name))
    while call.answer(0.02) is None and time.time() < call.began + CALL_LIMIT_S:
        record = read_version(side, name)
        if record and any(one.name == side.prefix + queue for one in record.described.version_task_queues):
            break
    # The new worker may be the one for a task that waits. If not, the others get their turn.
    answer = call.answer(0.4 * side.pace.slowness if has_task else 0)
    call.future.cancel()
    side.pace.pause()
    if answer is None and has_task:
        return (play_activity.poll if step["id"] else play_worker.poll)(side, step, label)
    if token := getattr(answer, "task_token", b""):
        if step["id"]:
            side.activity_tokens[step.name, step["id"]] = token
        else:
            play_worker.note_taker(side, step.name, name)
            side.hold(answer)
    return answer


def named_version(side: Side, step: Step) -> Fields:
    if step["form"] == "old":
        return dict(version=".".join(version(side, step.name).values()))
    return dict(deployment_version=version(side, step.name))


def guarded(side: Side, step: Step) -> Fields:
    tokens = side.conflict_tokens.get(step.name[0]) or [b""]
    token = {"": b"", "first": tokens[0], "last": tokens[-1]}[step["token"]]
    return dict(deployment_name=side.plain_prefix + step.name[0], conflict_token=token)


def routing(side: Side, step: Step) -> Fields:
    """A step that names only the deployment routes to unversioned workers."""
    old = ".".join(version(side, step.name).values()) if step.name[1:] else "__unversioned__"
    return dict(
        guarded(side, step),
        **(dict(version=old) if step["form"] == "old" else dict(build_id=step.name[1:])),
        ignore_missing_task_queues=bool(step["force"]),
        allow_no_pollers=bool(step["early"]),
    )


def request(side: Side, step: Step, label: str) -> tuple[str, Fields]:
    deployment, request_id = dict(deployment_name=side.plain_prefix + step.name[0]), step["request"] or label
    match step.op.removeprefix("dep_"):
        case "current":
            return "SetWorkerDeploymentCurrentVersion", routing(side, step)
        case "ramp":
            return "SetWorkerDeploymentRampingVersion", dict(routing(side, step), percentage=int(step["share"] or 0))
        case "manager":
            manager = dict(self=True) if step["to"] == "self" else dict(manager_identity=step["to"])
            return "SetWorkerDeploymentManager", guarded(side, step) | manager
        case "create":
            return "CreateWorkerDeployment", dict(deployment, request_id=request_id)
        case "create_version":
            return "CreateWorkerDeploymentVersion", dict(
                deployment_version=version(side, step.name), request_id=request_id
            )
        case "delete":
            return "DeleteWorkerDeployment", deployment
        case "delete_version":
            return "DeleteWorkerDeploymentVersion", dict(named_version(side, step), skip_drainage=bool(step["force"]))
        case "metadata":
            return "UpdateWorkerDeploymentVersionMetadata", dict(
                named_version(side, step),
                upsert_entries={step["set"]: payload(label)} if step["set"] else None,
                remove_entries=step["remove"].split(),
            )
    raise ValueError(f"unknown step: {step}")


def operate(side: Side, step: Step, label: str) -> Answer:
    watch(side, step.name)
    method, fields = request(side, step, label)
    answer = side.call(method, **fields, identity=step["by"])
    number_token(side, step.name[0], answer)
    return answer


def list_row(side: Side, step: Step, _label: str) -> Answer:
    """Returns the row of one deployment. Temporal's list lags, so this waits until it shows the described routing."""
    known, end = side.records.get(f"deployment {step.name}"), time.time() + 2 * side.pace.slowness
    while True:
        side.pace.pause()
        page = side.call("ListWorkerDeployments")  # The last changed deployments come first.
        if isinstance(page, Refusal):
            return page
        row = next((one for one in page.worker_deployments if one.name == side.plain_prefix + step.name), None)
        wanted = known.described.worker_deployment_info.routing_config if known else None
        if getattr(row, "routing_config", None) == wanted or time.time() > end:
            if row:
                summaries = (getattr(row, part + "_version_summary") for part in ("latest", "current", "ramping"))
                hide_checks(*summaries)
            return row


OPS = "current ramp manager create create_version delete delete_version metadata"
STEPS: dict[str, Callable[[Side, Step, str], Answer]] = {
    "join": join,
    "dep_list": list_row,
    **{"dep_" + op: operate for op in OPS.split()},
}
