"""Plays steps on Temporal alone, imports the namespace into Steadfast, and plays on with both."""

import re
import time
from collections.abc import Iterator
from copy import deepcopy
from functools import partial

import play_nexus
from case import PLAYERS, STEP_LIMIT_S, Case, Result, Source
from compare import Difference
from generate_twins import can_cut
from google.protobuf.empty_pb2 import Empty
from mover import Mover
from normalise import UUID, Normaliser
from scene import Known
from server import Answer, Message, Refusal
from side import Side
from steps import Step
from twin_lists import LISTS, read_list
from views import NO_RUN, View, kind_of

# What a client and a worker remember, and so bring along to the new server.
REMEMBERED = (
    "prefix plain_prefix tasks activity_tokens closing sticky workers taker conflict_tokens endpoints nexus_starts"
).split()
SPARE_S = 3
# Before an import, Temporal must not have changed for this long, times the slowness of the play.
REST_S = 0.3
# A time-out can end during an import, and the release then refuses.
IMPORTS_MAX = 5
# These times are no copies: Temporal has its own for the summary of a version, and future times count from now.
DERIVED = re.compile("version_summar|future_action_times")


class NoCut(Exception):
    """A list of steps asks for an import while something is open that does not move."""


class Exact(Normaliser):
    """Keeps the times and ids that differ between two servers, but not between a source and its copy."""

    def text(self, value: object) -> str:
        return str(value)

    def leaves(self, value: Message, path: str = "") -> Iterator[tuple[str, str]]:
        if not hasattr(value, "ToMilliseconds"):
            yield from (leaf for leaf in super().leaves(value, path) if leaf[1].endswith(" ms") or UUID.search(leaf[1]))
        elif value.ToMilliseconds() > 0:
            yield path, f"{value.ToMilliseconds()} ms"


def read_all(side: Side) -> bool:
    """Also reads the runs that have closed long ago. Returns whether a view has changed."""
    before = list(side.views())
    for name, runs in side.workflows.items():
        for run_id in list(runs):
            side.read_run(name, run_id)
    for name, activities in side.activities.items():
        for run_id in list(activities):
            side.read_activity(name, run_id)
    side.refresh(Step("import"), everything=True)
    side.refresh_records()
    return before != list(side.views())


