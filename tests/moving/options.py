"""Checks the options that the runbook does not need, and what the command refuses."""

import json
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from api import Access, Api, require_equal, wait_for
from crowd import answer, begin, command, fill, finish_activity, require_same, snapshot, timer
from rig import Cluster, Move, Rig

RATE = 20


def report(move: Move, *options: str) -> dict[str, Any]:
    """The standard output must be one object, also if the command fails."""
    printed: dict[str, Any] = json.loads(move.run(*options, "--output=json").stdout)
    return printed


def queue_limit(api: Api) -> float:
    queue: dict[str, Any] = {"task_queue": {"name": "idle"}, "task_queue_type": "TASK_QUEUE_TYPE_ACTIVITY"}
    config = api.call("DescribeTaskQueue", report_config=True, **queue).config
    return float(config.queue_rate_limit.rate_limit.requests_per_second)


def check_public_api(move: Move, source: Api, target: Api) -> None:
    """The public API hides buffered events, so the command must wait for the end of a started task."""
    tokens = fill(source, 1)
    limit = {"rate_limit": {"requests_per_second": 7}}
    queue: dict[str, Any] = {"task_queue": "idle", "task_queue_type": "TASK_QUEUE_TYPE_ACTIVITY"}
    source.call("UpdateTaskQueueConfig", update_queue_rate_limit=limit, **queue)
    wait_for(lambda: queue_limit(source), 7, "the limit of the queue")
    task = begin(source, "busy")
    source.signal("busy")
    wait_for(lambda: source.count("WorkflowId = 'busy'"), 1, "the rows of the busy run")

    began = time.monotonic()
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(report, move, "--public-api", f"--rate={RATE}", "--task-queue=idle")
        wait_for(target.count, 7, "the number of runs that are not busy")
        require_equal(target.count("WorkflowId = 'busy'"), 0, "copies of the busy run")
        answer(source, task, timer())
    first, seconds = running.result(), time.monotonic() - began
    # The limit may allow the calls of one second at once.
    assert first["source_calls"] <= RATE * (seconds + 1), f"{first['source_calls']} calls in {seconds:.1f} s"
    require_equal((first["copied"], first["busy"]), (8, 0), "copied and busy runs")

    source.signal("timer-0")
    second = report(move, "--public-api", "--task-queue=idle")
    require_equal((second["copied"], second["unchanged"]), (1, 7), "the runs of the second pass")
    move.run("--release", "--public-api").succeeded()
    require_same(snapshot(target), snapshot(source))
    require_equal(target.kinds("busy").count("WORKFLOW_EXECUTION_SIGNALED"), 1, "the buffered signals")
    require_equal(queue_limit(target), 7, "the limit of the queue")
    finish_activity(target, "activity-0", tokens["activity-0"])


def check_occupied(move: Move, source: Api, target: Api) -> None:
    """A namespace with a workflow of its own must stay as it is."""
    fill(source, 1)
    target.register().start("own", "nobody")
    before = snapshot(target)
    for options in (["--check"], []):
        move.run(*options).refused(target.namespace)
    move.run("--release").refused("no import")
    move.run("--abort")
    require_same(snapshot(target), before)
    target.signal("own")


def check_force(move: Move, source: Api, target: Api) -> None:
    """A run whose child is in a namespace that stays cannot move. Only --force releases without it."""
    fill(source, 1)
    child: dict[str, Any] = {"workflow_type": {"name": "Parked"}, "task_queue": {"name": "nobody"}}
    abroad = Api(source.access, "abroad").register()
    start = command("start_child_workflow_execution", namespace=abroad.namespace, workflow_id="child", **child)
    answer(source, begin(source, "stranded"), start)
    source.wait_for_event("stranded", "CHILD_WORKFLOW_EXECUTION_STARTED")
    wait_for(source.count, 8, "the number of runs")
    move.run("--check").refused("stranded", "abroad")
    problems = [(it["id"], "abroad" in it["reason"]) for it in report(move)["problems"]]
    require_equal(problems, [("stranded", True)], "the problems")
    move.run("--release").refused("stranded")
    assert report(move, "--release", "--force")["released"], "--force has not released"
    require_same(snapshot(target), snapshot(source, "WorkflowId != 'stranded'"))
    target.signal("timer-0")


def check_options(rig: Rig, temporal: Callable[[], Access]) -> None:
    cluster = Cluster(rig, "a")
    for name, check in [("public", check_public_api), ("occupied", check_occupied), ("force", check_force)]:
        source, target = Api(temporal(), name).register(), Api(cluster.access, name)
        check(Move(rig, source.access, target.access, name), source, target)
    cluster.require_sound()
