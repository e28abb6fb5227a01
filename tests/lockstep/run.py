"""Plays the same random steps on Temporal and on Steadfast, and prints where they differ."""

import argparse
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from case import Case, Result, Source
from filters import Filters
from generate import Activities, Generator, Schedules
from generate_deployments import Deployments
from generate_nexus import Nexus
from generate_workflows import Pauses, Workflows
from known import unlisted
from scene import Known, Sort
from server import Server
from shrink import shrink
from steps import parse_list, show_list

GENERATORS: dict[str, type[Generator]] = {
    "workflows": Workflows,
    "activities": Activities,
    "schedules": Schedules,
    "deployments": Deployments,
    "nexus": Nexus,
    "pauses": Pauses,
}
AREAS = [*GENERATORS, "filters"]
# Some effects show in no call, so a step can overtake them. A difference counts if slower plays differ too.
SLOWNESS = (1, 3, 6)


def say(text: str) -> None:
    print(text + "\n", end="", flush=True)


@dataclass
class Verdict:
    """What the cases of one seed, or one list of steps, have shown."""

    name: str
    failures: list[Result] = field(default_factory=list)
    wrong_filters: list[str] = field(default_factory=list)
    known: set[Known] = field(default_factory=set)
    steps: int = 0
    replayed: bool = False

    @property
    def failed(self) -> bool:
        return bool(self.failures or self.wrong_filters)


class Tester:
    def __init__(self, left: str, right: str, areas: list[str], has_seeds: bool) -> None:
        self.servers = Server(left, "lockstep-left"), Server(right, "lockstep-right")
        for server in self.servers:
            server.prepare()
        self.areas = areas
        has_filters = has_seeds and "filters" in (areas or AREAS)
        self.filters = Filters(*(server.channel for server in self.servers)) if has_filters else None

    def judge(self, verdict: Verdict, source: Source) -> None:
        for slowness in SLOWNESS:
            result = Case(self.servers, slowness).play(source)
            if not result.faults:
                break
            # `cargo xtask test` shows lines that begin with RETRIED, even if the step passes.
            label = "FAILED" if slowness == SLOWNESS[-1] else "RETRIED"
            say(f"{label} {verdict.name}, slowness {slowness}, step {len(result.steps)}: {str(result.faults[0]):.200}")
            verdict.replayed = True
        else:
            verdict.failures.append(result)
        verdict.known |= result.known
        verdict.steps += len(result.steps)

    def check(self, seed_or_steps: int | str) -> Verdict:
        if isinstance(seed_or_steps, str):
            verdict = Verdict(f"'{seed_or_steps}'")
            self.judge(verdict, lambda _: parse_list(seed_or_steps))
            return verdict
        verdict = Verdict(f"seed {seed_or_steps}")
        for area in self.areas or ["workflows", "activities" if seed_or_steps % 2 else "schedules"]:
            if area in GENERATORS:
                self.judge(verdict, partial(GENERATORS[area], seed_or_steps))
        verdict.wrong_filters = self.filters.check(seed_or_steps) if self.filters else []
        for line in verdict.wrong_filters:
            say(f"{verdict.name}: {line}")
        return verdict

    def report(self, shrink_s: float, failures: list[tuple[str, Result]]) -> str:
        """Describes the shortest of some failures of one kind."""
        shortest = min((result for _, result in failures), key=lambda result: len(result.steps))
        result = shrink(lambda steps: Case(self.servers, 1).play(lambda _: steps), shortest, shrink_s)
        lines = [
            f"== {result.faults[0].kind}: {', '.join(name for name, _ in failures)}",
            f"steps: {show_list(result.steps)}",
        ]
        for fault in result.faults[:8]:
            lines += [
                f"at {fault.subject}, {fault.where}",
                f"  Temporal:  {fault.left:.300}",
                f"  Steadfast: {fault.right:.300}",
            ]
        return "\n   ".join(lines)


def summarise(verdicts: list[Verdict]) -> None:
    for known, count in Counter(known for verdict in verdicts for known in verdict.known).most_common():
        say(f"{count:5} {known.sort.value}: {known.name}{' (ends the case)' if known.ends else ''}")
    passed = [verdict for verdict in verdicts if not verdict.failed]
    met = Counter(sort for verdict in passed for sort in {known.sort for known in verdict.known})
    say(
        f"lockstep: {len(passed)} passed, {len(verdicts) - len(passed)} failed, "
        f"{sum(v.steps for v in verdicts)} steps, {sum(v.replayed for v in verdicts)} needed a replay; "
        f"of those that passed, {met[Sort.LISTED]} met a listed difference, "
        f"{met[Sort.NEWER]} a change of Temporal 1.32, "
        f"and {met[Sort.FALSE_ALARM]} a known false alarm"
    )


def seeds(text: str) -> list[int]:
    found: list[int] = []
    for part in text.split(","):
        first, _, last = part.partition("..")
        if int(first) > int(last or first):
            raise argparse.ArgumentTypeError(f"the range {part} is empty")
        found += range(int(first), int(last or first) + 1)
    return found


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--left", required=True, help="address of Temporal")
    parser.add_argument("--right", required=True, help="address of Steadfast")
    parser.add_argument("--seeds", type=seeds, default=[], help="such as 7,20..30; both ends are included")
    parser.add_argument("--steps", action="append", default=[], help="play this list of steps; repeatable")
    parser.add_argument("--file", type=Path, help="play each line of this file as a list of steps")
    parser.add_argument("--area", action="append", choices=AREAS, help="play only this part of each seed; repeatable")
    parser.add_argument("--jobs", type=int, default=12, help="cases at a time")
    parser.add_argument("--shrink", type=float, default=60, help="seconds of shrinking for each kind of difference")
    args = parser.parse_args()
    lines = args.file.read_text().splitlines() if args.file else []
    work = [*args.seeds, *args.steps, *(line for line in lines if line and not line.startswith("#"))]
    if not work:
        parser.error("nothing to play: give --seeds, --steps or --file")
    if missing := unlisted():
        sys.exit(f"differences.md has no row for {missing}; add the row, or remove the rule")
    tester = Tester(args.left, args.right, args.area or [], bool(args.seeds))
    verdicts: list[Verdict] = []
    kinds: dict[str, list[tuple[str, Result]]] = {}
    with ThreadPoolExecutor(args.jobs) as pool:
        for verdict in pool.map(tester.check, work):
            verdicts.append(verdict)
            for result in verdict.failures:
                kinds.setdefault(result.faults[0].kind, []).append((verdict.name, result))
            if len(verdicts) % 100 == 0:
                say(f"{len(verdicts)} of {len(work)} played, {sum(one.failed for one in verdicts)} failed")
        for report in pool.map(partial(tester.report, args.shrink), kinds.values()):
            say(report)
    summarise(verdicts)
    return int(any(verdict.failed for verdict in verdicts))


if __name__ == "__main__":
    sys.exit(main())
