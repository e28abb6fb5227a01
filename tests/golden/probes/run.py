"""Runs the probes against a server and compares with what the real one answered.

    python run.py --address 127.0.0.1:7233 [--record] [pattern ...]

A pattern is a part of `group/probe`, or a glob over it. See README.md.
"""

import argparse
import concurrent.futures as cf
import fnmatch
import json
import pathlib
import sys
import threading
import time
import traceback
import uuid
from collections.abc import Sequence

import groups
import probelib as pl
from probelib import Api, Group, Json, Observation, Probe

HERE = pathlib.Path(__file__).resolve().parent
EXPECTED = HERE / "expected"


def load_groups() -> list[Group]:
    pl.import_all(groups)
    assert len({g.name for g in pl.GROUPS}) == len(pl.GROUPS), "duplicate group names"
    for g in pl.GROUPS:
        assert g.exact_texts <= g.probes.keys(), f"message_matters of {g.name} names an unknown probe"
    known = {(g.name, name) for g in pl.GROUPS for name in g.probes}
    recorded = {(f.stem, name) for f in EXPECTED.glob("*.json") for name in json.loads(f.read_text())}
    assert recorded <= known, f"no probe plays these recordings: {sorted(recorded - known)}"
    return pl.GROUPS


def matches(patterns: Sequence[str], full: str) -> bool:
    if not patterns:
        return True
    for p in patterns:
        if any(ch in p for ch in "*?["):
            if fnmatch.fnmatchcase(full, p):
                return True
        elif p in full:
            return True
    return False


class Report:
    def __init__(self, record: bool) -> None:
        self.record = record
        self.lock = threading.Lock()
        self.passed = self.failed = 0
        self.same = self.different = 0
        self.results: dict[str, Json] = {}
        self.expected: dict[str, Json] = {}
        self.slow: list[tuple[float, str]] = []

    def load(self, group: Group) -> None:
        f = EXPECTED / (group.name + ".json")
        self.expected[group.name] = json.loads(f.read_text()) if f.exists() else {}

    def add(self, probe: Probe, got: Observation, problem: str | None, seconds: float) -> None:
        full = f"{probe.group.name}/{probe.name}"
        with self.lock:
            self.slow.append((seconds, full))
            if problem is not None:
                self.failed += 1
                print("FAIL {}\n  {}".format(full, problem.strip().replace("\n", "\n  ")), flush=True)
                return
            self.results.setdefault(probe.group.name, {})[probe.name] = got
            if self.record:
                self.passed += 1
                print(f"ok {full}", flush=True)
                return
            exp = self.expected[probe.group.name].get(probe.name)
            if exp is None:
                print(f"not recorded {full}", flush=True)
                return
            e, et = pl.split_text(exp)
            g, gt = pl.split_text(got)
            same_text = et == gt
            ok = e == g and (same_text or not probe.message_matters)
            self.same += sum(1 for a in et if a in gt)
            self.different += sum(1 for a in et if a not in gt) + sum(1 for a in gt if a[0] not in dict(et))
            if ok:
                self.passed += 1
                print(f"ok {full}", flush=True)
            else:
                self.failed += 1
                print(f"FAIL {full}")
                for line in difference(exp, got):
                    print("  " + line)
                print(
                    f"  expected: {json.dumps(exp, sort_keys=True)}\n  got:      {json.dumps(got, sort_keys=True)}",
                    flush=True,
                )
                return
            if not same_text:
                print(f"text {full}")
                de, dg = dict(et), dict(gt)
                for path in sorted(set(de) | set(dg)):
                    if de.get(path) != dg.get(path):
                        print(f"  {path} expected: {de.get(path)}\n  {path} got:      {dg.get(path)}", flush=True)


def difference(exp: Observation, got: Observation, path: str = "", out: list[str] | None = None) -> list[str]:
    """The first few places where two observations differ."""
    out = [] if out is None else out
    if len(out) >= 8:
        return out
    if isinstance(exp, dict) and isinstance(got, dict):
        for k in sorted(set(exp) | set(got)):
            if k not in exp:
                out.append(f"{path}/{k}: unexpected {json.dumps(got[k])}")
            elif k not in got:
                out.append(f"{path}/{k}: missing, expected {json.dumps(exp[k])}")
            elif exp[k] != got[k]:
                difference(exp[k], got[k], path + "/" + k, out)
    elif isinstance(exp, list) and isinstance(got, list) and len(exp) == len(got):
        for i, (a, b) in enumerate(zip(exp, got, strict=False)):
            if a != b:
                difference(a, b, f"{path}/{i}", out)
    else:
        out.append(f"{path}: expected {json.dumps(exp)}, got {json.dumps(got)}")
    return out


