"""Installs the Debian package into roots of its own, and runs the commands of its units there."""

import os
import shutil
import subprocess
from pathlib import Path

from sandbox import GRPC, Machine, Sandbox, documented, manual, on_test_ports, run, stop, wait_until

UNITS = ["steadfast.service", "steadfast-backup.service", "steadfast-backup.timer", "steadfast-follow.service"]
CONFIG = "/etc/steadfast/steadfast.toml"
# The first id that systemd gives to a dynamic user.
DYNAMIC_USER = 61184
FILES = {
    "/usr/share/doc/steadfast/copyright": "Apache License",
    "/usr/share/doc/steadfast/THIRD-PARTY-LICENSES": "openraft",
    "/usr/share/bash-completion/completions/steadfast": "verify-backup",
    "/usr/share/zsh/vendor-completions/_steadfast": "#compdef steadfast",
    "/usr/share/fish/vendor_completions.d/steadfast.fish": "complete -c steadfast",
}


def dpkg(machine: Machine, *words: str | Path) -> None:
    machine.path("/var/lib/dpkg").mkdir(parents=True, exist_ok=True)
    own = [f"--root={machine.root}", f"--log={machine.root}/dpkg.log", "--force-script-chrootless"]
    # The configuration of dpkg in a minimal system leaves out documents.
    run(["dpkg", *own, "--path-include=*", *words])


def install(box: Sandbox, host: str) -> Machine:
    machine = box.machine(host)
    (package,) = box.packages.glob("*.deb")
    dpkg(machine, "--install", package)
    return machine


def configure(machine: Machine, lines: list[str]) -> None:
    """Removes the comment sign from the lines that begin with one of these texts."""
    text = machine.path(CONFIG).read_text().replace("node-id = 1", f"node-id = {'abc'.index(machine.host) + 1}")
    for line in lines:
        assert f"\n# {line}" in text, f"{CONFIG} lacks {line}"
        text = text.replace(f"\n# {line}", f"\n{line}")
    machine.path(CONFIG).write_text(on_test_ports(text))


def keys_group(machine: Machine, name: str = "steadfast-keys") -> str:
    groups = [line.split(":") for line in machine.path("/etc/group").read_text().splitlines()]
    return next(group[2] for group in groups if group[0] == name)


def unit_command(machine: Machine, unit: str) -> list[str]:
    """Prepares the user and the state directory as systemd does, and returns the unit's command."""
    lines = machine.path(f"/lib/systemd/system/{unit}").read_text().splitlines()
    settings = dict(line.split("=", 1) for line in lines if "=" in line and not line.startswith("#"))
    state = machine.path(f"/var/lib/{settings['StateDirectory']}")
    state.mkdir(exist_ok=True)
    os.chown(state, DYNAMIC_USER, DYNAMIC_USER)
    machine.user = f"{DYNAMIC_USER}:{DYNAMIC_USER}"
    machine.groups = keys_group(machine, settings["SupplementaryGroups"])
    return machine.command(settings["ExecStart"].split())


def start(box: Sandbox, machine: Machine) -> subprocess.Popen[bytes]:
    return box.start(machine.host, unit_command(machine, "steadfast.service"), machine.addresses())


def check_package(box: Sandbox) -> None:
    machine = install(box, "a")
    for file, text in FILES.items():
        assert text in machine.path(file).read_text(), f"{file} lacks `{text}`"
    assert not machine.path("/etc/systemd").exists(), "the package has enabled a unit"
    verify_units(machine)

    configure(machine, ["node-id"])
    edited = machine.path(CONFIG).read_text()
    dpkg(machine, "--install", *box.packages.glob("*.deb"))
    assert machine.path(CONFIG).read_text() == edited, "an upgrade has replaced the configuration"
    data = machine.path("/var/lib/steadfast")
    data.mkdir()
    dpkg(machine, "--purge", "steadfast")
    assert data.exists() and not machine.path("/usr/bin/steadfast").exists()


def verify_units(machine: Machine) -> None:
    units = machine.path("/lib/systemd/system")
    for target in Path("/lib/systemd/system").glob("*.target"):
        shutil.copy(target, units)
    # The reload needs the shell that each system has.
    shell = machine.path("/bin/sh")
    shell.parent.mkdir(exist_ok=True)
    shell.touch(mode=0o755)
    words = ["systemd-analyze", "verify", f"--root={machine.root}", "--man=no", *(str(units / unit) for unit in UNITS)]
    ended = subprocess.run(words, capture_output=True, text=True)
    # An unknown key is only a warning.
    assert ended.returncode == 0 and "steadfast" not in ended.stderr, ended.stderr


def check_units(box: Sandbox) -> None:
    """Follows the manual on three machines."""
    box.client(*documented(manual(), "steadfast certs")[1:])
    machines = [install(box, host) for host in "abc"]
    for machine in machines:
        copy = " ".join(documented(manual(), "install ")).replace("certs/a/", f"certs/{machine.host}/")
        copy = copy.replace("steadfast-keys", keys_group(machine)).replace(" /etc/", f" {machine.root}/etc/")
        run(["sh", "-c", copy], folder=box.folder)
        configure(machine, ["node-id", "initial-members", "tls-dir", "access-control", "admin-key-file"])
    nodes = [start(box, machine) for machine in machines]
    box.require_secure_service("a", box.folder / "certs")

    backup = machines[0].path("/etc/steadfast/backup.toml")
    backup.write_text(backup.read_text().replace("127.0.0.1:7233", f"a:{GRPC}"))
    run(unit_command(machines[0], "steadfast-backup.service"))
    box.require_backup(machines[0].path("/var/lib/steadfast-backups"))

    follow = machines[1].path("/etc/steadfast/follow.toml")
    follow.write_text(follow.read_text().replace("127.0.0.1:7233", f"b:{GRPC}"))
    follower = box.start("follower", unit_command(machines[1], "steadfast-follow.service"), {})
    box.require_follower(follower, "b", machines[1].path("/var/lib/steadfast-follow"))
    stop(nodes[0])


def check_released_configuration(box: Sandbox) -> None:
    """The two keys that the package of 0.1.0 asked for are still enough."""
    for machine in [install(box, host) for host in "abc"]:
        configure(machine, ["node-id", "initial-members"])
        start(box, machine)
    wait_until(lambda: box.client("cluster", "health", "--strict", "--address", f"a:{GRPC}"))
