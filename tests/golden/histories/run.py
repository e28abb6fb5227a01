"""Run the recorded-history scenarios against a Temporal-API server.

    python run.py --address 127.0.0.1:7233 [--namespace default] [--record] [pattern ...]

A pattern is a glob or a part of a scenario's name.
"""

from __future__ import annotations

import argparse
import asyncio
import difflib
import fnmatch
import importlib
import logging
import os
import re
import sys
import time
import traceback
from pathlib import Path
from typing import Any

from harness import CLIENT_ID, Ctx
from normalise import Normaliser
from temporalio.api.enums.v1 import IndexedValueType
from temporalio.api.operatorservice.v1 import AddSearchAttributesRequest, ListSearchAttributesRequest
from temporalio.api.workflowservice.v1 import DescribeNamespaceRequest
from temporalio.client import Client
from temporalio.runtime import LoggingConfig, Runtime, TelemetryConfig, TelemetryFilter
from temporalio.service import RPCError, RPCStatusCode

HERE = Path(__file__).resolve().parent
SEARCH_ATTRIBUTES = {
    "CustomKeywordField": IndexedValueType.INDEXED_VALUE_TYPE_KEYWORD,
    "CustomIntField": IndexedValueType.INDEXED_VALUE_TYPE_INT,
}


def scenario_names(patterns: list[str]) -> list[str]:
    names = sorted(p.stem for p in (HERE / "scenarios").glob("*.py") if not p.stem.startswith("_"))
    if patterns:
        names = [n for n in names if any(fnmatch.fnmatch(n, p) or p in n for p in patterns)]
    return names


def load(name: str) -> Any:
    return importlib.import_module(f"scenarios.{name}")


async def connect(args: argparse.Namespace) -> Client:
    core_logging = LoggingConfig(filter=TelemetryFilter(core_level="ERROR", other_level="ERROR"))
    runtime = Runtime(telemetry=TelemetryConfig(logging=core_logging), worker_heartbeat_interval=None)
    return await Client.connect(args.address, namespace=args.namespace, identity=CLIENT_ID, runtime=runtime)


async def prepare(client: Client) -> None:
    """Make sure the search attributes that scenarios use exist."""
    have: set[str] = set()
    try:
        resp = await client.operator_service.list_search_attributes(
            ListSearchAttributesRequest(namespace=client.namespace)
        )
        have = set(resp.custom_attributes)
    except RPCError as err:
        print(f"note: ListSearchAttributes failed: {err}", file=sys.stderr)
    missing = {k: v for k, v in SEARCH_ATTRIBUTES.items() if k not in have}
    if not missing:
        return
    try:
        await client.operator_service.add_search_attributes(
            AddSearchAttributesRequest(namespace=client.namespace, search_attributes=missing)
        )
        await asyncio.sleep(2)
    except RPCError as err:
        print(f"note: could not add search attributes {sorted(missing)}: {err}", file=sys.stderr)


class ScenarioError(Exception):
    """A scenario that did not get to its end."""


async def play(client: Client, name: str, timeout: float) -> str:
    """Run one scenario; gives its normalised text."""
    ctx = Ctx(client, name)
    normaliser = Normaliser(namespace=client.namespace, unique=ctx.unique, aliases=ctx.aliases)
    try:
        outcome = await asyncio.wait_for(load(name).run(ctx), timeout)
        handles, observations = outcome if isinstance(outcome, tuple) else (outcome, None)
        histories = [(label, await ctx.events(what)) for label, what in handles]
        return normaliser.document(histories, observations)
    except BaseException as err:  # a panic of the SDK's core is no Exception
        if isinstance(err, (KeyboardInterrupt, asyncio.CancelledError)):
            raise
        if isinstance(err, TimeoutError) and not str(err):
            # The cancellation shows where the scenario waited.
            waited = traceback.format_tb(err.__cause__.__traceback__ if err.__cause__ else None)
            what = f"not finished after {timeout:g} s\n{''.join(waited[-12:]).rstrip()}"
        else:
            what = "".join(traceback.format_exception(err)[-12:]).rstrip()
        raise ScenarioError(f"{what}\n{await so_far(ctx, normaliser)}") from None
    finally:
        await ctx.clean_up()


async def so_far(ctx: Ctx, normaliser: Normaliser) -> str:
    """The histories of what a failed scenario started, as they are now."""
    histories = []
    for wid in sorted(ctx.open_ids):
        try:
            histories.append((f"{normaliser.text(wid)}, as far as it got", await ctx.events((wid, ""))))
        except (RPCError, TimeoutError):
            pass
    return normaliser.document(histories, None)


