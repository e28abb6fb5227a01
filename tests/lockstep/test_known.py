"""Tests the rules for allowed differences with the scenes of `test_known.txt`, and the limits of a run."""

import io
import re
import unittest
from contextlib import redirect_stdout
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import run
from case import Result
from compare import Difference
from google.protobuf.text_format import Merge
from known import KNOWN, LISTED, PAGES, explain
from scene import Known, Scene
from side import Pace, Side, Waiting
from steps import parse
from temporalio.api.history.v1 import HistoryEvent
from temporalio.api.taskqueue.v1 import TaskQueueVersioningInfo
from temporalio.api.workflowservice import v1 as service
from views import KINDS, RUNNING, Activity, Record, Run, Schedule

CHOICE = re.compile(r"<([^<>~]*)~([^<>]*)>")
RECORDS = dict(
    queue=TaskQueueVersioningInfo,
    deployment=service.DescribeWorkerDeploymentResponse,
    version=service.DescribeWorkerDeploymentVersionResponse,
)


def scenes() -> list[str]:
    text = re.sub(r"(?m)^(#.*)?\n", "", Path(__file__).with_suffix(".txt").read_text())
    for line, name, value in re.findall(r"(?m)^((\$\w+) = (.*)\n)", text):
        text = text.replace(line, "").replace(name, value)
    return re.split(r"\n(?=\S)", text.strip())


def answer(text: str, wrong: int = -1) -> str:
    """Takes the right side of each choice but one."""
    numbers = iter(range(len(text)))
    return CHOICE.sub(lambda choice: choice[2 if next(numbers) == wrong else 1], text)


def fill(view: Any, text: str) -> Any:
    for part in text.split(" | "):
        kinds, fields = re.split(r"(?<![^ ])(?=[a-z])|$", part, maxsplit=1)
        for kind in kinds.split():
            number = next(number for number, name in KINDS.items() if name.removeprefix("WORKFLOW_") == kind)
            event: Any = HistoryEvent(event_id=len(view.events) + 1, event_type=number)
            holders = [getattr(event, KINDS[number].lower() + "_event_attributes")]
            holders[0].SetInParent()
            view.events.append(event)
        if not kinds:
            holders = [view.described, *([view.info, view.versioning] if isinstance(view, Run) else [])]
        if fields:
            Merge(fields, next(one for one in holders if hasattr(one, re.split(r"\W", fields)[0])))
    return view


def new_run() -> Run:
    return Run(Merge(f"workflow_execution_info{{status:{RUNNING}}}", service.DescribeWorkflowExecutionResponse()))


def view_of(side: Side, label: str) -> Any:
    kind, name = label.split()[0], label.partition("#")[0]
    if kind in RECORDS:
        return side.records.setdefault(label, Record(RECORDS[kind](), kind=kind, draining="d:1"))
    if label == "s":
        return side.schedules.setdefault(label, Schedule(service.DescribeScheduleResponse()))
    if label == "p":
        return side.activities.setdefault(label, {"p#1": Activity(service.DescribeActivityExecutionResponse())})["p#1"]
    return side.workflows.setdefault(name, {}).setdefault(label if "#" in label else label + "#1", new_run())


