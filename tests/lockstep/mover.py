"""Gives each case of the twins its own namespace on Temporal, and moves it with `steadfast import`."""

import subprocess
import uuid
from concurrent.futures import Future, ThreadPoolExecutor
from copy import copy
from queue import SimpleQueue

from filter_population import Population
from server import Refusal, Server

COMMAND_LIMIT_S = 120


class Mover:
    """Threads may share it."""

    def __init__(self, program: str, source: Server, target: Server, ahead: int) -> None:
        self.program, self.source, self.target = program, source, target
        # Temporal's cache shows a new namespace only after seconds, so some are always registered ahead.
        self.registrar = ThreadPoolExecutor(ahead)
        self.registered: SimpleQueue[Future[str]] = SimpleQueue()
        for _ in range(ahead):
            self.registered.put(self.registrar.submit(self.register))

    def register(self) -> str:
        server = self.source.within("twins-" + uuid.uuid4().hex[:10])
        server.prepare()
        return server.namespace

    def take_namespace(self) -> tuple[Server, Server]:
        """Returns a namespace that is empty on Temporal and missing on Steadfast."""
        self.registered.put(self.registrar.submit(self.register))
        name = self.registered.get().result()
        return self.source.within(name), self.target.within(name)

    def drop_namespace(self, name: str) -> None:
        """Temporal runs a worker for each namespace until it is deleted."""
        source = self.source.within(name)
        source.insist(lambda: source.call("UpdateNamespace", update_info=dict(state="NAMESPACE_STATE_DELETED")))
        self.target.operate("DeleteNamespace", namespace=name)

    def run(self, namespace: str, *options: str) -> Refusal | None:
        command = [self.program, "import", "--namespace", namespace, "--address", self.target.address, *options]
        try:
            ended = subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_LIMIT_S)
        except subprocess.TimeoutExpired:
            return Refusal("no end", f"{options[0]} took more than {COMMAND_LIMIT_S} s", [])
        # The problems come last, and reports show only the beginning of a text.
        text = " | ".join(line.strip() for line in reversed((ended.stdout + ended.stderr).splitlines()) if line)
        return Refusal(f"exit code {ended.returncode} of {options[0]}", text, []) if ended.returncode else None

    def copy(self, namespace: str, is_public: bool = False) -> Refusal | None:
        return self.run(namespace, "--from", self.source.address, *["--public-api"] * is_public)

    def move(self, namespace: str, is_public: bool = False) -> Refusal | None:
        return self.copy(namespace, is_public) or self.run(namespace, "--release")

    def move_population(self, population: Population) -> Population:
        if refusal := self.move(population.namespace):
            raise SystemExit(f"the workflows for the filters did not move: {refusal.code}: {refusal.message}")
        twin = copy(population)
        twin.stub = self.target.stub
        return twin
