"""Compares which fields are present in answers and events with what a real server sent."""

import argparse
import concurrent.futures
import json
import pathlib
import re
import sys
import time
import traceback
import uuid

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "probes"))

from collections.abc import Sequence

import probelib as pl
import situations
from field_tree import differences, fields, merged
from probelib import Api, Json, RpcFail, exe, sa
from situations import SITUATIONS, WF
from watch import Watch

EXPECTED = pathlib.Path(__file__).with_name("expected.json")


def prepare(api: Api) -> tuple[str, str]:
    """A namespace with two search attributes, usable everywhere."""
    c = pl.Ctx(api, "", "", seconds=60)
    ns = "presence-" + uuid.uuid4().hex[:8]
    c.call("RegisterNamespace", namespace=ns, workflow_execution_retention_period="86400s")

    def usable() -> bool:
        try:
            c.call(
                "AddSearchAttributes",
                namespace=ns,
                search_attributes={"CK": "INDEXED_VALUE_TYPE_KEYWORD", "CI": "INDEXED_VALUE_TYPE_INT"},
            )
            c.call("ListWorkflowExecutions", namespace=ns, query="CK = 'x' AND CI = 1")
            c.call("DescribeTaskQueue", namespace=ns, task_queue={"name": "q"}, task_queue_type=WF)
            wid = "warm-up-" + uuid.uuid4().hex
            c.call(
                "StartWorkflowExecution",
                namespace=ns,
                **c.start_fields(wid, "warm-up", search_attributes=sa(CK="x", CI=1)),
            )
            c.call("TerminateWorkflowExecution", namespace=ns, workflow_execution=exe(wid))
            return True
        except RpcFail:
            return False

    c.until(usable, every=0.3)
    return ns, c.call("DescribeNamespace", namespace=ns).namespace_info.id


def run_all(api: Api, chosen: Sequence[str], jobs: int) -> tuple[Json, dict[str, str]]:
    """{situation: {answer or event: presence}}, and what went wrong."""
    ns, ns_id = prepare(api)
    found, wrong = {}, {}

    def one(name: str) -> None:
        s = Watch(api, ns, ns_id)
        try:
            SITUATIONS[name](s)
        except Exception as e:
            frames = [(pathlib.Path(f.filename), f.lineno) for f in traceback.extract_tb(e.__traceback__)]
            at = ", ".join(f"{path.name}:{line}" for path, line in frames if path.parent.name == "situations")
            wrong[name] = f"{type(e).__name__}: {e} at {at}"
        found[name] = s.recorded()

    with concurrent.futures.ThreadPoolExecutor(jobs) as ex:
        list(ex.map(one, chosen))
    return found, wrong


def compare(want: Json, got: Json) -> tuple[list[tuple[str, str, str, str]], int]:
    """[(RPC or event, where, path, missing or extra)] of one situation, and how many fields agree."""
    out, equal = [], 0
    for key in sorted(set(want) | set(got), key=lambda k: (" in " in k, k)):
        base, _, source = key.partition(" in ")
        w, g = want.get(key, want.get(base)), got.get(key, got.get(base))
        if w == "?":
            continue
        words = base.split()
        if len(words) == 2:  # "RPC n", otherwise "run id Type"
            unit, where, whole = words[0], "answer " + words[1], "(the whole answer)"
        else:
            unit, where, whole = words[2], f"{words[0]} event {int(words[1])}", "(the whole event)"
        if w is None or g is None:
            out.append((unit, where, whole, "extra" if w is None else "missing"))
            continue
        found = differences(w, g)
        if not source:
            equal += fields(w) - sum(1 for _, what in found if what == "missing")
        # What the history itself shows is not told again for each answer with the event in it.
        found = [d for d in found if not source or (unit, where, *d) not in out]
        out.extend((unit, where + (" in " + source if source else ""), *d) for d in found)
    return out, equal


