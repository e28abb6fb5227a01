"""Moves namespaces between real servers with `steadfast import`. `cargo xtask check-moving` runs it."""

import argparse
import shutil
import signal
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import files
import kills
import options
import runbook
import security
import two_clusters
import waits
from api import Access
from rig import TEMPORAL, Rig, Temporal


class Check(NamedTuple):
    name: str
    # The second argument returns the Temporal server that the checks share.
    function: Callable[[Rig, Callable[[], Access]], None]
    programs: list[str]
    is_long: bool = False


# The checks that wait longest come first.
CHECKS = [
    Check("waits", waits.check_waits, [str(TEMPORAL), "node"]),
    Check("two-clusters", two_clusters.check_two_clusters, ["nginx"]),
    Check("kills", kills.check_kills, [str(TEMPORAL)]),
    Check("runbook", runbook.check_runbook, [str(TEMPORAL)]),
    Check("security", security.check_security, []),
    Check("files", files.check_files, [str(TEMPORAL)]),
    Check("options", options.check_options, [str(TEMPORAL)]),
    Check("without-a-move", waits.check_waits_without_a_move, [str(TEMPORAL), "node"], is_long=True),
]


class Suite:
    def __init__(self, args: argparse.Namespace, folder: Path) -> None:
        self.args, self.folder = args, folder
        self.rigs: list[Rig] = []
        self.shared: Temporal | None = None
        self.starting, self.printing = threading.Lock(), threading.Lock()

    def rig(self, name: str) -> Rig:
        (self.folder / name).mkdir()
        self.rigs.append(rig := Rig(self.folder / name, self.args.program.resolve(), self.args.long, self.args.seed))
        return rig

    def temporal(self) -> Access:
        with self.starting:
            self.shared = self.shared or Temporal(self.rig("shared"))
            return self.shared.access

    def passes(self, check: Check) -> bool:
        if missing := [Path(program).name for program in check.programs if not shutil.which(program)]:
            print(f"SKIPPED the test {check.name} of moving: {missing[0]} is missing", flush=True)
            return True
        rig, began, failure = self.rig(check.name), time.monotonic(), ""
        try:
            check.function(rig, self.temporal)
        except Exception:
            failure = traceback.format_exc()
        rig.close()
        with self.printing:
            if failure:
                rig.print_logs()
            verdict = "FAILED" if failure else "ok"
            print(f"{failure}test {check.name} ({time.monotonic() - began:.0f} s) ... {verdict}", flush=True)
        return not failure

    def run(self, checks: list[Check]) -> int:
        """Returns the number of failed checks."""
        with ThreadPoolExecutor(self.args.jobs) as pool:
            try:
                return list(pool.map(self.passes, checks)).count(False)
            finally:
                for rig in self.rigs:
                    rig.close()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="the program `steadfast`")
    parser.add_argument("names", nargs="*", help="run only the checks whose names begin with these texts")
    parser.add_argument("--long", action="store_true", help="use more runs, kills and nodes")
    parser.add_argument("--seed", type=int, default=1, help="chooses the moments of the kills")
    parser.add_argument("--jobs", type=int, default=5, help="run this many checks at a time")
    args = parser.parse_intermixed_args()
    named = [check for check in CHECKS if check.name.startswith(tuple(args.names))]
    checks = named if args.names else [check for check in CHECKS if args.long or not check.is_long]
    if not checks:
        parser.error(f"the checks are {', '.join(check.name for check in CHECKS)}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="steadfast-moving-") as folder:
        failed = Suite(args, Path(folder)).run(checks)
    # `cargo xtask test` reads this line. As in Rust's harness, a skipped test counts as passed here.
    print(f"test result: {'FAILED' if failed else 'ok'}. {len(checks) - failed} passed; {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
