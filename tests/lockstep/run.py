"""Plays the same random steps on Temporal and on Steadfast, and prints where they differ."""

import argparse
import sys
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from case import Case, Result, Source
from filter_population import Population
from filters import Filters
from generate import Activities, Generator, Schedules
from generate_deployments import Deployments
from generate_nexus import Nexus
from generate_rare import rare
from generate_twins import WithCut
from generate_workflows import Pauses, Workflows
from mover import Mover
from server import Server
from shrink import shrink
from side import Side
from steps import parse_list, show_list
from twins import TwinCase

GENERATORS: dict[str, Callable[[int, Side], Generator]] = {
    "workflows": Workflows,
    "activities": Activities,
    "schedules": Schedules,
    "deployments": Deployments,
    "nexus": Nexus,
    "pauses": Pauses,
    "rare": rare,
}
AREAS = [*GENERATORS, "filters"]
# Some effects show in no call, so a step can overtake them. A difference counts if slower plays differ too.
SLOWNESS = (1, 3, 6)
LISTS = "lists"
STABLE_SEEDS = [1, 2, 3, 4, 5, 6]
# A known difference can end a case early. An area with this many cases must compare this share of its steps.
FLOOR_CASES, FLOOR = 50, 0.75
# CI has as few as two cases in an area, and a false alarm may end one of them at once.
STABLE_FLOOR = 0.4
# A race in Steadfast passes its replay, so a run with this many cases may replay only this share of them.
LONG_RUN_CASES, REPLAYS_MAX = 200, 0.05


def say(text: str) -> None:
    print(text + "\n", end="", flush=True)


@dataclass
class Verdict:
    """What one case has shown: an area of a seed, or a list of steps."""

    area: str
    name: str
    result: Result = field(default_factory=Result)
    wrong_filters: list[str] = field(default_factory=list)
    replayed: bool = False

    @property
    def failed(self) -> bool:
        return bool(self.result.faults or self.wrong_filters)


def areas_of(seed: int) -> list[str]:
    """Any six seeds in a row play each area at least twice."""
    some = [("schedules", "activities")[seed % 2], ("pauses", "deployments", "nexus")[seed % 3]]
    return ["workflows", "filters", *some, "rare"]


class Tester:
    def __init__(self, servers: tuple[Server, Server], has_filters: bool, mover: Mover | None) -> None:
        self.servers, self.mover, self.filters = servers, mover, None
        for server in servers:
            server.prepare()
        if has_filters:
            left = Population(servers[0].channel)
            self.filters = Filters(left, mover.move_population(left) if mover else Population(servers[1].channel))

    def play(self, source: Source, slowness: int) -> Result:
        return (TwinCase(self.mover, slowness) if self.mover else Case(self.servers, slowness)).play(source)

    def source(self, area: str, text: str) -> Source:
        if area == LISTS:
            return lambda _: parse_list(text)
        generator = partial(GENERATORS[area], int(text))
        return (lambda side: WithCut(generator(side), f"{area} {text}")) if self.mover else generator

    def check(self, case: tuple[str, str]) -> Verdict:
        area, text = case
        verdict = Verdict(area, f"'{text}'" if area == LISTS else f"{area} of seed {text}")
        if self.filters and area == "filters":
            verdict.wrong_filters = self.filters.check(int(text))
            for line in verdict.wrong_filters:
                say(f"{verdict.name}: {line}")
            return verdict
        for slowness in SLOWNESS:
            verdict.result = result = self.play(self.source(area, text), slowness)
            if not result.faults:
                break
            # `cargo xtask test` shows lines that begin with RETRIED, even if the step passes.
            label = "FAILED" if slowness == SLOWNESS[-1] else "RETRIED"
            say(f"{label} {verdict.name}, slowness {slowness}, step {len(result.steps)}: {str(result.faults[0]):.200}")
            verdict.replayed = True
        return verdict

    def report(self, shrink_s: float, failures: list[tuple[str, Result]]) -> str:
        """Describes the shortest of some failures of one kind."""
        shortest = min((result for _, result in failures), key=lambda result: len(result.steps))
        result = shrink(lambda steps: self.play(lambda _: steps, 1), shortest, shrink_s)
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


