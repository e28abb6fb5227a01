"""Starts the processes of a test on loopback, and ends them: Temporal, nodes, and `steadfast import`."""

import json
import os
import shlex
import socket
import subprocess
import threading
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from api import PATIENCE_S, Access, Api, wait_until

REPOSITORY = Path(__file__).resolve().parents[2]
SDKS = Path(os.environ.get("CARGO_TARGET_DIR", REPOSITORY / "target")).resolve() / "sdk"
TEMPORAL = SDKS / "temporal/bin/temporal"
# As in tests/nodes/src/ports.rs.
FIRST_PORT, BLOCK_PORTS, BLOCKS = 10_000, 50, 140

# Features that Steadfast always has, and one partition so that a single poll finds its task.
TEMPORAL_SETTINGS = [
    "system.enableEagerWorkflowStart=true",
    "system.enableActivityEagerExecution=true",
    "system.enableCrossNamespaceCommands=true",
    "history.enableChasm=true",
    "activity.enableStandalone=true",
    "component.nexusoperations.useSystemCallbackURL=true",
    "matching.numTaskqueueReadPartitions=1",
    "matching.numTaskqueueWritePartitions=1",
]

Words = Sequence[str | Path]
Process = subprocess.Popen[bytes]


def reserved_ports() -> Iterator[int]:
    """Yields ports that no other test takes while their server is down. A UDP socket reserves each block."""
    held = []
    for step in range(BLOCKS):
        first = FIRST_PORT + (os.getpid() + step) % BLOCKS * BLOCK_PORTS
        if block := bound(socket.SOCK_DGRAM, first):
            held.append(block)
            for port in range(first, first + BLOCK_PORTS):
                if probe := bound(socket.SOCK_STREAM, port):
                    probe.close()
                    yield port


def bound(kind: socket.SocketKind, port: int) -> socket.socket | None:
    endpoint = socket.socket(socket.AF_INET, kind)
    try:
        endpoint.bind(("127.0.0.1", port))
    except OSError:
        endpoint.close()
        return None
    return endpoint


PORTS, PORTS_LOCK = reserved_ports(), threading.Lock()


def free_address() -> str:
    with PORTS_LOCK:
        return f"127.0.0.1:{next(PORTS)}"


def kill(process: Process) -> None:
    process.kill()
    process.wait()


class Ended(NamedTuple):
    command: str
    code: int
    stdout: str
    stderr: str

    def __str__(self) -> str:
        return f"`{self.command}` ended with {self.code}:\n{self.stdout[-3000:]}{self.stderr[-3000:]}"

    def succeeded(self) -> str:
        assert self.code == 0, str(self)
        return self.stdout

    def refused(self, *texts: str) -> None:
        """Requires the exit code 1, and each text in the output."""
        assert self.code == 1, f"expected the exit code 1, but {self}"
        for text in texts:
            assert text in self.stdout + self.stderr, f"expected {text!r}, but {self}"


@dataclass
class Rig:
    """The folder and the processes of one test."""

    folder: Path
    program: Path
    is_long: bool = False
    seed: int = 1
    processes: list[Process] = field(default_factory=list)
    # These processes must end their own children, so they get SIGTERM.
    parents: list[Process] = field(default_factory=list)
    is_closed: bool = False

    def environment(self, more: Mapping[str, str] | None = None) -> dict[str, str]:
        """No variable and no temporal.toml of the caller may name another server."""
        return {"PATH": os.environ["PATH"], "HOME": str(self.folder), **(more or {})}

    def start(self, name: str, words: Words, env: Mapping[str, str] | None = None) -> Process:
        assert not self.is_closed, "the test has ended"
        with (self.folder / f"{name}.log").open("a") as log:
            process = subprocess.Popen(
                words, env=self.environment(env), cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )
        self.processes.append(process)
        return process

    def run(self, words: Words, env: Mapping[str, str] | None = None) -> Ended:
        ended = subprocess.run(
            words, env=self.environment(env), cwd=self.folder, capture_output=True, text=True, timeout=PATIENCE_S
        )
        return Ended(shlex.join(map(str, words)), ended.returncode, ended.stdout, ended.stderr)

    def steadfast(self, *words: str | Path) -> Ended:
        return self.run([self.program, *words])

    def certs(self, name: str, *options: str) -> Path:
        self.steadfast("certs", "--certs-dir", name, "--host", "127.0.0.1", *options).succeeded()
        return self.folder / name

    def print_logs(self) -> None:
        for log in sorted(self.folder.glob("*.log")):
            lines = log.read_text(errors="replace").splitlines()[-8:]
            print(f"--- {log.name}", *(line[:400] for line in lines), sep="\n")

    def close(self) -> None:
        self.is_closed = True
        for process in reversed(self.processes):
            if process in self.parents:
                process.terminate()
                process.wait()
            kill(process)


