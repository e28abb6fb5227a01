"""Chooses the steps of a workflow `a` that calls Nexus operations, their handler, and its workflow `h`."""

from dataclasses import replace

from generate import Choice, Generator, Options
from play_nexus import due_call, is_held
from side import Side
from steps import Step
from views import NEAR_S, SCHEDULED, seconds

OPERATIONS = ("n1", "n2")
ERRORS = (
    "BAD_REQUEST NOT_FOUND NOT_IMPLEMENTED CONFLICT UNAUTHORIZED UNAVAILABLE RESOURCE_EXHAUSTED UPSTREAM_TIMEOUT ODD"
)
# After five errors in a row, Temporal's circuit breaker holds the calls to an endpoint for a minute.
MOST_ERRORS = 4
OPTIONS: Options = {
    "endpoint_create": dict(text="1"),
    "endpoint_update": dict(text="1", queue="nexus2", version="1 2", namespace="missing"),
    "endpoint_delete": dict(version="1 2"),
    "start": dict(limit="run", retry="fast"),
    "handle": dict(retry="fast", conflict="FAIL TERMINATE_EXISTING"),
    "reset": dict(back="1 2", skip="NEXUS", run="1"),
    "complete": dict(force="1"),
    "nexus": dict(header="Key Key Key Request-Timeout", long="all queue try", limit="all queue try try", soon="try"),
    "nexus_complete": dict(link="event other", empty="1"),
    "nexus_accept": dict(link="event event other"),
    "nexus_fail": dict(form="old", canceled="1", details="1", final="flag"),
    "nexus_error": dict(form="old", retry="RETRYABLE NON_RETRYABLE", details="1"),
    "finish": dict(empty="1"),
    "fail": dict(final="flag"),
}


class Nexus(Generator):
    options = OPTIONS
    length = 36

    def __init__(self, seed: int, side: Side) -> None:
        super().__init__(seed, side)
        self.errors = 0
        self.taste.update(dict.fromkeys(["poll", "complete", "nexus_poll", "reset"], 1))

    def step(self) -> Step:
        if not self.side.endpoints:
            return Step("endpoint_create", "e")
        choices = self.endpoint_calls() + self.workflow_calls("a") + self.workflow_calls("h")
        for operation in OPERATIONS:
            choices += self.handler_calls(operation)
        step = self.pick(choices)
        if step.op == "handle":
            return Step(step.op, "h", dict(step.args, of="a", id=step.name))
        if step.op == "nexus_error":
            self.errors += 1
            step.args["type"] = self.random.choice(ERRORS.split())
        if step.op.startswith("nexus_"):
            return Step(step.op, "a", dict(step.args, id=step.name))
        return replace(step, commands=tuple(self.commands(step.name))) if step.op == "complete" else step

    def endpoint_calls(self) -> list[Choice]:
        choices: list[Choice] = [
            (0.1 if self.side.records else 30, "endpoint_create", "e"),
            (0.1, "endpoint_list", "e"),
        ]
        # A call that is under way keeps its target on Temporal.
        if not any(due_call(self.side, "a", operation) for operation in OPERATIONS):
            choices += [(0.4, "endpoint_update", "e"), (0.2, "endpoint_delete", "e")]
        return choices

    def workflow_calls(self, name: str) -> list[Choice]:
        run, held = self.side.run(name), name in self.side.tasks
        # The request to cancel does not show which run has sent it.
        cancels = any(one.cancellation_info.state == SCHEDULED for one in run.operations().values())
        can_reset = len(run.events) > 4 and not cancels
        return [
            (30 * (name == "a" and not run.is_open), "start", name),
            (10 * run.has_task, "poll", name),
            (8 * held, "complete", name),
            (0.4 * held, "fail_task", name),
            ((2 if name == "a" else 6) * (run.is_open and run.is_idle), "signal", name),
            (0.2 * run.is_open, "cancel", name),
            ((0.1 if name == "a" else 0.7) * run.is_open, "terminate", name),
            ((0.8 if run.operations() or name == "h" else 0.2) * can_reset, "reset", name),
        ]

    def handler_calls(self, operation: str) -> list[Choice]:
        side, key = self.side, ("a", operation)
        choices: list[Choice] = []
        if due_call(side, *key) and not is_held(side, *key):
            choices.append((10, "nexus_poll", operation))
        if key in side.nexus_tasks:
            answers = dict(complete=1.2, accept=6, fail=1.2, error=2.5 * (self.errors < MOST_ERRORS))
            choices += [(weight, "nexus_" + answer, operation) for answer, weight in answers.items()]
        # Two callbacks would race.
        callbacks, pending = str(side.run("h").described.callbacks), side.run("a").operations()
        is_taken = side.run("h").is_open and any(f"{other}-step" in callbacks for other in {*pending} - {operation})
        if key in side.nexus_starts and not is_taken:
            label = side.nexus_starts[key].payload.data.decode().strip('"')
            is_new = f"{operation}-{label}" not in callbacks
            choices.append((4 if is_new and operation in pending else 0.2, "handle", operation))
        return choices

    def commands(self, name: str) -> list[Step]:
        ends = dict(finish=3, fail=2, cancelled=1.5, **{"continue": 1.5})
        end = self.pick([(weight, op, "-") for op, weight in ends.items()])
        if name == "h":
            # Two completions would race.
            return [end] if self.random.random() < 0.8 else []
        run, chosen = self.side.run(name), []
        known = [one.operation for one in run.all("NEXUS_OPERATION_SCHEDULED")]
        for operation in OPERATIONS:
            pending = run.operations().get(operation)
            if pending:
                # Temporal sends no cancel shortly before a time-out, and a cancel before the start stops that time-out.
                ends_soon = 0 < seconds(pending.start_to_close_timeout) < NEAR_S
                chance, op = 0 if ends_soon else 0.05 if pending.HasField("cancellation_info") else 0.45, "cancel_nexus"
            elif operation in known and self.random.random() < 0.1:
                chance, op = 1, "cancel_nexus"
            else:
                chance, op = 0.85 if operation == OPERATIONS[0] else 0.3, "nexus"
            if self.random.random() < chance:
                chosen.append(self.pick([(1, op, operation)]))
                if chosen[-1]["limit"] == "all":
                    chosen[-1] = Step(op, operation, dict(limit="all"))  # It would limit the other time-outs too.
                # Two operations that end at once would race.
                if chosen[-1]["limit"] or not self.side.records:
                    return chosen[-1:]
        return chosen + [end] * (self.random.random() < 0.08)