def share(verdicts: list[Verdict]) -> tuple[float, str]:
    """Returns the share of the planned steps that were compared, as a number and in words."""
    compared, planned = sum(v.result.compared for v in verdicts), sum(v.result.planned for v in verdicts)
    part = compared / planned if planned else 1
    return part, f"{compared} of {planned} steps compared ({part:.0%})"


def summarise(verdicts: list[Verdict], is_stable: bool) -> bool:
    """Prints the counts. Returns whether the run passes."""
    for known, count in Counter(known for verdict in verdicts for known in verdict.result.known).most_common():
        hidden = sum(len(v.result.consequences) for v in verdicts if known in v.result.known)
        end = f" (ends the case; {hidden} differences taken as its consequences)" if known.ends else ""
        say(f"{count:5} {known.sort.value}: {known.name}{end}")
    played = [verdict for verdict in verdicts if verdict.area != "filters"]
    is_long, replayed = len(played) >= LONG_RUN_CASES, sum(verdict.replayed for verdict in played)
    broken = [f"more than {REPLAYS_MAX:.0%} of the cases needed a replay"] * (
        is_long and replayed > REPLAYS_MAX * len(played)
    )
    for area in sorted({verdict.area for verdict in played}):
        cases = [verdict for verdict in played if verdict.area == area]
        part, words = share(cases)
        say(f"{area}: {len(cases)} cases, {words}")
        floor = FLOOR if len(cases) >= FLOOR_CASES else STABLE_FLOOR if is_stable else 0
        broken += [f"less than {floor:.0%} of the steps of {area} were compared"] * (part < floor)
    for line in broken:
        say(f"FAILED: {line}")
    failed = sum(verdict.failed for verdict in verdicts)
    say(f"lockstep: {len(verdicts) - failed} passed, {failed} failed, {replayed} needed a replay, {share(played)[1]}")
    return not failed and not broken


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
    parser.add_argument("--stable", action="store_true", help="play what CI plays: seeds for each area, and cases.txt")
    parser.add_argument("--area", action="append", choices=AREAS, help="play only this part of each seed; repeatable")
    parser.add_argument("--jobs", type=int, default=12, help="cases at a time")
    parser.add_argument("--shrink", type=float, default=60, help="seconds of shrinking for each kind of difference")
    parser.add_argument("--twins", metavar="PROGRAM", help="begin on Temporal alone, and import with this program")
    args = parser.parse_args()
    cases = Path(__file__).with_name("twins.txt" if args.twins else "cases.txt")
    lines = cases.read_text().splitlines() if args.stable else []
    args.seeds += STABLE_SEEDS * args.stable
    work = [(area, str(seed)) for seed in args.seeds for area in args.area or areas_of(seed)]
    work += [(LISTS, line) for line in [*args.steps, *lines] if line and not line.startswith("#")]
    if not work:
        parser.error("nothing to play: give --seeds, --steps or --stable")
    if any(("import" in [step.op for step in parse_list(text)]) != bool(args.twins) for text in args.steps):
        parser.error("give --twins and the step `import -` together")
    servers = Server(args.left, "lockstep-left"), Server(args.right, "lockstep-right")
    mover = Mover(args.twins, *servers, ahead=min(args.jobs, len(work))) if args.twins else None
    tester = Tester(servers, any(area == "filters" for area, _ in work), mover)
    verdicts: list[Verdict] = []
    kinds: dict[str, list[tuple[str, Result]]] = {}
    with ThreadPoolExecutor(args.jobs) as pool:
        for verdict in pool.map(tester.check, work):
            verdicts.append(verdict)
            if faults := verdict.result.faults:
                kinds.setdefault(faults[0].kind, []).append((verdict.name, verdict.result))
            if len(verdicts) % 100 == 0:
                say(f"{len(verdicts)} of {len(work)} played, {sum(one.failed for one in verdicts)} failed")
        for report in pool.map(partial(tester.report, args.shrink), kinds.values()):
            say(report)
    return int(not summarise(verdicts, args.stable))


if __name__ == "__main__":
    sys.exit(main())
