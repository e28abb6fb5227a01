"""Chooses steps from a seed and from what Temporal shows. Has the generators of standalone activities and schedules."""

from collections.abc import Iterator
from dataclasses import replace
from random import Random

from side import Side
from steps import Step
from views import SCHEDULED

# A weight, an operation and a name.
Choice = tuple[float, str, str]
# For each operation: its options, each with its values.
Options = dict[str, dict[str, str]]

ACTIVITY = dict(retry="fast fast slow once", limit="all try beat", priority="2", soon="all try beat queue")
ACTIVITY_ANSWERS: Options = {
    "act_complete": dict(by_id="1"),
    "act_fail": dict(by_id="1", final="flag type", beat="1", delay="1"),
    "act_cancel": dict(by_id="1"),
    "act_beat": dict(by_id="1"),
}
STANDALONE: Options = {
    **ACTIVITY_ANSWERS,
    "solo_start": dict(
        ACTIVITY,
        request="r1 r2",
        attr="1",
        conflict="FAIL USE_EXISTING",
        reuse="ALLOW_DUPLICATE ALLOW_DUPLICATE_FAILED_ONLY REJECT_DUPLICATE",
    ),
    "solo_cancel": dict(request="c1", run="1 2"),
    "solo_terminate": dict(request="t1", run="1 2"),
    "solo_result": dict(run="1 2"),
}
OVERLAP = "SKIP BUFFER_ONE BUFFER_ALL CANCEL_OTHER TERMINATE_OTHER ALLOW_ALL"
DEFINITION = dict(
    overlap=OVERLAP,
    spec="weekdays rare",
    exclude="1",
    zone="America/New_York Asia/Tokyo",
    due="1",
    careful="1",
    paused="1",
    left="0 1 2",
    memo="1",
    attr="1",
    own_attr="1 2",
    retry="fast",
    priority="2",
)
SCHEDULES: Options = {
    "sched_create": dict(DEFINITION, request="c1"),
    "sched_update": dict(DEFINITION, token="first last", request="u1"),
    "sched_trigger": dict(overlap=OVERLAP, request="p1"),
    "sched_backfill": dict(overlap=OVERLAP, more="1 2", request="p2"),
    "sched_times": dict(day="29 68 306 363"),
    "sched_end": dict(last="1"),
    "finish": dict(empty="1"),
}
# So many steps fit between the start of a time-out and its end.
STEPS_BEFORE_TIME_OUT = 5


class Generator:
    options: Options
    option_chance = 0.22
    length: int

    def __init__(self, seed: int, side: Side) -> None:
        self.random, self.side = Random(seed), side
        self.taste: dict[str, float] = {}  # Each seed likes other steps.
        self.banned: set[str] = set()  # options that the next step must not have

    def __len__(self) -> int:
        return self.length

    def __iter__(self) -> Iterator[Step]:
        waited = 0
        for _ in range(self.length):
            waited = 0 if self.side.deadline() is None else waited + 1
            # Two time-outs would race.
            self.banned = {"soon", "due"} if waited else set()
            if waited > self.random.randint(1, STEPS_BEFORE_TIME_OUT):
                waited = 0
                yield self.end_wait()
            else:
                yield self.step()

    def step(self) -> Step:
        raise NotImplementedError

    def end_wait(self) -> Step:
        return Step("expire")

    def pick(self, choices: list[Choice]) -> Step:
        random = self.random
        weights = [weight * self.taste.setdefault(op, random.choice([0.3, 1, 1, 3])) for weight, op, _ in choices]
        _, op, name = random.choices(choices, weights)[0]
        args = {
            key: random.choice(values.split())
            for key, values in self.options.get(op, {}).items()
            if random.random() < self.option_chance and key not in self.banned
        }
        if "soon" in args:
            self.banned.add("soon")
            if args["soon"] in ("run", "all"):
                args.pop("eager", None)  # The time-out of the first task would end at the same moment.
                # Temporal drops a task that has waited for longer than the run's time-out, so such runs begin at once.
                args = {key: value for key, value in args.items() if key != "wait" and value != "slow"}
        return Step(op, name, args)


class Activities(Generator):
    options = STANDALONE
    length = 16

    def step(self) -> Step:
        activity = self.side.activity("p")
        weights = dict(
            solo_start=1, solo_cancel=0.8, solo_terminate=0.4, solo_result=0.5, **dict.fromkeys(ACTIVITY_ANSWERS, 0.3)
        )
        if not activity or not activity.is_open:
            weights.update(solo_start=8)
        elif activity.is_ready:
            weights.update(act_poll=8)
        else:
            weights.update(act_complete=1, act_fail=3, act_cancel=1, act_beat=2)
        # Temporal 1.31 drops the heartbeat of a failure, and takes answers by id only in a running first attempt.
        self.banned.add("beat")
        if activity and (activity.described.info.run_state == SCHEDULED or activity.described.info.attempt > 1):
            self.banned.add("by_id")
            if not self.side.activity_tokens:
                weights.update(act_complete=0)
        return self.pick([(weight, op, "p") for op, weight in weights.items()])


class Schedules(Generator):
    options = SCHEDULES
    option_chance = 0.35
    length = 10
    hour = 12

    def step(self) -> Step:
        side = self.side
        weights = dict(
            create=0.2 if side.schedules.get("s") else 60,
            update=1.5,
            trigger=3,
            backfill=2,
            pause=0.6,
            unpause=0.6,
            times=0.5,
            delete=0.1,
            end=5 * any(side.run(name).is_open for name in side.workflows),
        )
        step = self.pick([(weight, "sched_" + op, "s") for op, weight in weights.items()])
        if step.op in ("sched_trigger", "sched_backfill"):
            self.hour += 4  # Temporal confuses two actions that have the same workflow id.
            step.args["hour"] = str(self.hour)
        if step["token"] == "first":
            step.args.pop("request", None)  # No client gives the id of a dropped update to another one.
        if step.op == "sched_end" and self.random.random() < 0.85:
            end = self.pick([(3, "finish", "-"), (3, "fail", "-"), (1, "continue", "-"), (1, "cancelled", "-")])
            return replace(step, commands=(end,))
        return step
