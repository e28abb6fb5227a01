"""Measures `steadfast import`, and prints a table. `cargo xtask bench --import` runs it."""

import argparse
import os
import re
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from api import Access, Api, require_equal, run_of, wait_for
from crowd import answer, begin, in_lanes, timer
from rig import Cluster, Move, Process, Rig, Temporal
from temporalio.api.common.v1 import Payload, Payloads

MIB = 1 << 20
# Temporal's lists can lag for minutes behind a fast load.
LIST_LIMIT_S = 1800
STARTS_PER_S = 100
# The measurement of the usual starts takes at most this long.
USUAL_S_MAX = 30


class Cost(NamedTuple):
    seconds: float
    peak_mib: float


class Moved(NamedTuple):
    first_pass: Cost
    second_pass: Cost
    release: Cost
    nodes_peak_mib: float


def peak_mib(process: Process) -> float:
    """Returns 0 for a process that has ended."""
    with suppress(OSError):
        if found := re.search(r"VmHWM:\s+(\d+) kB", Path(f"/proc/{process.pid}/status").read_text()):
            return int(found[1]) / 1024
    return 0


def say(text: str) -> None:
    print(f"{text} ...", file=sys.stderr, flush=True)


def row(what: str, measured: str, target: str = "") -> None:
    print(f"| {what} | {measured} | {target} |", flush=True)


def fill(api: Api, runs: int) -> None:
    """Makes open runs of five events, which wait for a timer."""
    say(f"starting {runs:,} workflows")
    in_lanes(lambda number: answer(api, begin(api, f"open-{number}", "shop"), timer()), range(runs))
    wait_for(api.count, runs, "the number of runs", LIST_LIMIT_S)


def during(seconds: float) -> Callable[[], bool]:
    end = time.monotonic() + seconds
    return lambda: time.monotonic() < end