class TwinCase(Case):
    def __init__(self, mover: Mover, slowness: int) -> None:
        super().__init__(mover.take_namespace(), slowness)
        self.mover, self.sides = mover, [self.left]
        self.pace.spare_s = SPARE_S
        # Temporal's views that the import has read, by label.
        self.copied: dict[str, View] = {}

    def play(self, source: Source) -> Result:
        try:
            result = super().play(source)
        except NoCut:
            result = Result(self.scene.steps[:-1], planned=len(self.scene.steps))
        finally:
            self.mover.drop_namespace(self.left.namespace)
        ops = [step.op for step in result.steps]
        result.alone = ops.index("import") if "import" in ops else len(ops)
        result.planned -= result.alone
        return result

    def send(self, step: Step) -> tuple[Answer, Answer]:
        match step.op:
            case "copy":
                return Empty(), self.mover.copy(self.left.namespace) or Empty()
            case "import":
                return Empty(), self.move(bool(step["public"])) or Empty()
            case "lists":
                return None, None
        answers = super().send(step)
        # An import stores events in larger batches, so Steadfast's first page can be the only one.
        first = self.right.first_pages.get(step.name)
        if first and not first.page.next_page_token:
            for side in self.sides:
                side.first_pages.pop(step.name, None)
        return answers

    def is_busy(self) -> bool:
        """The task of an update that was sent again began later on Steadfast, and so times out later."""
        waits = [[side.run(name).has_speculative_task for name in self.left.workflows] for side in self.sides]
        return waits[0] != waits[-1] or super().is_busy()

    def rest(self) -> None:
        """Without a twin, nothing shows which state Temporal still has to reach."""
        end = time.monotonic() + STEP_LIMIT_S
        read_all(self.left)
        while time.monotonic() < end:
            time.sleep(REST_S * self.pace.slowness)
            if not read_all(self.left) and not self.is_busy():
                return

    def move(self, is_public: bool) -> Refusal | None:
        for _ in range(IMPORTS_MAX):
            self.rest()
            if not can_cut(self.left, is_public):
                raise NoCut
            self.copied = {label: view for label, _, view in self.left.views()}
            calls = {label: one for label, one in self.left.waiting.items() if not one.call.future.done()}
            if not (refusal := self.mover.move(self.left.namespace, is_public)):
                self.switch()
                self.send_again({label: waiting.step for label, waiting in calls.items()})
                return None
            if not read_all(self.left):
                break
        return refusal

    def switch(self) -> None:
        """Gives Steadfast's side the ids and tokens that Temporal has handed out."""
        left, right = self.sides = [self.left, self.right]
        # Sticky queues and the tokens of pages and long polls do not move, so Temporal's side loses them too.
        for name in left.sticky:
            if left.sticky[name] and not left.run(name).has_task:
                left.call("ResetStickyTaskQueue", execution=dict(workflow_id=left.prefix + name))
        for lost in (left.sticky, left.sticky_polled, left.first_pages, left.long_poll_tokens):
            lost.clear()
        for name in REMEMBERED:
            setattr(right, name, deepcopy(getattr(left, name)))
        # Each server has its own form of conflict tokens, so an operator reads the deployment again.
        for name, tokens in right.conflict_tokens.items():
            if f"deployment {name}" in left.records:
                tokens.pop()
        right.workflows = {name: dict.fromkeys(runs, NO_RUN) for name, runs in left.workflows.items()}
        right.schedules = dict.fromkeys(left.schedules)
        for name, activities in left.activities.items():
            right.activities[name] = {}
            for run_id in activities:
                right.read_activity(name, run_id)
        for label, read in left.readers.items():
            assert isinstance(read, partial)
            right.readers[label] = partial(read.func, right, *read.args[1:])
        read_all(right)

    def send_again(self, calls: dict[str, Step]) -> None:
        """Repeats the open calls on both servers, and lets the handler take its Nexus tasks from Steadfast."""
        for label, step in calls.items():
            self.left.waiting.pop(label).call.future.cancel()
            if step.op != "solo_watch":
                for side in (self.right, self.left):
                    PLAYERS[step.op](side, step, label)
        for workflow, operation in list(self.left.nexus_tasks):
            if play_nexus.is_held(self.left, workflow, operation):
                play_nexus.poll(self.right, Step("nexus_poll", workflow, dict(id=operation)), "")
            else:
                del self.left.nexus_tasks[workflow, operation]
        # The handler keeps the callback tokens that Temporal has given it.
        self.right.nexus_starts = dict(self.left.nexus_starts)

    def settle(self, step: Step, left: Answer, right: Answer) -> tuple[list[Difference], set[Known], list[Difference]]:
        if step.op in ("copy", "import") and isinstance(right, Refusal):
            return list(self.pair.answers(step.op, step.name, left, right)), set(), []
        lists = LISTS if step.op in ("import", "lists") else {}
        for side in self.sides:
            side.readers |= {label: partial(read_list, side, read) for label, read in lists.items()}
            if lists:
                side.refresh_records()
        try:
            return super().settle(step, left, right)
        finally:
            for side in self.sides:
                for label in lists:
                    del side.readers[label]
                    side.records.pop(label, None)

    def differences(self, step: Step, left: Answer, right: Answer) -> list[Difference]:
        if self.right not in self.sides:
            return []
        found = super().differences(step, left, right)
        return [*found, *self.inexact_copies()] if step.op == "import" else found

    def inexact_copies(self) -> Iterator[Difference]:
        """Compares times and ids in full, where Temporal still shows what the import has read."""
        exact, ours = Exact(self.left), {label: view for label, _, view in self.right.views()}
        pairs: list[tuple[str, str, str, Message, Message]] = []
        for label, _, view in self.left.views():
            # Steadfast derives the routing of a queue from the deployments, so its time is no copy.
            if view is self.copied.get(label) and view.title != "routing" and (twin := ours.get(label)):
                pairs.append((view.title, label, "description", view.described, twin.described))
                pairs += [
                    (kind_of(x), label, f"event {x.event_id}", x, y)
                    for x, y in zip(view.events, twin.events, strict=False)
                ]
        for key, task in self.left.nexus_tasks.items():
            again = self.right.nexus_tasks.get(key, type(task)())
            if task.request.start_operation.request_id != again.request.start_operation.request_id:
                yield Difference("repeated Nexus call", str(task.request), str(again.request), key[0], forks=True)
        for kind, label, where, theirs, mine in pairs:
            x, y = dict(exact.leaves(theirs)), dict(exact.leaves(mine))
            for path in (path for path in x if path in y and x[path] != y[path] and not DERIVED.search(path)):
                yield Difference(re.sub(r"\[\d+\]", "", f"copy of {kind}{path}"), x[path], y[path], label, where + path)
