"""Chooses the steps of up to three workflows, their clients, their workers and an operator."""

from collections.abc import Iterator

from commands import offered_updates
from generate import ACTIVITY, ACTIVITY_ANSWERS, Choice, Generator, Options
from side import Side
from steps import Step
from views import STARTED, Run, attributes

REUSE = "ALLOW_DUPLICATE ALLOW_DUPLICATE_FAILED_ONLY REJECT_DUPLICATE TERMINATE_IF_RUNNING"
RUN = dict(retry="fast fast slow", memo="1 2", attr="1 2", limit="run all", priority="1 4", soon="run all task task")
START = dict(RUN, reuse=REUSE, conflict="FAIL USE_EXISTING TERMINATE_EXISTING", request="r1 r2")
OPERATOR: Options = {
    "act_pause": dict(by_type="1"),
    "act_unpause": dict(by_type="1", attempts="1", beat="1"),
    "act_reset": dict(by_type="1", keep="1", beat="1", original="1"),
    "act_options": dict(set="beat attempts interval", original="1"),
}
OPTIONS: Options = {
    **ACTIVITY_ANSWERS,
    **OPERATOR,
    "start": dict(START, eager="1", attach="1", wait="delay cron"),
    "signal_start": dict(START, wait="delay cron", request="q1"),
    "update_start": dict(START, request="p1"),
    "signal": dict(request="s1 s2", run="1 2"),
    "cancel": dict(request="r1 r2", run="1 2", first="1 2"),
    "terminate": dict(run="1 2", first="1 2"),
    "update": dict(until="ACCEPTED", first="1"),
    "query": dict(reject="NOT_OPEN NOT_COMPLETED_CLEANLY"),
    "serve": dict(query="fail"),
    "reset": dict(run="1 1 2", back="1 2 3", to="SCHEDULED STARTED", skip="SIGNAL UPDATE SIGNAL,UPDATE"),
    "complete": dict(force="1", take="1", query="fail skip"),
    "activity": dict(ACTIVITY, eager="1"),
    "child": dict(RUN, reuse=REUSE, close="ABANDON REQUEST_CANCEL"),
    "continue": dict(RUN, wait="delay"),
    "signal_other": dict(child="1", run="1 2"),
    "cancel_other": dict(child="1", run="1 2"),
    "fail": dict(final="flag type", delay="1"),
    "answer": dict(failed="1"),
}
ACTIVITIES, TIMERS = ("x1", "x2", "x3"), ("t1", "t2")
THEMES = ("sticky queues", "queries", "time-outs", "operator")


def without_reused_timers(run: Run, commands: list[Step]) -> Iterator[Step]:
    """Temporal can lose a timer that takes the id of one which has ended during the same task."""
    items = run.open_items()
    ended = {
        timer
        for timer in TIMERS
        if timer in items and attributes(run.events[items[timer] - 1]).start_to_fire_timeout.nanos
    }
    for command in commands:
        if command.op == "cancel_timer":
            ended.add(command.name)
        if command.op == "cancel_timer" or command.name not in ended:
            yield command


