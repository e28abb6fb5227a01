"""Puts an import among the steps of another generator, at a point that the seed chooses."""

from collections.abc import Iterator
from random import Random

from generate import Generator
from side import Side
from steps import Step
from views import STARTED

# So many steps at least are planned after the import.
STEPS_AFTER = 3
# How often a first pass copies the namespace some steps earlier, and how often the import has only the public API.
FIRST_PASS_CHANCE, PUBLIC_CHANCE = 0.4, 0.3
# No API of Temporal shows the request ids of these calls, and only the AdminService shows those of signals.
HIDDEN_REQUESTS = ("solo_", "sched_", "cancel")
ADMIN_REQUESTS = ("signal",)


def can_cut(side: Side, is_public: bool) -> bool:
    """Returns whether all that is open either moves, or can be sent again."""
    if side.unanswered("query") or any(task.messages or task.queries for task in side.tasks.values()):
        return False
    for name in side.workflows:
        run = side.run(name)
        # Steadfast hands such a task out from the normal queue, and so with the whole history.
        is_sticky = run.has_task and run.task_queue().endswith(("live", "gone") if run.has_speculative_task else "live")
        # Temporal keeps an attempt to close only in memory. The public API hides the events behind a running task.
        if is_sticky or side.is_closing(name) or (is_public and run.is_open and run.task.state == STARTED):
            return False
    return True


class WithCut:
    def __init__(self, generator: Generator, seed: str) -> None:
        random, self.generator = Random(seed), generator
        self.cut = random.randint(1, len(generator) - STEPS_AFTER)
        self.first_pass = random.randint(1, self.cut) if random.random() < FIRST_PASS_CHANCE else None
        self.wants_public = random.random() < PUBLIC_CHANCE

    def __len__(self) -> int:
        return len(self.generator) + 2 + (self.first_pass is not None)

    def __iter__(self) -> Iterator[Step]:
        side, steps, sent = self.generator.side, iter(self.generator), []
        for number, step in enumerate(steps, 1):
            sent.append(step)
            yield step
            if number == self.first_pass:
                yield Step("copy")
            if number >= self.cut and can_cut(side, is_public=False):
                break
        else:
            return
        is_public = self.wants_public and can_cut(side, is_public=True)
        yield Step("import", args=dict(public="1") if is_public else {})
        hidden = HIDDEN_REQUESTS + ADMIN_REQUESTS * is_public
        lost = {(step.name, step["request"]) for step in sent if step["request"] and step.op.startswith(hidden)}
        polled = {version for versions in side.workers.values() for version in versions}
        for step in steps:
            # Two checks of a deployment ask for recent pollers and tasks, which only the source has seen.
            if polled and step.op in ("dep_current", "dep_ramp"):
                step.args["force"] = "1"
            is_guarded = step.op == "dep_delete_version" and step.name in polled
            if not is_guarded and not (step.op.startswith(hidden) and (step.name, step["request"]) in lost):
                yield step
        yield Step("lists")
