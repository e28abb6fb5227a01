"""Chooses the steps of two workflows, the workers of several versions, and the operator of their deployments."""

from dataclasses import replace

from generate import Choice, Generator, Options
from side import Side
from steps import Step

ACTIVITY = "x1"
ROUTING = dict(token="first last last", by="other", force="1", early="1", form="old")
OVERRIDE = dict(form="old both")
OPTIONS: Options = {
    "dep_current": ROUTING,
    "dep_ramp": ROUTING,
    "dep_manager": dict(token="first last", by="other"),
    "dep_create": dict(request="r1"),
    "dep_create_version": dict(request="r1"),
    "dep_delete_version": dict(force="1", form="old", by="other"),
    "dep_metadata": dict(remove="k1 k2", form="old", by="other"),
    "start": dict(OVERRIDE, retry="fast", eager="1"),
    "signal_start": OVERRIDE,
    "options": OVERRIDE,
    "reset": dict(back="1 2"),
    "complete": dict(force="1", take="1"),
    "activity": dict(eager="1"),
    "child": dict(retry="fast"),
    "continue": dict(onto="AUTO_UPGRADE", retry="fast"),
}
# How often a step sets an override.
OVERRIDE_CHANCES = dict(start=0.2, signal_start=0.3, reset=0.25, options=1)


class Deployments(Generator):
    options = OPTIONS
    length = 32

    def __init__(self, seed: int, side: Side) -> None:
        super().__init__(seed, side)
        random = self.random
        self.names = "ab"[: random.choice([1, 2])]
        self.versions = ["d1", "d2", *random.choice([[], [], ["d3"], ["e1"]])]
        self.modes = random.choice([["PINNED"], ["AUTO_UPGRADE"], ["PINNED", "AUTO_UPGRADE"]]) * 8 + [""]
        self.is_sticky = random.random() < 0.3
        self.administration = random.choice([0.3, 0.3, 3])
        # Most cases begin as a team does: with workers and a current version.
        queues = [(name, item) for name in self.names for item in ({}, dict(id=ACTIVITY))]
        self.opening = [
            Step("join", name, dict(item, v=version))
            for version in self.versions[:2]
            for name, item in queues
            if random.random() < (0.5 if item else 0.85)
        ] + [Step("dep_current", "d1")]
        if random.random() < 0.15:
            self.opening.clear()
        self.taste.update(dict.fromkeys(["poll", "complete"], 1))
        self.length += len(self.opening)

    def step(self) -> Step:
        side, random = self.side, self.random
        if self.opening:
            return self.opening.pop(0)
        if queries := side.unanswered("query"):
            return Step("serve", queries[0].step.name)
        name = random.choice(self.names)
        step = self.pick(self.operator_calls() + self.workflow_calls(name))
        args = step.args
        if random.random() < OVERRIDE_CHANCES.get(step.op, 0):
            # The servers differ on purpose in a pin during a transition, and in an old form that changes nothing.
            info = side.run(name).info.versioning_info
            versions = [] if step.op == "options" and info.HasField("version_transition") else self.versions
            args["pin"] = random.choice([*versions, "auto", *["none"] * (step.op in ("options", "reset"))])
            if step.op == "options" and info.HasField("versioning_override"):
                args.pop("form", None)
            if step.op == "start" and args["pin"] != "auto":
                args.pop("eager", None)  # Steadfast gives a pinned task only to its version.
        else:
            args = {key: value for key, value in args.items() if key != "form" or step.op not in OVERRIDE_CHANCES}
        if len(step.name) == 1:
            args.pop("early", None)  # Temporal would create the deployment also for a call that it refuses.
        match step.op:
            case "join":
                args = dict(random.choice([{}, dict(id=ACTIVITY)]), v=random.choice(self.versions))
            case "dep_ramp":
                args["share"] = random.choice("0 30 30 60 100 100".split() if step.name[1:] else "0 0 0 30 101".split())
            case "dep_manager":
                args["to"] = random.choice(["self", "other", ""])
            case "dep_metadata" if random.random() < 0.8:
                args["set"] = random.choice(["k1", "k2"])
            case "act_poll" | "act_complete" | "act_fail":
                args["id"] = ACTIVITY
            case "complete":
                return self.completion(step)
        return replace(step, args=args)

    def operator_calls(self) -> list[Choice]:
        version = self.random.choice(self.versions)
        routed = version[0] if self.random.random() < 0.2 else version
        # No worker ever polls with build 9, so it can be deleted.
        other = self.random.choice([version, "d9"])
        rare = dict(create_version=0.5, delete_version=0.6, metadata=0.4, current=0.2)
        whole = dict(manager=0.3, create=0.3, delete=0.2, list=0.2)
        return [
            (2.2, "dep_current", routed),
            (1.3, "dep_ramp", routed),
            *((self.administration * weight, "dep_" + op, other) for op, weight in rare.items()),
            *((self.administration * weight, "dep_" + op, version[0]) for op, weight in whole.items()),
        ]

    def workflow_calls(self, name: str) -> list[Choice]:
        side, run = self.side, self.side.run(name)
        held, is_running = name in side.tasks, (name, ACTIVITY) in side.activity_tokens
        is_running &= any(one.last_started_time.seconds > 0 for one in run.described.pending_activities)
        weights = dict(
            join=0.8 if side.workers else 8,
            start=0.1 if run.is_open else 8,
            signal_start=0.1 if run.is_open else 1,
            signal=5 * (run.is_open and run.is_idle),
            query=0.6 * (run.is_open and run.is_idle and not run.info.versioning_info.HasField("versioning_override")),
            options=1.3 if run.is_open else 0.05,
            terminate=0.2 * run.is_open,
            reset=0.8 * (len(run.events) > 3),
            poll=12 * run.has_task,
            complete=10 * held,
            fail_task=0.8 * held,
            act_poll=4 * bool(run.ready_activities()),
            act_complete=2 * is_running,
            act_fail=is_running,
        )
        return [(weight, op, name) for op, weight in weights.items()]

    def completion(self, step: Step) -> Step:
        random, run, args = self.random, self.side.run(step.name), step.args
        if mode := random.choice(self.modes):
            args["mode"] = mode
        if random.random() < 0.06:
            args["as"] = random.choice([*self.side.workers.get(step.name, ()), "none"])
        elif self.is_sticky:
            args["sticky"] = "live"
        commands = []
        if not run.described.pending_activities and ACTIVITY not in run.open_items() and random.random() < 0.45:
            commands.append(self.pick([(1, "activity", ACTIVITY)]))
        if random.random() < 0.35:
            others = [name for name in self.names if not self.side.run(name).is_open]
            ends: list[Choice] = [(3, "continue", "-"), (1, "finish", "-"), (1.5, "fail", "-")]
            commands.append(self.pick(ends + [(8, "child", other) for other in others if other != step.name]))
            # Only Steadfast counts the activity of a closing run as a recent task of its queue.
            commands = commands if commands[-1].op == "child" else commands[-1:]
        return replace(step, commands=tuple(commands))