def blank_messages(text: str) -> str:
    """Blank RPC error texts, and the texts of workflow task failures that the server made."""
    text = re.sub(r'("message": )"(?:[^"\\]|\\.)*"', r'\1"<any>"', text)
    return re.sub(r'message=(?:"(?:[^"\\]|\\.)*"|\S+) server_failure_info', "message=<any> server_failure_info", text)


def difference(name: str, expected: str, actual: str) -> str:
    """Unified diff, with the words that differ named under each changed event."""
    out: list[str] = []
    gone: dict[str, str] = {}  # this hunk's removed lines, by event id
    for line in difflib.unified_diff(
        expected.splitlines(), actual.splitlines(), f"expected/{name}.txt", "this server", lineterm="", n=2
    ):
        out.append("    " + line)
        key = line[1:].split(maxsplit=1)[0] if line[1:].strip() else ""  # event id, or an observation's name
        if line.startswith("@@"):
            gone = {}
        elif line.startswith("-"):
            gone[key] = line[1:]
        elif line.startswith("+") and key in gone:
            old, new = gone.pop(key).split(), line[1:].split()
            missing = " ".join(w for w in old if w not in new) or "(nothing)"
            extra = " ".join(w for w in new if w not in old) or "(nothing)"
            out.append(f"        differs: expected {missing} got {extra}")
    return "\n".join(out)


async def attempt(client: Client, name: str, args: argparse.Namespace) -> str:
    """One try at a scenario: '' when it did as expected, else what to print."""
    try:
        actual = await play(client, name, args.timeout)
    except ScenarioError as err:
        return "    " + str(err).replace("\n", "\n    ").rstrip()
    path = HERE / "expected" / f"{name}.txt"
    if args.record:
        path.parent.mkdir(exist_ok=True)
        if not path.exists() or path.read_text() != actual:
            path.write_text(actual)
        return ""
    if not path.exists():
        return f"    no expected/{name}.txt: record it first"
    expected = path.read_text()
    if args.ignore_error_text:
        expected, actual = blank_messages(expected), blank_messages(actual)
    return "" if expected == actual else difference(name, expected, actual)


async def one(client: Client, name: str, args: argparse.Namespace) -> bool:
    began = time.monotonic()
    trouble = await attempt(client, name, args)
    took = f"  ({time.monotonic() - began:.1f} s)" if args.times else ""
    print(f"FAIL {name}{took}\n{trouble}" if trouble else f"ok {name}{took}", flush=True)
    return not trouble


async def main(args: argparse.Namespace) -> int:
    names = scenario_names(args.patterns)
    if not names:
        print("no scenario matches", file=sys.stderr)
        return 2
    if args.list:
        for name in names:
            print(f"{name}: {(load(name).__doc__ or '').strip()}")
        return 0
    try:
        client = await asyncio.wait_for(connect(args), 15)
    except Exception as err:
        print(f"cannot reach a Temporal server at {args.address}: {err or type(err).__name__}", file=sys.stderr)
        return 2
    try:
        await client.workflow_service.describe_namespace(DescribeNamespaceRequest(namespace=args.namespace))
    except RPCError as err:
        if err.status == RPCStatusCode.NOT_FOUND:
            print(f"the server at {args.address} has no namespace {args.namespace!r}", file=sys.stderr)
            return 2
    await prepare(client)
    if not args.verbose:  # scenarios fail things on purpose
        logging.getLogger("temporalio").setLevel(logging.CRITICAL + 1)
    slots = asyncio.Semaphore(args.jobs)

    async def guarded(name: str) -> bool:
        async with slots:
            return await one(client, name, args)

    results = await asyncio.gather(*(guarded(n) for n in names))
    failed = results.count(False)
    print(f"{len(results) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--address", default="127.0.0.1:7233")
    parser.add_argument("--namespace", default="default")
    parser.add_argument("--record", action="store_true", help="write expected/<name>.txt instead of comparing")
    parser.add_argument("--jobs", type=int, default=4, help="scenarios at a time (default 4)")
    parser.add_argument("--timeout", type=float, default=60, help="seconds for one scenario (default 60)")
    parser.add_argument("--times", action="store_true", help="show how long each scenario took")
    parser.add_argument("--list", action="store_true", help="list the scenarios and stop")
    parser.add_argument("--verbose", action="store_true", help="let the SDK log")
    parser.add_argument(
        "--ignore-error-text",
        action="store_true",
        help="compare RPC errors in observations by code and detail type only",
    )
    parser.add_argument("patterns", nargs="*", metavar="pattern")
    code = asyncio.run(main(parser.parse_args()))
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(code)  # the SDK's threads may outlive the interpreter, and crash it at exit