def build(text: str) -> tuple[Scene, list[Difference]]:
    steps, *lines = text.split("\n  ")
    server = Mock(namespace="lockstep")
    scene, differences = Scene(Side(server, Pace(1)), Side(server, Pace(1))), []
    for one in steps.split(";"):
        scene.begin(parse(one.rstrip("!")))
        scene.refused[-1] = one.endswith("!")
    for side in (scene.left, scene.right):
        side.prefix = side.plain_prefix = ""
        side.sticky_polled = {step.name: 0 for step in scene.steps if step["sticky"]}
        for step in (step for step in scene.steps if step.op == "join"):
            side.workers.setdefault(step.name + step["id"], []).append(step["v"])
    for who, label, rest in (re.findall(r"(\S+) (.*?):(?: |$)(.*)", line)[0] for line in lines):
        if who == "at":
            subject, _, where = label.partition(", ")
            kind, left, right = re.findall(r"(.*?) = (.*?) / (.*)", rest)[0]
            if kind == "history":
                kind += f": {left.split()[0]} / {right.split()[0]}".replace("-", "nothing")
            forks = ": " in kind or kind == "exists"
            differences.append(Difference(re.sub(r"\[\d\]", "", kind), left, right, subject, f"{where} {kind}", forks))
        elif who == "waiting":
            scene.left.waiting[label] = Waiting(scene.steps[int(label[4:]) - 1], Mock(answer=Mock(return_value=rest)))
        elif label.startswith("deployment") and who == "before":
            scene.records_before[label] = fill(Record(RECORDS["deployment"]()), rest)
        elif who.startswith("before"):
            fill(scene.before[int(who[6:] or 0) - 1].setdefault(label, new_run()), rest)
        else:
            for side in dict(temporal=[scene.left], steadfast=[scene.right], both=[scene.left, scene.right])[who]:
                fill(view_of(side, label), rest)
    return scene, differences


def temporals_part(text: str) -> list[str]:
    """Removes what Steadfast has answered or shown."""
    lines = [line for line in text.split("\n") if not line.startswith("  steadfast ")]
    return [re.sub(r"^  at .*(?=: exists)|(?<= / ).*?(?= = |$)", "", line) for line in lines]


class Rules(unittest.TestCase):
    def test_each_rule_accepts_a_right_answer_and_refuses_a_wrong_one(self) -> None:
        tested: set[Known] = set()
        for text in scenes():
            with self.subTest(text):
                faults, known, _ = explain(*build(answer(text)))
                self.assertEqual((faults, len(known)), ([], 1))
                self.assertRegex(text, CHOICE)
                for wrong in (answer(text, number) for number in range(len(CHOICE.findall(text)))):
                    self.assertEqual(temporals_part(wrong), temporals_part(answer(text)))
                    self.assertTrue(explain(*build(wrong))[0], f"accepted: {wrong}")
                tested |= known
        self.assertEqual([(one.name, one.pattern) for one in KNOWN if one not in tested], [], "rules without a test")

    def test_each_listed_rule_has_a_row(self) -> None:
        rows = "".join(page.read_text() for page in PAGES)
        self.assertEqual([known.name for known in LISTED if f"\n| {known.name}" not in rows], [])

    def test_a_rule_that_ends_the_case_covers_only_its_consequences(self) -> None:
        cause = "\n  at a#1, event 5: WORKFLOW_TASK_SCHEDULED.task_queue.name = a / a-sticky-gone"
        for other, is_fault in [("a#1, event 6", 0), ("b#1", 0), ("a#1, event 4", 1), ("c#1", 1), ("queue a", 1)]:
            faults, _, rest = explain(*build(f"complete a | child b; serve a{cause}\n  at {other}: x.y = 1 / 2"))
            self.assertEqual((len(faults), len(rest)), (is_fault, 1 - is_fault), other)


class Limits(unittest.TestCase):
    def test_the_seeds_of_ci_play_each_area(self) -> None:
        self.assertEqual({area for seed in run.STABLE_SEEDS for area in run.areas_of(seed)}, set(run.AREAS))

    def test_a_run_fails_with_too_few_compared_steps_or_too_many_replays(self) -> None:
        def passes(cases: int, compared: int, replayed: int, is_stable: bool = False) -> bool:
            result = Result([parse("start a")] * compared, planned=100)
            verdicts = [run.Verdict("nexus", "", result, replayed=at < replayed) for at in range(cases)]
            with redirect_stdout(io.StringIO()):
                return run.summarise(verdicts, is_stable)

        self.assertTrue(passes(200, 75, 10) and passes(2, 40, 2, is_stable=True) and passes(1, 1, 1))
        self.assertFalse(passes(200, 74, 0) or passes(200, 100, 11) or passes(2, 39, 0, is_stable=True))


if __name__ == "__main__":
    unittest.main()
