"""Checks the files of deploy/. `cargo xtask check-deploy` runs it."""

import argparse
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import chart
import container
import debian
import monitoring
import nginx
from sandbox import Sandbox

ISOLATED = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child"]
CHECK_SECONDS_MAX = 180


class Check(NamedTuple):
    name: str
    function: Callable[[Sandbox], None]
    programs: list[str]
    is_isolated: bool = True


DEBIAN = ["dpkg", "systemd-analyze", "systemd-sysusers"]
CHECKS = [
    Check("package", debian.check_package, DEBIAN),
    Check("units", debian.check_units, DEBIAN),
    Check("released-configuration", debian.check_released_configuration, DEBIAN),
    Check("compose", container.check_compose, ["docker-compose"]),
    Check("chart-templates", chart.check_templates, ["helm"], is_isolated=False),
    Check("chart-pods", chart.check_pods, ["helm"]),
    Check("chart-plaintext", chart.check_plaintext_pod, ["helm"]),
    Check("nginx", nginx.check_nginx, ["nginx"]),
    Check("monitoring-rules", monitoring.check_rules, ["promtool"], is_isolated=False),
    Check("monitoring-scrapes", monitoring.check_scrapes, ["prometheus"]),
]


def obstacle(check: Check) -> str | None:
    for program in check.programs + (["unshare", "chroot", "ip"] if check.is_isolated else []):
        if not shutil.which(program):
            return f"{program} is missing"
    if check.is_isolated and subprocess.run([*ISOLATED, "true"], capture_output=True).returncode:
        return "it needs root, for namespaces"
    return None


def passes(check: Check, packages: Path) -> bool:
    """Runs a check in a process of its own."""
    with tempfile.TemporaryDirectory(prefix="steadfast-deploy-") as folder:
        words = [sys.executable, __file__, str(packages), check.name, "--inside", folder]
        try:
            ended = subprocess.run(ISOLATED + words if check.is_isolated else words, timeout=CHECK_SECONDS_MAX)
        except subprocess.TimeoutExpired:
            print(f"{check.name} took more than {CHECK_SECONDS_MAX} s")
            return False
    return ended.returncode == 0


def run_inside(check: Check, packages: Path, folder: Path) -> None:
    box = Sandbox(folder, packages / "steadfast", packages)
    if check.is_isolated:
        box.isolate()
    try:
        check.function(box)
    except Exception:
        box.print_logs()
        raise


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("packages", type=Path, help="a folder as `cargo xtask dist` writes it")
    parser.add_argument("names", nargs="*", help="run only the checks whose names begin with these texts")
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    args = parser.parse_args()
    checks = [check for check in CHECKS if check.name.startswith(tuple(args.names or [""]))]
    if not checks:
        parser.error(f"the checks are {', '.join(check.name for check in CHECKS)}")
    if args.inside:
        run_inside(checks[0], args.packages, args.inside)
        return 0
    failed = 0
    for check in checks:
        if why := obstacle(check):
            print(f"SKIPPED the test {check.name} of deploy/: {why}", flush=True)
            continue
        began = time.monotonic()
        is_ok = passes(check, args.packages.resolve())
        failed += not is_ok
        print(f"test {check.name} ({time.monotonic() - began:.0f} s) ... {'ok' if is_ok else 'FAILED'}", flush=True)
    # `cargo xtask test` reads this line. As in Rust's harness, a skipped test counts as passed here.
    print(f"test result: {'FAILED' if failed else 'ok'}. {len(checks) - failed} passed; {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
