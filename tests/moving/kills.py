"""Kills the command, the leader and the source at random moments. A repeated command gives the same result."""

import random
import subprocess
import time
from collections.abc import Callable

from api import PATIENCE_S, Access, Api, require_equal, wait_for, wait_until
from crowd import answer, complete, fill, finish_activity, poll, require_same, snapshot
from rig import Cluster, Move, Rig, Temporal, kill

VICTIMS = ["command", "leader", "source"]


class Kills:
    def __init__(self, rig: Rig, temporal: Temporal, cluster: Cluster, namespace: str, chance: random.Random) -> None:
        self.rig, self.temporal, self.cluster, self.chance = rig, temporal, cluster, chance
        self.source, self.target = Api(temporal.access, namespace), Api(cluster.access, namespace)
        self.move = Move(rig, temporal.access, cluster.access, namespace)

    def timed(self, *options: str) -> float:
        began = time.monotonic()
        self.move.run(*options).succeeded()
        return time.monotonic() - began

    def disturb(self, victim: str, usual_s: float, *options: str) -> None:
        """Kills a process while the command runs, starts it again, and repeats the command."""
        leader, moment_s = self.cluster.leader(), self.chance.uniform(0, usual_s)
        with (self.rig.folder / "import.log").open("a") as log:
            print(f"{options}: kill of the {victim} after {moment_s:.2f} s, seed {self.rig.seed}", file=log)
        command = self.rig.start("import", self.move.words(*options))
        time.sleep(moment_s)
        kill({"command": command, "leader": self.cluster.nodes[leader], "source": self.temporal.process}[victim])
        if victim == "leader":
            self.cluster.start(leader)
        elif victim == "source":
            self.temporal.start()
            wait_until(lambda: snapshot(self.source))
        try:
            code = command.wait(PATIENCE_S)
        except subprocess.TimeoutExpired:
            raise AssertionError(f"the command hangs after the kill of the {victim}") from None
        assert victim == "command" or code in (0, 1), f"the command ended with {code} after the kill of the {victim}"
        self.cluster.wait_for_health()
        self.move.run(*options).succeeded()

    def play(self, each: int, last_victim: str) -> None:
        tokens = fill(self.source.register(), each)
        expected, rate = snapshot(self.source), f"--rate={15 * each}"
        usual_s = self.timed(rate)
        require_same(snapshot(self.target), expected)
        second_pass_s = self.timed(rate)
        for victim in self.chance.sample(VICTIMS, len(VICTIMS)):
            # An abort is short, and never reads the source.
            self.disturb(self.chance.choice(VICTIMS[:2]), 0.2, "--abort")
            wait_for(lambda: self.target.code("DescribeNamespace"), "NOT_FOUND", "the removed copy")
            self.disturb(victim, usual_s, rate)
            require_same(snapshot(self.target), expected)
        self.disturb(last_victim, second_pass_s, "--release", rate)
        require_same(snapshot(self.target), expected)
        require_same(snapshot(self.source), expected)

        for name, token in tokens.items():
            finish_activity(self.target, name, token)
        # Each child and each second run has exactly one task in this queue.
        taken = []
        for _ in range(2 * each):
            task = poll(self.target, "nobody")
            answer(self.target, task, complete("done"))
            taken.append(task.workflow_execution.workflow_id)
        names = [name for number in range(each) for name in (f"chain-{number}", f"parent-{number}-child")]
        require_equal(sorted(taken), sorted(names), "the workflows that had a task")
        for number in range(each):
            self.target.wait_for_event(f"parent-{number}", "CHILD_WORKFLOW_EXECUTION_COMPLETED")
        self.cluster.require_sound()


def check_kills(rig: Rig, _shared: Callable[[], Access]) -> None:
    chance = random.Random(rig.seed)
    temporal, cluster = Temporal(rig, "--db-filename=temporal.db"), Cluster(rig, "a", 3)
    for number in range(9 if rig.is_long else 1):
        last_victim = VICTIMS[(rig.seed + number) % len(VICTIMS)]
        Kills(rig, temporal, cluster, f"kills-{number}", chance).play(20 if rig.is_long else 3, last_victim)