class Temporal:
    """Temporal's development server."""

    def __init__(self, rig: Rig, *options: str) -> None:
        self.rig, self.access = rig, Access(free_address())
        port = self.access.address.split(":")[1]
        self.words = [str(TEMPORAL), "server", "start-dev", "--headless", "--log-level=error", "--ip=127.0.0.1"]
        self.words += [f"--port={port}", *options, *(f"--dynamic-config-value={it}" for it in TEMPORAL_SETTINGS)]
        self.start()

    def start(self) -> None:
        # Go's collector then takes less CPU time.
        self.process = self.rig.start("temporal", self.words, {"GOGC": "400", "GOMEMLIMIT": "2GiB"})
        api = Api(self.access, "default")
        wait_until(lambda: api.count())


class Cluster:
    def __init__(self, rig: Rig, name: str, size: int = 1, *options: str, certs: Path | None = None) -> None:
        """With `certs`, the nodes use TLS. With the option `--access-control`, they accept the folder's admin key."""
        self.rig, self.name, self.options = rig, name, list(options)
        self.addresses = {n: {port: free_address() for port in ("grpc", "raft", "http")} for n in range(1, size + 1)}
        key_file = certs / "admin-key" if certs and "--access-control" in options else None
        self.options += [f"--tls-dir={certs}/127.0.0.1"] if certs else []
        self.options += [f"--admin-key-file={key_file}"] if key_file else []
        self.access = Access(self.addresses[1]["grpc"], certs, key_file)
        self.nodes: dict[int, Process] = {}
        for number in self.addresses:
            self.start(number)
        self.wait_for_health()

    def start(self, number: int) -> None:
        members = ",".join(f"{other}={ports['raft']}" for other, ports in self.addresses.items())
        words = [f"--{port}-address={address}" for port, address in self.addresses[number].items()]
        words += [f"--node-id={number}", f"--initial-members={members}", f"--data-dir={self.name}{number}"]
        self.nodes[number] = self.rig.start(f"{self.name}{number}", [self.rig.program, "server", *words, *self.options])

    def ask(self, *words: str) -> str:
        return self.rig.steadfast(*words, *self.access.as_target()).succeeded()

    def wait_for_health(self) -> None:
        wait_until(lambda: self.ask("cluster", "health"))

    def leader(self) -> int:
        def read() -> int:
            leader = json.loads(self.ask("cluster", "status", "--output=json")).get("leader")
            assert leader, "no leader"
            return int(leader)

        return wait_until(read)

    def require_sound(self) -> None:
        """Requires that no node has stopped, that all hold the same state, and that no execution met a bug."""
        for number, node in self.nodes.items():
            assert node.poll() is None, f"node {number} of {self.name} ended with {node.returncode}"
        wait_until(lambda: self.ask("cluster", "digest"))
        listed = json.loads(self.ask("cluster", "quarantine", "list", "--output=json"))
        assert not (any(listed.values()) if isinstance(listed, dict) else listed), f"quarantined: {listed}"


@dataclass
class Move:
    """The commands that move one namespace."""

    rig: Rig
    source: Access
    target: Access
    namespace: str

    def words(self, *options: str) -> list[str]:
        source = [] if "--abort" in options else self.source.as_source()
        # A release finds the source's address in the copy.
        source = source[2:] if "--release" in options else source
        return [
            str(self.rig.program),
            "import",
            *source,
            "--namespace",
            self.namespace,
            *self.target.as_target(),
            *options,
        ]

    def run(self, *options: str) -> Ended:
        return self.rig.run(self.words(*options))
