"""Runs programs as machines and containers would: with a file tree, a user and a host name of their own.

A check runs in its own namespaces, with only loopback and a tmpfs. Its processes and mounts end with it.
"""

import os
import re
import shlex
import shutil
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
DEPLOY = REPOSITORY / "deploy"
GRPC, RAFT, HTTP = 17233, 17234, 17283
FOLLOWER = 8234
# Limits each command and each wait. A debug build on a busy machine needs a few seconds.
PATIENCE_SECONDS = 40

Words = Sequence[str | Path]


def run(words: Words, env: Mapping[str, str] | None = None, folder: Path | None = None) -> str:
    """Returns what a command prints. It gets no variable of the caller but PATH."""
    whole = {"PATH": os.environ["PATH"], **(env or {})}
    ended = subprocess.run(words, env=whole, cwd=folder, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert ended.returncode == 0, f"{shlex.join(map(str, words))}:\n{ended.stdout}{ended.stderr}"
    return ended.stdout


def refusal(attempt: Callable[[], object]) -> str:
    """Returns the error of an attempt that must fail."""
    try:
        attempt()
    except AssertionError as error:
        return str(error)
    raise AssertionError("the attempt succeeded")


def wait_until(check: Callable[[], object]) -> None:
    """Repeats a check until it raises no error. The last error explains a time-out."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while True:
        try:
            check()
            return
        except (AssertionError, OSError):
            if time.monotonic() > deadline:
                raise
        time.sleep(0.2)


def get(url: str, tls: ssl.SSLContext | None = None, key: str | None = None) -> str:
    request = urllib.request.Request(url, headers={"Authorization": f"Bearer {key}"} if key else {})
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls))
    try:
        with opener.open(request, timeout=5) as answer:
            return str(answer.read().decode())
    except urllib.error.HTTPError as error:
        raise AssertionError(f"{url}: {error.code} {error.read().decode()}") from None


def require_text(text: str, part: str) -> None:
    assert part in text, text


def on_test_ports(text: str) -> str:
    return text.replace(":7233", f":{GRPC}").replace(":7234", f":{RAFT}").replace(":8233", f":{HTTP}")


def documented(text: str, beginning: str) -> list[str]:
    """Returns the words of the first indented command with this beginning."""
    lines = [line.strip() for line in text.splitlines() if line.startswith("  ")]
    return shlex.split(next(line for line in lines if line.startswith(beginning)))


def manual() -> str:
    return (REPOSITORY / "docs/operate/deploy.md").read_text()


@dataclass
class Machine:
    """A file tree, and the user of its programs."""

    host: str
    root: Path
    user: str = "0:0"
    groups: str = ""

    def path(self, inside: str) -> Path:
        return self.root / inside.lstrip("/")

    def command(self, words: Sequence[str]) -> list[str]:
        chroot = ["chroot", f"--userspec={self.user}", f"--groups={self.groups}", str(self.root)]
        return chroot + [on_test_ports(word) for word in words]

    def addresses(self) -> dict[str, str]:
        """Machines share loopback, so a node listens only on the address of its host name."""
        ports = {"GRPC": GRPC, "RAFT": RAFT, "HTTP": HTTP}
        return {f"STEADFAST_{name}_ADDRESS": f"{self.host}:{port}" for name, port in ports.items()}


@dataclass
class Sandbox:
    folder: Path
    program: Path
    packages: Path
    hosts: dict[str, str] = field(default_factory=lambda: {"localhost": "127.0.0.1"})

    def isolate(self) -> None:
        assert os.getpid() == 1, "mounts need the namespaces that check.py makes"
        run(["ip", "link", "set", "lo", "up"])
        run(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", self.folder])
        os.umask(0o022)
        self.name("localhost", "localhost")
        run(["mount", "--bind", self.folder / "hosts", "/etc/hosts"])

    def name(self, alias: str, host: str) -> None:
        """Makes a name resolve to the address of a host. A new host gets a new address."""
        self.hosts[alias] = self.hosts.setdefault(host, f"127.0.0.{len(self.hosts) + 1}")
        (self.folder / "hosts").write_text("".join(f"{address} {name}\n" for name, address in self.hosts.items()))

    def machine(self, host: str) -> Machine:
        """Makes a tree with names, /proc, and the libraries that a debug build needs."""
        self.name(host, host)
        machine = Machine(host, self.folder / "machines" / host)
        for folder in ["/etc", "/proc"]:
            machine.path(folder).mkdir(parents=True)
        os.link(self.folder / "hosts", machine.path("/etc/hosts"))
        machine.path("/etc/nsswitch.conf").write_text("hosts: files\n")
        run(["mount", "-t", "proc", "proc", machine.path("/proc")])
        libraries = subprocess.run(["ldd", self.program], capture_output=True, text=True).stdout
        for library in re.findall(r"(/\S+) \(0x", libraries):
            machine.path(library).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(library, machine.path(library))
        return machine

    def start(self, name: str, words: Words, env: Mapping[str, str]) -> subprocess.Popen[bytes]:
        whole = {"PATH": os.environ["PATH"], **{key: on_test_ports(value) for key, value in env.items()}}
        with (self.folder / f"{name}.log").open("a") as log:
            return subprocess.Popen(words, env=whole, stdout=log, stderr=log, stdin=subprocess.DEVNULL)

    def client(self, *words: str | Path, env: Mapping[str, str] | None = None) -> str:
        """Runs a command of the program, as an operator does."""
        return run([self.program, *(on_test_ports(str(word)) for word in words)], env, self.folder)

    def as_admin(self, host: str, certs: Path) -> Callable[..., str]:
        env = {
            "TEMPORAL_ADDRESS": f"{host}:{GRPC}",
            "TEMPORAL_TLS_SERVER_CA_CERT_PATH": str(certs / "ca.pem"),
            "TEMPORAL_TLS_CLIENT_CERT_PATH": str(certs / "client.pem"),
            "TEMPORAL_TLS_CLIENT_KEY_PATH": str(certs / "client.key"),
            "TEMPORAL_API_KEY": (certs / "admin-key").read_text().strip(),
        }
        return lambda *words: self.client(*words, env=env)

    def require_secure_service(self, host: str, certs: Path) -> None:
        """Requires a healthy cluster that runs workflows for its admin, and refuses a caller without a key."""
        admin = self.as_admin(host, certs)
        wait_until(lambda: admin("cluster", "health", "--strict"))
        admin("bench", "--workflows", "5", "--warmup", "0")
        anyone: Words = ["--address", f"{host}:{GRPC}", "--tls-ca-path", certs / "ca.pem"]
        refused = refusal(lambda: self.client("cluster", "members", *anyone))
        assert "no API key" in refused or "requires a client certificate" in refused, refused

    def require_backup(self, folder: Path) -> None:
        (backup,) = [path for path in folder.iterdir() if path.is_dir()]
        self.client("verify-backup", backup)

    def require_follower(self, follower: subprocess.Popen[bytes], host: str, series: Path, *options: str) -> None:
        """Requires a follower that makes its series restorable, and then stops in order."""
        wait_until(lambda: require_text(get(f"http://{host}:{FOLLOWER}/metrics"), "steadfast_follow_restorable 1\n"))
        stop(follower)
        require_text(self.client("verify-backup", series, *options), "can be restored to each time")

    def print_logs(self) -> None:
        for log in sorted(self.folder.glob("*.log")):
            print(f"--- {log.name}", *log.read_text().splitlines()[-12:], sep="\n")


def stop(process: subprocess.Popen[bytes]) -> None:
    process.terminate()
    assert process.wait(PATIENCE_SECONDS) == 0, f"{process.args!r} ended with {process.returncode}"