def make_namespace(api: Api, group: Group) -> tuple[str, str]:
    """Registers a namespace for the group and waits until calls see it."""
    c = pl.Ctx(api, "", "", seconds=45)
    ns = "probe-{}-{}".format(group.name.replace("_", "-"), uuid.uuid4().hex[:8])
    c.call("RegisterNamespace", namespace=ns, workflow_execution_retention_period="86400s")
    r = c.call("DescribeNamespace", namespace=ns)

    def usable() -> bool:
        # One call for each part of the server that keeps its own cache.
        try:
            c.call("ListWorkflowExecutions", namespace=ns, query="WorkflowId = 'x'")
            c.call(
                "DescribeTaskQueue",
                namespace=ns,
                task_queue={"name": "probe-warm-up"},
                task_queue_type="TASK_QUEUE_TYPE_WORKFLOW",
            )
            c.call(
                "SignalWorkflowExecution",
                namespace=ns,
                workflow_execution={"workflow_id": "probe-nope"},
                signal_name="s",
            )
            return True
        except pl.RpcFail as e:
            return e.code == "NOT_FOUND" and "amespace" not in e.message

    try:
        c.until(usable, every=0.25, seconds=20)
    except pl.ProbeTimeout:
        pass  # a server without these calls: let the probes speak
    return ns, r.namespace_info.id


def run_group(api: Api, group: Group, probes: list[Probe], report: Report, jobs: int) -> None:
    try:
        ns = ns_id = ""
        if group.namespace:
            ns, ns_id = make_namespace(api, group)
        shared = None
        if group.setup_fn:
            c = pl.Ctx(api, ns, ns_id, seconds=group.setup_seconds)
            shared = group.setup_fn(c)
    except Exception as e:  # every probe of the group fails with it
        for i, p in enumerate(probes):
            report.add(
                p,
                None,
                "the set-up of the group failed"
                + (": " + "".join(traceback.format_exception(e)[-6:]) if i == 0 else ""),
                0.0,
            )
        return

    def one(p: Probe) -> None:
        t0 = time.monotonic()
        c = pl.Ctx(api, ns, ns_id, seconds=p.seconds, shared=shared)
        got, problem = None, None
        try:
            got = json.loads(json.dumps(p.fn(c), sort_keys=True))
        except pl.RpcFail as e:
            where = traceback.extract_tb(e.__traceback__)
            line = next((f.lineno for f in where if "groups" in f.filename), "?")
            problem = f"an unexpected error (line {line}): {e}"
        except pl.ProbeTimeout as e:
            problem = f"timeout: {e}"
        except Exception:
            problem = traceback.format_exc()
        report.add(p, got, problem, time.monotonic() - t0)
        c.clean_up()

    with cf.ThreadPoolExecutor(max(1, min(group.parallel, jobs))) as ex:
        list(ex.map(one, probes))


def write_expected(group: Group, results: Json) -> None:
    f = EXPECTED / (group.name + ".json")
    old = json.loads(f.read_text()) if f.exists() else {}
    old.update(results)
    old = {k: v for k, v in old.items() if k in group.probes}
    f.write_text(json.dumps(old, indent=1, sort_keys=True) + "\n")


def main() -> int:
    ap = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    ap.add_argument("--address", default="127.0.0.1:7233")
    ap.add_argument("--record", action="store_true", help="write what the server answers to expected/")
    ap.add_argument("--list", action="store_true", help="only list the probes")
    ap.add_argument("--groups", type=int, default=4, help="groups that run at once")
    ap.add_argument("--jobs", type=int, default=6, help="probes of one group that run at once")
    ap.add_argument("--slowest", type=int, default=0, help="list this many of the slowest probes")
    ap.add_argument("patterns", nargs="*")
    a = ap.parse_args()

    todo = []
    for g in load_groups():
        probes = [p for p in g.probes.values() if matches(a.patterns, f"{g.name}/{p.name}")]
        if probes:
            todo.append((g, probes))
    if a.list:
        for g, ps in todo:
            for p in ps:
                print(f"{g.name}/{p.name}")
        print(f"{sum(len(ps) for _, ps in todo)} probes in {len(todo)} groups")
        return 0
    if not todo:
        print("no probe matches")
        return 2

    api = pl.Api(a.address)
    if not api.ready(8):
        print(f"can't reach a server at {a.address}")
        return 2

    report = Report(a.record)
    for g, _ in todo:
        report.load(g)
    t0 = time.monotonic()
    first = [t for t in todo if not t[0].serial]
    # The groups with the most probes start first.
    first.sort(key=lambda t: -len(t[1]) / t[0].parallel)
    with cf.ThreadPoolExecutor(max(1, a.groups)) as ex:
        list(ex.map(lambda t: run_group(api, t[0], t[1], report, a.jobs), first))
    for g, ps in todo:
        if g.serial:
            run_group(api, g, ps, report, a.jobs)

    if a.record:
        EXPECTED.mkdir(exist_ok=True)
        for g, _ in todo:
            write_expected(g, report.results.get(g.name, {}))
    if a.slowest:
        for s, full in sorted(report.slow, reverse=True)[: a.slowest]:
            print(f"{s:6.2f} s  {full}")
    print(f"{time.monotonic() - t0:.0f} s")
    print(f"messages: {report.same} same, {report.different} different")
    print(f"{report.passed} passed, {report.failed} failed")
    return 0 if report.failed == 0 else 1


if __name__ == "__main__":
    sys.exit(main())
