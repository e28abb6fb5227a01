"""Runs the services of the Compose file in trees that the Containerfile describes, without a container engine."""

import json
import os
import shutil
from typing import Any

from sandbox import DEPLOY, Machine, Sandbox, run

# The image's ENTRYPOINT, which `from_image` checks.
PROGRAM = "/steadfast"


def from_image(box: Sandbox, host: str) -> Machine:
    machine = box.machine(host)
    lines = (box.packages / "Containerfile").read_text().splitlines()
    for instruction, *words in (line.split() for line in lines if line and not line.startswith("#")):
        if instruction == "COPY":
            copy(box, machine, words)
        elif instruction == "USER":
            machine.user = words[0]
        elif instruction == "ENTRYPOINT":
            assert json.loads("".join(words)) == [PROGRAM]
        else:
            assert instruction in ["FROM", "EXPOSE", "VOLUME"], f"this check does not know {instruction}"
    assert not machine.user.startswith("0:"), "the image runs as root"
    return machine


def copy(box: Sandbox, machine: Machine, words: list[str]) -> None:
    owner = words.pop(0).removeprefix("--chown=") if words[0].startswith("--chown=") else "0:0"
    *sources, target = words
    if target.endswith("/"):
        machine.path(target).mkdir()
    run(["cp", "--recursive", *(box.packages / source for source in sources), machine.path(target)])
    run(["chown", "--recursive", owner, machine.path(target)])


def mount_volume(box: Sandbox, machine: Machine, volume: Any) -> None:
    source, target = box.folder / "volumes" / volume["source"], machine.path(volume["target"])
    target.mkdir(exist_ok=True)
    if not source.exists():
        # A new volume takes the owner of the folder that it covers.
        shutil.copytree(target, source)
        os.chown(source, target.stat().st_uid, target.stat().st_gid)
    run(["mount", "--bind", "-o", "ro" if volume.get("read_only") else "rw", source, target])


def check_compose(box: Sandbox) -> None:
    rendered = run(["docker-compose", "--file", DEPLOY / "container/compose.yaml", "config", "--format", "json"])
    services = json.loads(rendered)["services"]
    for name in services:
        box.name(name, name)
    # Stands for the proxy's published port.
    box.name("localhost", "proxy")
    commands = {}
    for name, service in sorted(services.items(), key=lambda item: "depends_on" in item[1]):
        machine = from_image(box, name)
        for volume in service["volumes"]:
            mount_volume(box, machine, volume)
        command = machine.command([PROGRAM, *(word.replace("0.0.0.0", name) for word in service["command"])])
        if name == "follower":
            commands[name] = command
        elif "depends_on" in service:
            box.start(name, command, service.get("environment", {}) | machine.addresses())
        else:
            # Each `up` runs it again.
            run(command)
            run(command)
    box.require_secure_service("localhost", box.folder / "volumes/certs")
    # Stands for the restarts until a node answers.
    follower = box.start("follower", commands["follower"], {})
    box.require_follower(follower, "follower", box.folder / "volumes/backups/series")
