"""Runs the commands that the manual prints for a move, and checks what it says about each."""

import json
import re
import shlex
import time
import urllib.request
from collections.abc import Callable
from datetime import datetime, timedelta
from functools import partial
from typing import Any

from api import Access, Api, require_equal, run_of, wait_for, wait_until
from crowd import DAY, answer, begin, fill, finish_activity, require_same, snapshot, timer
from rig import REPOSITORY, TEMPORAL, Cluster, Ended, Rig

RUNBOOK, GROWTH = "docs/start/move-from-temporal.md", "docs/operate/grow.md"
# All runs but those of the schedule, which go on while the test reads.
STEADY = "WorkflowType = 'Parked'"
NOTICE = "being imported"


def commands(page: str) -> list[str]:
    return re.findall(r"^ {4,}(steadfast import .*)$", (REPOSITORY / page).read_text(), re.MULTILINE)


def ticks(api: Api) -> list[int]:
    """Returns the second for which each action of the schedule was due."""
    names = [row.execution.workflow_id for row in api.rows("WorkflowType = 'Tick'")]
    return sorted(int(datetime.strptime(name, "tick-%Y-%m-%dT%H:%M:%S%z").timestamp()) for name in names)


def is_paused(api: Api) -> bool:
    return bool(api.call("DescribeSchedule", schedule_id="tick").schedule.state.paused)


