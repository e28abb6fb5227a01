"""Chooses the steps of rare calls. Each seed plays one kind of them."""

from dataclasses import replace
from itertools import permutations

from generate import SCHEDULES, STANDALONE, Activities, Choice, Generator, Options, Schedules
from generate_workflows import OPTIONS, Workflows
from options import FAILURE_KINDS, NO_VALUES, RESERVED_QUEUES
from side import Side
from steps import Step, parse_list

NOTHING = " ".join(NO_VALUES)
NAMES = dict(
    queue=" ".join(RESERVED_QUEUES),
    key="WorkflowId RunId ExecutionStatus BuildIds BatcherUser TemporalScheduledById TemporalWorkerDeployment"
    " TemporalWorkerDeploymentVersion TemporalWorkflowVersioningBehavior TemporalPauseInfo TemporalOther",
)
RUN_VALUES = dict(
    NAMES,
    memo=f"{NOTHING} 1,null null,nolist",
    attr=NOTHING,
    blank="input header workflow_type task_queue workflow_task_timeout",
    hollow="input header memo search_attributes retry_policy workflow_type task_queue workflow_task_timeout",
)
ACTIVITY_VALUES = dict(
    queue=NAMES["queue"],
    blank="input header retry_policy activity_type task_queue start_to_close_timeout",
    hollow="input header retry_policy activity_type task_queue start_to_close_timeout heartbeat_timeout priority",
)
ANSWER_VALUES: Options = {
    "act_complete": dict(by_id="1", blank="result", hollow="result"),
    "act_fail": dict(by_id="1", blank="failure", hollow="failure"),
    "act_cancel": dict(by_id="1", blank="details", hollow="details"),
    "act_beat": dict(by_id="1", blank="details", hollow="details"),
}


def extended(options: Options, more: Options) -> Options:
    return {op: options.get(op, {}) | more.get(op, {}) for op in options | more}


class Plain(Workflows):
    """Workflows without sticky queues, queries and time-outs."""

    length = 20

    def __init__(self, seed: int, side: Side) -> None:
        super().__init__(seed, side)
        self.themes, self.names = set(), self.names[:2]


class Twins(Plain):
    """Answers one activity by its id and by its token, with each kind of failure."""

    options = extended(OPTIONS, {"act_fail": dict(kind=" ".join(FAILURE_KINDS))})
    option_chance = 0.5

    def __init__(self, seed: int, side: Side) -> None:
        super().__init__(seed, side)
        self.names = "a"
        self.taste.update(act_fail=6, act_complete=0.5, act_poll=3)

    def client_calls(self, name: str) -> list[Choice]:
        return [(1, "signal", "")] if self.side.run(name).is_open else [(100, "start", "")]

    def activity_calls(self, name: str, careful: bool) -> list[Choice]:
        return [choice for choice in super().activity_calls(name, careful) if choice[2] == "x1"]

    def commands(self, name: str) -> list[Step]:
        if "x1" in self.side.run(name).open_items():
            return [Step("cancel_activity", "x1")] * (self.random.random() < 0.3)
        return [Step("activity", "x1", dict(retry=self.random.choice(["fast", "fast", "slow", "once"])))]

    def last_command(self, name: str) -> list[Step]:
        return []

    def step(self) -> Step:
        self.banned |= {"wait", "limit"}
        return super().step()


