"""Workflows of the official SDKs wait on one server, move, and end on Steadfast with the same results."""

import time
from collections.abc import Callable

from api import PATIENCE_S, Access, Api, wait_for, wait_until
from crowd import require_same, snapshot
from features import Features
from parked import RESULTS, Waits
from rig import Cluster, Move, Rig, Temporal
from workers import PROGRAMS, Workers

# Timers, back-offs and time-outs take this long. Parking and moving need less than half of it.
WAIT_S = 25
# One for each kind of wait, a child, two links of the chain and a second attempt.
RUNS_OF_AN_SDK = len(RESULTS) + 4
# A pinned workflow, a Nexus operation's caller and handler, and the schedule's workflow.
RUNS_OF_FEATURES = 4


class Story:
    def __init__(self, rig: Rig, sdks: list[str], namespace: str) -> None:
        self.workers = Workers(rig, sdks, namespace)
        self.features = Features(self.workers)
        self.waits = [Waits(self.workers, sdk, WAIT_S * (2 if rig.is_long else 1)) for sdk in sdks]
        self.first_due = 0.0

    def park(self, api: Api) -> None:
        self.workers.start(api.access)
        self.features.park(api)
        self.workers.wait_for_polls(api)
        self.first_due = time.monotonic() + self.waits[0].wait_s - 1
        for waits in self.waits:
            waits.start(api)
        for waits in self.waits:
            waits.wait_until_parked(api)
        # Temporal's lists lag.
        runs = RUNS_OF_AN_SDK * len(self.waits) + RUNS_OF_FEATURES
        wait_for(lambda: min(api.count(), runs), runs, "the number of runs")

    def stop_workers(self, api: Api) -> None:
        self.workers.kill()
        self.features.park_without_workers(api)
        for waits in self.waits:
            waits.buffer_a_signal(api)

    def move(self, move: Move, source: Api, target: Api) -> None:
        """Copies the rest, and releases. If a wait ends at the source meanwhile, it repeats as an operator would."""
        while True:
            try:
                move.run("--pause-schedules").succeeded()
                require_same(snapshot(target), snapshot(source))
                move.run("--release").succeeded()
                break
            except AssertionError as error:
                if not self.first_due < time.monotonic() < self.first_due + PATIENCE_S:
                    raise
                print(f"{move.namespace}: a wait has ended at the source, so the move repeats: {error}", flush=True)
        if (late_s := time.monotonic() - self.first_due) > 0:
            print(f"{move.namespace}: the move was {late_s:.0f} s late, so some waits ended at the source", flush=True)

    def finish(self, api: Api) -> None:
        self.workers.start(api.access)
        for waits in self.waits:
            waits.wake(api)
        self.features.finish(api)
        for waits in self.waits:
            waits.require_results(api)
        self.workers.kill()
        self.workers.require_no_repetition()
        # Temporal's lists lag.
        wait_until(lambda: self.workers.replay(api))


def check_waits(rig: Rig, temporal: Callable[[], Access]) -> None:
    source = Api(temporal(), "waits").register()
    cluster = Cluster(rig, "a", 3 if rig.is_long else 1)
    target = Api(cluster.access, source.namespace)
    move = Move(rig, source.access, target.access, source.namespace)
    story = Story(rig, list(PROGRAMS), source.namespace)
    story.park(source)
    move.run().succeeded()
    story.stop_workers(source)
    story.move(move, source, target)
    story.finish(target)
    cluster.require_sound()


def check_waits_without_a_move(rig: Rig, _shared: Callable[[], Access]) -> None:
    """Shows that the expected results are Temporal's."""
    api = Api(Temporal(rig).access, "stays").register()
    story = Story(rig, list(PROGRAMS), api.namespace)
    story.park(api)
    story.stop_workers(api)
    story.finish(api)