class Runbook:
    def __init__(self, rig: Rig, temporal: Access) -> None:
        self.rig, self.a, self.b = rig, Cluster(rig, "a"), Cluster(rig, "b")
        self.source, self.target = Api(temporal, "runbook").register(), Api(self.a.access, "runbook")
        self.other = Api(self.a.access, "default")
        self.tokens = fill(self.source, 1)
        action = {"workflow_id": "tick", "workflow_type": {"name": "Tick"}, "task_queue": {"name": "nobody"}}
        schedule = {
            "spec": {"interval": [{"interval": timedelta(seconds=1)}]},
            "action": {"start_workflow": action},
            "policies": {"overlap_policy": "SCHEDULE_OVERLAP_POLICY_ALLOW_ALL"},
        }
        self.source.call("CreateSchedule", schedule_id="tick", schedule=schedule)
        self.first_tick = wait_until(self.listed_tick)

    def listed_tick(self) -> int:
        assert ticks(self.source), "the schedule has not acted"
        assert list(self.source.pages("ListSchedules", "schedules")), "the schedule is not listed"
        return ticks(self.source)[0]

    def run(self, line: str) -> Ended:
        names = {"temporal:7233": self.source.access.address, "shop": self.source.namespace}
        names |= {"a:7233": self.a.access.address, "b:7233": self.b.access.address}
        words = [names.get(word, word) for word in shlex.split(line)[1:]]
        assert not any(":7233" in word for word in words), f"`{line}` names an unknown host"
        # A command without an address must reach this test's node.
        return self.rig.run([self.rig.program, *words], {"TEMPORAL_ADDRESS": self.a.access.address})

    def page(self, path: str) -> str:
        url = f"http://{self.a.addresses[1]['http']}/ui/{path}namespace={self.target.namespace}"
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=30) as page:
            return str(page.read().decode())

    def require_each_tick_once(self, api: Api) -> None:
        now = int(time.time()) + 1

        def check() -> None:
            found = ticks(api)
            assert found[-1] > now, "the schedule has not gone on"
            whole = range(self.first_tick, found[-1] + 1)
            require_equal([it - self.first_tick for it in whole if found.count(it) != 1], [], "lost or doubled seconds")

        wait_until(check)

    def check(self, line: str) -> None:
        before = snapshot(self.source, STEADY)
        self.run(line).succeeded()
        report = json.loads(self.run(f"{line} --output json").succeeded())
        assert report["problem_count"] == 0 and report["expected_calls"] > len(before), report
        require_equal(self.target.code("DescribeNamespace"), "NOT_FOUND", "the namespace after --check")
        require_same(snapshot(self.source, STEADY), before)
        assert not is_paused(self.source), "--check has paused the schedule"

    def copy(self, line: str) -> None:
        self.run(line).succeeded()
        require_same(snapshot(self.target, STEADY), snapshot(self.source, STEADY))
        require_equal(is_paused(self.source), "--pause-schedules" in line, "the pause at the source")
        assert not is_paused(self.target), "the copy of the schedule is paused"
        settings = [api.call("DescribeNamespace") for api in (self.target, self.source)]
        found, expected = [
            (it.namespace_info.id, it.namespace_info.description, it.config.workflow_execution_retention_ttl)
            for it in settings
        ]
        require_equal(found, expected, "the settings of the namespace")

    def require_refused_calls(self) -> None:
        queue: dict[str, Any] = {"task_queue": {"name": "nobody"}}
        calls: dict[str, dict[str, Any]] = {
            "StartWorkflowExecution": {"workflow_id": "new", "workflow_type": {"name": "Parked"}, **queue},
            "SignalWorkflowExecution": {"workflow_execution": run_of("timer-0"), "signal_name": "go"},
            "TerminateWorkflowExecution": {"workflow_execution": run_of("timer-0")},
            "DeleteWorkflowExecution": {"workflow_execution": run_of("closed-0")},
            "RespondActivityTaskCompleted": {"task_token": self.tokens["activity-0"]},
            "PatchSchedule": {"schedule_id": "tick", "patch": {"trigger_immediately": {}}},
            "StartActivityExecution": {"activity_id": "new", "activity_type": {"name": "pay"}, **queue},
            "PollWorkflowTaskQueue": queue,
            "PollActivityTaskQueue": queue,
            "PollNexusTaskQueue": queue,
        }
        calls["StartActivityExecution"]["start_to_close_timeout"] = DAY
        for method, fields in calls.items():
            require_equal(self.target.code(method, **fields), "UNAVAILABLE", f"{method} before the release")

    def require_nothing_fires(self, copy: str) -> None:
        # The copy must be made before the timer is due, however busy the machine is.
        for seconds in (2, 8, 32):
            name = f"soon-{seconds}"
            answer(self.source, begin(self.source, name), timer(timedelta(seconds=seconds)))
            wait_for(partial(self.source.count, f"WorkflowId = '{name}'"), 1, name)
            self.run(copy).succeeded()
            if "TIMER_FIRED" not in self.target.kinds(name):
                break
        before = snapshot(self.target)
        self.source.wait_for_event(name, "TIMER_FIRED")
        # A later timer of another namespace fires, so the held timer and the schedule have had their turn.
        answer(self.other, begin(self.other, "control"), timer(timedelta(seconds=1)))
        self.other.wait_for_event("control", "TIMER_FIRED")
        assert "TIMER_FIRED" not in self.target.kinds(name), "a timer has fired before the release"
        require_same(snapshot(self.target), before)

    def require_held(self, copy: str) -> None:
        run_id = self.target.describe("timer-0").workflow_execution_info.execution.run_id
        for path in ("workflows?", f"workflow?id=timer-0&run={run_id}&"):
            page = self.page(path)
            assert NOTICE in page and "timer-0" in page, f"{path}: {page}"
        self.require_refused_calls()
        self.require_nothing_fires(copy)

    def release(self, line: str, last_copy: str) -> None:
        self.source.signal("timer-0")
        self.run(line).refused("timer-0")
        self.require_refused_calls()
        self.copy(last_copy)
        self.run(line).succeeded()
        assert NOTICE not in self.page("workflows?"), "the page still says that the namespace is being imported"
        require_same(snapshot(self.target, STEADY), snapshot(self.source, STEADY))
        self.require_each_tick_once(self.target)
        assert is_paused(self.source), "the source's schedule acts beside its copy"
        finish_activity(self.target, "activity-0", self.tokens["activity-0"])
        self.run(last_copy).refused()
        require_equal(self.target.result("activity-0"), "paid", "the result after a late import")

    def grow(self, line: str, release: str) -> None:
        """Moves the namespace on to the second cluster, while its schedule acts."""
        second = Api(self.b.access, self.target.namespace)
        self.run(line).succeeded()
        self.run(f"{line} --pause-schedules").succeeded()
        # The copy has to catch up on the actions of these seconds.
        due = int(time.time()) + 2
        wait_for(lambda: time.time() > due, True, "the time of the next actions")
        self.run(release.replace("a:7233", "b:7233")).succeeded()
        require_same(snapshot(second, STEADY), snapshot(self.target, STEADY))
        self.require_each_tick_once(second)

    def go_back(self, line: str) -> None:
        before = snapshot(self.source, STEADY)
        self.run(line).succeeded()
        wait_for(lambda: self.target.code("DescribeNamespace"), "NOT_FOUND", "the removed copy")
        assert not is_paused(self.source), "the source's schedule is still paused"
        require_same(snapshot(self.source, STEADY), before)
        self.require_each_tick_once(self.source)

    def temporal(self, api: Api, *words: str) -> str:
        where = ["--address", api.access.address, "--namespace", api.namespace]
        return self.rig.run([TEMPORAL, *words, *where]).succeeded()

    def open_file(self, line: str) -> None:
        shown = self.temporal(self.source, "workflow", "show", "--workflow-id=closed-0", "--output=json")
        (self.rig.folder / "history.json").write_text(shown)
        self.run(line).succeeded()
        require_equal(self.other.history("closed-0"), self.source.history("closed-0"), "the history of the file")


def check_runbook(rig: Rig, temporal: Callable[[], Access]) -> None:
    lines = commands(RUNBOOK)
    flags = [re.findall(r"--(?:check|pause-schedules|release|abort|file)\b", line) for line in lines]
    expected = [["--check"], [], ["--pause-schedules"], ["--release"], ["--abort"], ["--file"]]
    require_equal(flags, expected, f"the commands of {RUNBOOK}, which this test must follow")
    check, first_copy, last_copy, release, way_back, file = lines
    (growth,) = commands(GROWTH)
    book = Runbook(rig, temporal())

    # The first attempt goes back before the release.
    book.check(check)
    book.copy(first_copy)
    book.require_held(first_copy)
    book.copy(last_copy)
    book.go_back(way_back)

    book.check(check)
    book.copy(first_copy)
    book.copy(last_copy)
    book.release(release, last_copy)

    book.grow(growth, release)

    # An abort must not remove a namespace that serves. The way back after the release deletes it first.
    book.run(way_back).refused()
    assert is_paused(book.source), "a refused abort has unpaused the source's schedule"
    book.temporal(book.target, "operator", "namespace", "delete", "--yes")
    book.go_back(way_back)
    book.source.call("DeleteSchedule", schedule_id="tick")
    book.open_file(file)
    for cluster in (book.a, book.b):
        cluster.require_sound()