class Orders(Twins):
    """Pauses, unpauses, resets, changes and cancels an activity."""

    options = extended(OPTIONS, {"act_options": dict(set="beat attempts interval policy close")})
    option_chance = 0.3
    length = 18
    ORDERS = tuple(permutations(["act_pause", "act_unpause", "act_reset", "act_options", "cancel"]))
    # The activity is queued, runs, backs off, or runs its second attempt.
    STATES = (
        "activity x1",
        "activity x1 retry=slow; act_poll a id=x1; act_beat a id=x1",
        "activity x1 retry=slow; act_poll a id=x1; act_beat a id=x1; act_fail a id=x1",
        "activity x1; act_poll a id=x1; act_fail a id=x1; act_poll a id=x1",
    )

    def __init__(self, seed: int, side: Side) -> None:
        super().__init__(seed, side)
        self.themes = {"operator"}
        order, state = divmod(seed // len(KINDS), len(self.STATES))
        self.opening = parse_list("start a; poll a; complete a | " + self.STATES[state])
        # 77 and the number of orders have no common factor, so that neighbouring seeds differ from the first call on.
        self.plan = list(self.ORDERS[77 * order % len(self.ORDERS)])
        self.planned = ""

    def pick(self, choices: list[Choice]) -> Step:
        return super().pick([(1, self.planned, "x1")] if self.planned else choices)

    def step(self) -> Step:
        self.planned = "" if self.opening or not self.plan else self.plan.pop(0)
        if self.planned == "cancel":
            self.opening = parse_list("signal a; poll a; complete a | cancel_activity x1")
        elif self.planned not in self.operations(self.side.run("a")):
            self.planned = ""
        return self.opening.pop(0) if self.opening else super().step()


class Repeating(Generator):
    """Sends earlier requests again, mostly after their target has ended."""

    REPEATED = ("start", "signal", "cancel", "solo_start", "solo_cancel", "solo_terminate", "sched_")

    def __init__(self, seed: int, side: Side) -> None:
        super().__init__(seed, side)
        self.sent: list[Step] = []
        self.taste.update(terminate=10, finish=5, solo_terminate=5, act_complete=5, sched_delete=10)

    def has_ended(self, name: str) -> bool:
        activity = self.side.activity(name)
        return not (self.side.run(name).is_open or self.side.schedules.get(name) or (activity and activity.is_open))

    def step(self) -> Step:
        side = self.side
        # A refused call makes Temporal forget open updates and an attempt to close.
        if self.sent and not side.unanswered("update", "update_start") and side.deadline() is None:
            old = self.random.choice(self.sent[-4:])
            if not side.is_closing(old.name) and self.random.random() < (0.6 if self.has_ended(old.name) else 0.2):
                return old
        self.banned |= {"soon", "due", "token"}
        step = super().step()
        if step.op.startswith(self.REPEATED) and step.op not in ("sched_end", "sched_times", "sched_delete"):
            step = replace(step, args=dict(step.args, request=f"r{len(self.sent)}"))
            self.sent.append(step)
        return step


class RepeatedWorkflows(Repeating, Plain):
    pass


class RepeatedActivities(Repeating, Activities):
    pass


class RepeatedSchedules(Repeating, Schedules):
    pass


class WorkflowValues(Plain):
    """Sends empty and null values, and reserved names."""

    option_chance = 0.12
    options = extended(
        OPTIONS,
        {
            **ANSWER_VALUES,
            **dict.fromkeys(["start", "update_start", "child", "continue"], RUN_VALUES),
            "signal_start": dict(RUN_VALUES, blank="signal_name signal_input input", hollow="signal_input memo"),
            "signal": {"blank": "signal_name input", "hollow": "input", "as": "__temporal_s __stack_trace"},
            "cancel": dict(blank="reason request_id"),
            "terminate": dict(blank="reason details", hollow="details"),
            "activity": ACTIVITY_VALUES,
            "timer": dict(blank="timer_id start_to_fire_timeout", hollow="start_to_fire_timeout"),
            "marker": dict(blank="marker_name details"),
            "upsert": dict(key=NAMES["key"], blank="search_attributes", hollow="search_attributes"),
            "memo": dict(blank="upserted_memo", hollow="upserted_memo"),
            "signal_other": dict(blank="signal_name input namespace execution", hollow="input execution"),
            "cancel_other": dict(blank="workflow_id namespace reason"),
            "finish": dict(blank="result", hollow="result"),
            "fail": dict(blank="failure", hollow="failure"),
            "cancelled": dict(blank="details", hollow="details"),
        },
    )

    def commands(self, name: str) -> list[Step]:
        values = [*NO_VALUES, "1"]
        commands = super().commands(name)
        return [
            replace(one, name=self.random.choice(values)) if one.op in ("upsert", "memo") else one for one in commands
        ]

    def step(self) -> Step:
        step = super().step()
        # Only Temporal refuses this queue, so Steadfast would go on to any other fault of the request.
        if any(command["queue"] == "system" for command in step.commands):
            commands = [
                Step(one.op, one.name, dict(queue="system")) for one in step.commands if one["queue"] == "system"
            ]
            return replace(step, commands=tuple(commands[:1]))
        return Step(step.op, step.name, dict(queue="system", id=step["id"])) if step["queue"] == "system" else step


class ActivityValues(Activities):
    """The same for a standalone activity."""

    options = extended(
        STANDALONE,
        {
            **ANSWER_VALUES,
            # Only Temporal 1.32 retries after a failure that is no application failure.
            "act_fail": {},
            "solo_start": dict(ACTIVITY_VALUES, key=NAMES["key"], attr=NOTHING),
            **dict.fromkeys(["solo_cancel", "solo_terminate"], dict(blank="reason request_id")),
        },
    )


class ScheduleValues(Schedules):
    """The same for the action of a schedule."""

    option_chance = 0.15
    options = extended(SCHEDULES, dict.fromkeys(["sched_create", "sched_update"], RUN_VALUES))


class Pages(Plain):
    """Reads histories with tokens that are old, or of another run, workflow or direction."""

    options = extended(
        OPTIONS,
        {
            "first_page": dict(run="1", back="1"),
            "other_pages": dict(run="1 2", turn="1", of="a b"),
            "close_event": dict(run="1 2", client="old"),
        },
    )
    length = 30

    def client_calls(self, name: str) -> list[Choice]:
        run, has_token = self.side.run(name), name in self.side.first_pages
        reads: list[Choice] = [
            ((1 if has_token else 6) * (len(run.events) > 3), "first_page", ""),
            (4 * has_token, "other_pages", ""),
            (4 * any(not one.is_open for one in self.side.workflows.get(name, {}).values()), "close_event", ""),
        ]
        is_careful = self.side.is_closing(name) or self.side.unanswered("update", "update_start")
        return super().client_calls(name) + ([] if is_careful else reads)


class LongPolls(Activities):
    """Waits for changes of a standalone activity with tokens that are old, or of another run or activity."""

    options = extended(STANDALONE, {"solo_watch": dict(run="1", of="q")})

    def __init__(self, seed: int, side: Side) -> None:
        super().__init__(seed, side)
        self.opening = parse_list("solo_start q; solo_look q; solo_start p; solo_look p")

    def step(self) -> Step:
        self.banned |= {"soon", "limit"}  # An answer may show the state before or after the retry.
        if self.opening:
            return self.opening.pop(0)
        if self.random.random() < 0.4:
            return self.pick([(1, "solo_look", "p"), (2, "solo_watch", "p")])
        return super().step()


KINDS: list[type[Generator]] = [
    RepeatedSchedules,
    Orders,
    WorkflowValues,
    Pages,
    Twins,
    RepeatedWorkflows,
    LongPolls,
    RepeatedActivities,
    ActivityValues,
    ScheduleValues,
]


def rare(seed: int, side: Side) -> Generator:
    return KINDS[seed % len(KINDS)](seed, side)