def p99_of_starts(api: Api, name: str, goes_on: Callable[[], bool]) -> tuple[float, int]:
    """Starts workflows at a steady rate. Returns the p99 in ms, and the number of starts."""

    def start(number: int) -> float:
        began = time.monotonic()
        api.start(f"{name}-{number}", "nobody")
        return (time.monotonic() - began) * 1000

    # A slow start must not delay the next ones, or a stall would count only once.
    with ThreadPoolExecutor(64) as pool:
        began, starts = time.monotonic(), [pool.submit(start, 0)]
        while goes_on():
            time.sleep(max(0, began + len(starts) / STARTS_PER_S - time.monotonic()))
            starts.append(pool.submit(start, len(starts)))
    times = sorted(it.result() for it in starts)
    return times[len(times) * 99 // 100], len(times)


class Bench:
    def __init__(self, rig: Rig, args: argparse.Namespace) -> None:
        self.rig, self.args = rig, args

    @contextmanager
    def scene(self) -> Iterator[Rig]:
        """Gives a measurement its own processes and data."""
        with tempfile.TemporaryDirectory(dir=self.rig.folder) as folder:
            rig = replace(self.rig, folder=Path(folder), processes=[])
            try:
                yield rig
            except Exception:
                rig.print_logs()
                raise
            finally:
                rig.close()

    def source(self, rig: Rig, kind: str) -> Api:
        access: Access = (Temporal(rig) if kind == "Temporal" else Cluster(rig, "source")).access
        return Api(access, "shop").register()

    def cost(self, move: Move, *options: str) -> Cost:
        rate = [f"--rate={self.args.rate}"] if self.args.rate else []
        began, peak = time.monotonic(), 0.0
        command = move.rig.start("import", move.words(*options, *rate))
        while command.poll() is None:
            peak = max(peak, peak_mib(command))
            time.sleep(0.02)
        require_equal(command.returncode, 0, f"the exit code of the import {options}")
        return Cost(time.monotonic() - began, peak)

    def move(self, rig: Rig, source: Api, change: Callable[[], None]) -> tuple[Moved, Api]:
        cluster = Cluster(rig, "target", self.args.nodes)
        move = Move(rig, source.access, cluster.access, "shop")
        say("first pass")
        first_pass = self.cost(move)
        change()
        say("second pass and release")
        costs = first_pass, self.cost(move), self.cost(move, "--release")
        return Moved(*costs, max(map(peak_mib, cluster.nodes.values()))), Api(cluster.access, "shop")

    def open_runs(self, kind: str, runs: int) -> None:
        with self.scene() as rig:
            source = self.source(rig, kind)
            fill(source, runs)

            def change() -> None:
                in_lanes(lambda number: source.signal(f"open-{number}"), range(0, runs, 100))

            moved, target = self.move(rig, source, change)
            require_equal(target.count(), runs, "the number of moved runs")
            assert "WORKFLOW_EXECUTION_SIGNALED" in target.kinds("open-0"), "the second pass missed a change"
        what, is_own = f"{runs:,} open runs from {kind}", kind == "Steadfast"
        row(f"{what}: first pass", f"{runs / moved.first_pass.seconds:,.0f} runs/s", "500 runs/s" * is_own)
        second_s, release_s = moved.second_pass.seconds, moved.release.seconds
        stop = f"{second_s + release_s:.1f} s (second pass {second_s:.1f} s, release {release_s:.1f} s)"
        row(f"{what}: stop, with 1 % changed", stop, "120 s for 100,000" * is_own)
        row(f"{what}: peak memory", self.memory(moved), "flat")

    @staticmethod
    def memory(moved: Moved) -> str:
        command = max(cost.peak_mib for cost in (moved.first_pass, moved.second_pass, moved.release))
        return f"command {command:.0f} MiB, largest node {moved.nodes_peak_mib:.0f} MiB"

    def large_history(self, kind: str) -> None:
        """A server ends a workflow whose history passes 50 MiB, so the payloads leave some KiB for the events."""
        with self.scene() as rig:
            source = self.source(rig, kind)
            answer(source, begin(source, "large"), timer())
            for _ in range(self.args.history_mib):
                payload = Payload(metadata={"encoding": b"binary/plain"}, data=os.urandom(MIB - 1024))
                run, payloads = run_of("large"), Payloads(payloads=[payload])
                source.call("SignalWorkflowExecution", workflow_execution=run, signal_name="go", input=payloads)
            wait_for(lambda: source.count("ExecutionStatus = 'Running'"), 1, "the number of open runs")
            moved, target = self.move(rig, source, lambda: None)
            assert target.history("large") == source.history("large"), "the histories differ"
        seconds = f"first pass {moved.first_pass.seconds:.1f} s, release {moved.release.seconds:.1f} s"
        row(f"a history of {self.args.history_mib} MiB from {kind}", f"{seconds}; {self.memory(moved)}", "moves")

    def neighbour(self, runs: int) -> None:
        with self.scene() as rig:
            source = self.source(rig, "Steadfast")
            fill(source, runs)
            cluster = Cluster(rig, "target", self.args.nodes)
            other = Api(cluster.access, "default")
            p99_of_starts(other, "warm", during(1))
            usual_ms, _ = p99_of_starts(other, "usual", during(min(USUAL_S_MAX, max(3, runs / 500))))
            with ThreadPoolExecutor(1) as pool:
                copy = pool.submit(self.cost, Move(rig, source.access, cluster.access, "shop"))
                beside_ms, count = p99_of_starts(other, "beside", lambda: not copy.done())
            rate = runs / copy.result().seconds
        measured = f"{beside_ms:.1f} ms ({count:,} starts, beside {rate:,.0f} runs/s); usually {usual_ms:.1f} ms"
        row("p99 of a start in another namespace", measured, "twice the usual")


def main() -> None:
    parts = ["steadfast", "temporal", "history", "neighbour"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="the program `steadfast`")
    parser.add_argument("--only", action="append", choices=parts, help="measure only this part; repeatable")
    parser.add_argument("--runs", type=int, default=100_000, help="open runs from Steadfast; a tenth is also measured")
    parser.add_argument("--temporal-runs", type=int, help="open runs from Temporal [default: a tenth of --runs]")
    parser.add_argument("--history-mib", type=int, default=50, help="the size of the large history")
    parser.add_argument("--nodes", type=int, default=3, help="nodes of the target; a source has one")
    parser.add_argument("--rate", type=int, help="the option --rate of the import [default: that of the command]")
    parser.add_argument("--data", type=Path, help="keep the nodes' data below this folder")
    args = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    chosen, tenth = args.only or parts, max(1, args.runs // 10)
    with tempfile.TemporaryDirectory(prefix="steadfast-moving-", dir=args.data) as folder:
        bench = Bench(Rig(Path(folder).resolve(), args.program.resolve()), args)
        print("| what | measured | target |\n|---|---|---|", flush=True)
        if "steadfast" in chosen:
            bench.open_runs("Steadfast", tenth)
            bench.open_runs("Steadfast", args.runs)
        if "temporal" in chosen:
            bench.open_runs("Temporal", args.temporal_runs or tenth)
        if "history" in chosen:
            bench.large_history("Steadfast")
            bench.large_history("Temporal")
        if "neighbour" in chosen:
            bench.neighbour(tenth)


if __name__ == "__main__":
    main()