class Workflows(Generator):
    options = OPTIONS
    length = 40

    def __init__(self, seed: int, side: Side) -> None:
        super().__init__(seed, side)
        self.names = "abc"[: self.random.choice([1, 2, 2, 3])]
        self.themes = {theme for theme in THEMES if self.random.random() < 0.3}
        self.hurry: list[str] = []  # workflows whose task was made for an update, and waits only 5 s for a poll
        if "operator" in self.themes:
            self.taste["activity"] = 5

    def end_wait(self) -> Step:
        if self.side.unanswered("query"):
            return self.step()
        waiting = [name for name in self.names if self.side.run(name).has_speculative_task]
        return Step("poll", waiting[0]) if waiting and "time-outs" not in self.themes else Step("expire")

    def step(self) -> Step:
        side = self.side
        self.hurry = [
            name
            for name in self.names
            if side.run(name).has_speculative_task or (name in self.hurry and side.run(name).has_task)
        ]
        if self.hurry and self.random.random() < 0.6:
            return Step("poll", self.hurry[0])
        if queries := side.unanswered("query"):
            name = queries[0].step.name
        else:
            name = self.random.choices(self.names, [4 if side.run(one).is_open else 1 for one in self.names])[0]
            self.banned.add("query")
        # A refused call makes Temporal forget open updates and an attempt to close, so provoke none then.
        careful = side.is_closing(name) or bool(side.unanswered("update", "update_start"))
        if careful:
            self.banned |= {"first", "child", "to"}
        if "time-outs" not in self.themes:
            self.banned.add("soon")
        if side.run(name).is_from_reset and side.run(name).task.state == STARTED:
            self.banned.add("request")  # The task would hide that Temporal takes a repeated signal.
        if not queries:
            choices = self.client_calls(name) + self.worker_calls(name) + self.activity_calls(name, careful)
        elif side.run(name).is_idle:
            choices = [(1, "serve", "")]
        else:
            choices = [(2, "signal", ""), *self.worker_calls(name)]
        step = self.pick(choices)
        args = dict(step.args, id=step.name) if step.name else step.args
        pending = side.run(name).described.pending_activities
        if step.op == "act_reset" and any(one.paused and one.last_started_time.seconds for one in pending):
            args["keep"] = "1"  # Temporal 1.31 always keeps the pause of a running attempt.
        if step.op == "act_reset" and "keep" in args and any(one.paused for one in pending):
            args.pop("beat", None)  # The servers drop the heartbeat at different times.
        if step.op != "complete":
            return Step(step.op, name, args)
        # Temporal cannot deliver to a sticky queue after it has discarded the first task.
        run = side.run(name)
        can_stick = len(run.events) == run.info.history_length or run.all("WORKFLOW_TASK_COMPLETED")
        if "sticky queues" in self.themes and can_stick and self.random.random() < 0.85:
            args["sticky"] = self.random.choice(["live", "live", "gone", "live" if "soon" in self.banned else "soon"])
            if args["sticky"] == "soon":
                self.banned.add("soon")
        return Step(
            step.op,
            name,
            args,
            tuple(without_reused_timers(side.run(name), self.commands(name) + self.last_command(name))),
        )

    def client_calls(self, name: str) -> list[Choice]:
        run, update = self.side.run(name), f"u{self.random.randint(1, 5)}"
        start, call = (0.4, 1.0) if run.is_open else (3, 0.3)
        choices = [
            (2 * start, "start", ""),
            (start, "signal_start", ""),
            (2 * call, "signal", ""),
            (call / 2, "cancel", ""),
            (call / 3, "terminate", ""),
            (1.2 * (len(run.events) > 3), "reset", ""),
        ]
        if not self.side.is_closing(name):
            choices += [(start / 2, "update_start", update), (1.5 * call, "update", update)]
        if "queries" in self.themes and self.side.deadline() is None:
            choices.append((3, "query", ""))
        # Temporal would drop a task that waits in the sticky queue.
        if self.side.sticky.get(name) and not run.has_task and len(run.events) == run.info.history_length:
            choices.append((call / 2, "unstick", ""))
        return choices

    def worker_calls(self, name: str) -> list[Choice]:
        run = self.side.run(name)
        # From the fourth attempt on, a random time is added to the time-out.
        is_random = run.task.attempt >= 4 and run.described.execution_config.default_workflow_task_timeout.seconds < 60
        held = name in self.side.tasks
        return [
            (14 * (run.has_task and not is_random), "poll", ""),
            (10 * held, "complete", ""),
            (1.2 * held, "fail_task", ""),
        ]

    def activity_calls(self, name: str, careful: bool) -> list[Choice]:
        run = self.side.run(name)
        pending = {activity.activity_id for activity in run.described.pending_activities}
        choices: list[Choice] = [(5, "act_poll", activity) for activity in run.ready_activities()]
        for activity in ACTIVITIES:
            weight = (0.03, 0.15, 1.5)[(activity in pending) + ((name, activity) in self.side.activity_tokens)]
            if not careful:
                choices += [(weight, op, activity) for op in ACTIVITY_ANSWERS]
            elif weight > 1:
                choices.append((weight, "act_complete", activity))
            # On Temporal, even a call without an effect stores a speculative task.
            if "operator" in self.themes and len(run.events) == run.info.history_length:
                weight = 2 if run.is_open and activity in pending else 0 if careful else 0.03
                choices += [(weight, op, activity) for op in self.operations(run)]
        return choices

    def operations(self, run: Run) -> list[str]:
        ops = list(OPERATOR)
        if self.side.deadline() is not None:
            ops.remove("act_pause")  # Temporal 1.31 loses a time-out that ends during a pause.
        if any(
            one.attempt > 1 and not one.last_attempt_complete_time.seconds for one in run.described.pending_activities
        ):
            ops.remove("act_options")  # Temporal would move the retry to the year 1970.
        return ops

    def commands(self, name: str) -> list[Step]:
        random, items = self.random, self.side.run(name).open_items()
        # The run's time-out limits those of all its activities, which would then race.
        ends_soon = 0 < self.side.run(name).described.execution_config.workflow_run_timeout.seconds < 60
        if ends_soon:
            self.banned |= {"wait", "delay", "retry"}
        task, chosen = self.side.tasks[name], []
        for update in offered_updates(task):
            # Temporal does not store the rejection of an update that a reset has applied again.
            is_new = any(offer.protocol_instance_id == update for offer in task.messages)
            replies = ["accept", "accept answer"] * 4 + (["reject"] * 4 + [""] if is_new else [])
            chosen += [Step(op, update) for op in random.choice(replies).split()]
        for _ in range(random.choice([0, 0, 1, 1, 2, 3]) + ("operator" in self.themes)):
            named = {command.name for command in chosen}
            choices = [(0.5, op, random.choice(["1", "2", "null"])) for op in ("marker", "upsert", "memo")]
            choices += [(2, "answer", item) for item in items if item.startswith("u") and item not in named]
            for item in TIMERS if ends_soon else ACTIVITIES + TIMERS:
                op, used = "timer" if item in TIMERS else "activity", item in items or item in named
                choices += [(0.03 if used else 1, op, item), (1.5 if used else 0.01, "cancel_" + op, item)]
            chosen.append(self.pick(choices))
            if chosen[-1]["eager"]:
                chosen[-1].args.pop("limit", None)  # Its time-out would race with the other commands.
        return chosen

    def last_command(self, name: str) -> list[Step]:
        """Chooses at most one command with a later effect, because two would race."""
        if self.random.random() > 0.55:
            return []
        other = self.random.choice([one for one in self.names if one != name] * 6 + [name])
        choices: list[Choice] = [
            (1.2, "continue", "-"),
            (1, "finish", "-"),
            (1.2, "fail", "-"),
            (0.4, "cancelled", "-"),
        ]
        if self.side.unanswered("query"):
            # A new workflow task would race with the task of the query.
            choices = [(1, "finish", "-"), (3, "marker", "1")]
        else:
            choices += [(0.3 if other == name else 4, "child", other), (1, "cancel_other", other)]
            choices += [(1, "short_timer", "t2"), (0.5, "short_activity", "x3")]
            # Temporal delivers a signal to a closing workflow after a random time.
            choices.append((0 if self.side.is_closing(other) else 1.5, "signal_other", other))
        command = self.pick(choices)
        if command["reuse"] == "TERMINATE_IF_RUNNING" and (
            other == name or self.side.run(name).described.pending_children
        ):
            del command.args["reuse"]  # The end of the old run would race with the start of the new one.
        return [command]


class Pauses(Workflows):
    """Workflows that an operator pauses now and then."""

    options = dict(OPTIONS, pause=dict(request="p1", run="1"), unpause=dict(request="p1", run="1"))
    length = 30

    def __init__(self, seed: int, side: Side) -> None:
        super().__init__(seed, side)
        # Temporal 1.31 dispatches an activity that is reset during a pause.
        self.themes -= {"time-outs", "operator"}
        self.taste.update(poll=3, complete=3, pause=3, unpause=1)

    def client_calls(self, name: str) -> list[Choice]:
        run = self.side.run(name)
        # Temporal 1.32 treats a pending workflow task in another way than 1.31, which also fails before the first one.
        can_pause = run.is_idle and bool(run.task_queue() or not run.is_open)
        pause, unpause = (0.5, 3) if run.is_paused else (8 if run.is_open else 0.2, 0.3)
        own: list[Choice] = [(pause * can_pause, "pause", ""), (unpause, "unpause", "")]
        # A refused call makes Temporal forget open updates.
        is_careful = self.side.is_closing(name) or self.side.unanswered("update", "update_start")
        return super().client_calls(name) + ([] if is_careful else own)
