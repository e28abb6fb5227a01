"""Moves a namespace between two clusters with TLS, client certificates and API keys."""

import json
from collections.abc import Callable
from dataclasses import replace

from api import Access, Api, require_equal, wait_until
from crowd import fill, finish_activity, require_same, snapshot
from rig import Cluster, Move, Rig

SOURCE_NAME = "old.example.com"


def secured(rig: Rig, name: str, *options: str) -> Cluster:
    """Each cluster has its own CA and its own keys, so an option of the wrong side cannot work."""
    guards = ["--access-control", "--tls-client-auth=required", f"--audit-log={name}.audit"]
    return Cluster(rig, name, 1, *guards, certs=rig.certs(f"certs-{name}", *options))


def with_key(cluster: Cluster, owner: str, *roles: str) -> Access:
    printed = cluster.ask("key", "create", f"--owner={owner}", *(f"--role={role}" for role in roles), "--output=json")
    file = cluster.rig.folder / f"{owner}.key"
    file.write_text(json.loads(printed)["key"])
    return replace(cluster.access, key_file=file)


def check_security(rig: Rig, _temporal: Callable[[], Access]) -> None:
    a, b = secured(rig, "a", "--name", SOURCE_NAME), secured(rig, "b")
    source, target = Api(a.access, "shop").register(), Api(b.access, "shop")
    tokens = fill(source, 1)
    move = Move(rig, a.access, with_key(b, "mover", "temporal-system:admin"), "shop")

    weak = with_key(b, "intern", "shop:admin", "default:admin", "temporal-system:write")
    replace(move, target=weak).run().refused("admin")
    replace(move, target=replace(b.access, key_file=a.access.key_file)).run().refused()
    replace(move, source=replace(a.access, key_file=b.access.key_file)).run().refused()
    replace(move, source=replace(a.access, certs=b.access.certs)).run().refused()
    move.run("--from-tls-server-name=wrong.example.com").refused()
    without_certificate = [word for word in move.words() if not word.startswith(("--from-tls-cert", "--from-tls-key"))]
    rig.run(without_certificate).refused()
    require_equal(target.code("DescribeNamespace"), "NOT_FOUND", "the namespace after refused imports")

    # A key that only reads the namespace is enough for the public API.
    replace(move, source=with_key(a, "reader", "shop:read")).run().succeeded()
    require_same(snapshot(target), snapshot(source))
    move.run(f"--from-tls-server-name={SOURCE_NAME}").succeeded()
    replace(move, target=weak).run("--abort").refused("admin")
    replace(move, target=weak).run("--release").refused("admin")
    require_equal(
        target.code("SignalWorkflowExecution", workflow_execution={"workflow_id": "timer-0"}, signal_name="go"),
        "UNAVAILABLE",
        "a signal",
    )
    move.run("--release").succeeded()

    # An old token gives no right in its namespace.
    ((name, token),) = tokens.items()
    stranger = with_key(b, "stranger", "default:admin")
    for namespace, code in [("shop", "PERMISSION_DENIED"), ("default", "NOT_FOUND")]:
        answered = Api(stranger, namespace).code("RespondActivityTaskCompleted", task_token=token)
        require_equal(answered, code, f"a stranger's answer in {namespace}")
    finish_activity(Api(with_key(b, "worker", "shop:worker", "shop:write"), "shop"), name, token)

    def check_audit() -> None:
        text = (rig.folder / "b.audit").read_text()
        lines = [json.loads(line) for line in text.splitlines(keepends=True) if line.endswith("\n")]
        seen = {(it.get("caller"), it["method"], it.get("namespace"), it["code"]) for it in lines}
        assert ("mover", "Import", "shop", "Ok") in seen, seen
        assert any(it[0] == "intern" and "Import" in it[1] and it[3] == "PermissionDenied" for it in seen), seen
        assert move.target.key_file and move.target.key_file.read_text() not in text, "the audit log holds a key"

    wait_until(check_audit)
    b.require_sound()