def write(found: Json) -> None:
    """One line for each answer or event."""
    parts = []
    for name in sorted(found):
        lines = [
            "  {}: {}".format(json.dumps(k), json.dumps(v, separators=(",", ":"), sort_keys=True))
            for k, v in sorted(found[name].items())
        ]
        parts.append(" {}: {{\n{}\n }}".format(json.dumps(name), ",\n".join(lines)))
    EXPECTED.write_text("{{\n{}\n}}\n".format(",\n".join(parts)))


def record(api: Api, chosen: Sequence[str], a: argparse.Namespace, known: Json) -> int:
    """Runs each situation until it went well so many times; what differs between them is marked."""
    result: Json = {}
    left = dict.fromkeys(chosen, a.runs)
    for _ in range(a.runs + 4):
        todo = [n for n in chosen if left[n]]
        if not todo:
            break
        found, wrong = run_all(api, todo, a.jobs)
        for n in todo:
            if n in wrong:
                print(f"again: {n}: {wrong[n]}", flush=True)
                continue
            before, left[n] = result.get(n), left[n] - 1
            result[n] = merged(before, found[n]) if before else found[n]
            if before and result[n] != before:
                print(
                    "varies: {}: {}".format(n, ", ".join(k for k in result[n] if result[n][k] != before.get(k))),
                    flush=True,
                )
    failed = [n for n in chosen if left[n]]
    if failed:
        print("not recorded: {}".format(", ".join(failed)))
    write({**{k: v for k, v in known.items() if k in SITUATIONS}, **{k: v for k, v in result.items() if not left[k]}})
    print(f"{sum(map(len, result.values()))} answers and events")
    return 1 if failed else 0


def main() -> int:
    ap = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    ap.add_argument("--address", default="127.0.0.1:7233")
    ap.add_argument("--record", action="store_true", help="write expected.json from what the server sends")
    ap.add_argument(
        "--runs", type=int, default=3, help="with --record: what is not the same in so many runs is left out"
    )
    ap.add_argument("--fold", action="store_true", help="one line for all situations with the same difference")
    ap.add_argument("--jobs", type=int, default=4, help="situations at once")
    ap.add_argument("--list", action="store_true", help="only list the situations")
    ap.add_argument("patterns", nargs="*", help="parts of the names of situations")
    a = ap.parse_args()
    pl.import_all(situations)
    chosen = [n for n in SITUATIONS if not a.patterns or any(p in n for p in a.patterns)]
    if a.list:
        print("\n".join(chosen))
        return 0
    api = pl.Api(a.address)
    if not chosen or not api.ready(8):
        print("no situation matches" if not chosen else f"can't reach a server at {a.address}")
        return 2
    known = json.loads(EXPECTED.read_text()) if EXPECTED.exists() else {}

    if a.record:
        return record(api, chosen, a, known)

    t0 = time.monotonic()
    found, wrong = run_all(api, chosen, a.jobs)
    rows, equal = [], 0
    for name in chosen:
        if name not in known:
            rows.append(("(situation)", name, "it has no recording", "failed"))
            continue
        if name in wrong:
            rows.append(("(situation)", name, wrong[name], "failed"))
            continue
        d, n = compare(known[name], found[name])
        equal += n
        rows.extend((unit, f"{name}, {where}", path, what) for unit, where, path, what in d)
    rows.sort()
    if a.fold:
        folded: dict[tuple[str, str, str], list[str]] = {}
        for unit, where, path, what in rows:
            folded.setdefault((unit, re.sub(r"\[.*?\]", "[]", path), what), []).append(where)
        for (unit, path, what), places in folded.items():
            print(
                "{}: {}: {} here ({}: {}{})".format(
                    unit, path, what, len(places), places[0], ", ..." if len(places) > 1 else ""
                )
            )
    else:
        for unit, where, path, what in rows:
            print(f"{unit}: {where}: {path}: {what} here")
    print(f"{time.monotonic() - t0:.0f} s")
    print(f"{equal} equal, {len(rows)} differ")
    return 1 if rows else 0


if __name__ == "__main__":
    sys.exit(main())
