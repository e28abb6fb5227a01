"""Lets a real Prometheus scrape three nodes, with the configuration, alerts and dashboard of deploy/monitoring."""

import json
import os
import re
import shutil
import subprocess
import urllib.parse
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from sandbox import DEPLOY, FOLLOWER, Machine, Sandbox, documented, get, manual, on_test_ports, refusal, run, wait_until

FILES = DEPLOY / "monitoring"
PROMETHEUS = "127.0.0.1:17290"
VARIABLES = {"$job": "steadfast", "$namespace": ".*", "$taskqueue": ".*", "$__rate_interval": "1m"}
# These series begin with an event that `steadfast bench` does not cause.
UNSEEN = {"workflow_failed", "workflow_timeout", "workflow_cancel", "workflow_continued_as_new", "poll_timeouts"}
METRIC = re.compile(r"\b(?:steadfast|service|process|workflow|poll|approximate|task_schedule)_\w+")
# The disk of the first node. It is low below 5 % and full below an eighth of that.
DISK_MIB, LOW_MIB = 512, 16


def check_rules(box: Sandbox) -> None:
    run(["promtool", "check", "rules", FILES / "alerts.yml"])
    run(["promtool", "check", "config", "--syntax-only", FILES / "prometheus.yml"])
    run(["promtool", "test", "rules", Path(__file__).with_name("slow_alerts.yml")], {"TMPDIR": str(box.folder)})


def ask(path: str, **parameters: str) -> Any:
    return json.loads(get(f"http://{PROMETHEUS}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"))["data"]


def with_values(text: str) -> str:
    for name, value in VARIABLES.items():
        text = text.replace(name, value)
    return text


def require_values(queries: list[str]) -> None:
    def is_empty(query: str) -> bool:
        return all(series["value"][1] == "NaN" for series in ask("query", query=with_values(query))["result"])

    empty = [query for query in queries if is_empty(query)]
    assert not empty, "these queries return nothing:\n" + "\n".join(empty)


def require_dashboard() -> None:
    dashboard = json.loads((FILES / "dashboard.json").read_text())
    queries = [target["expr"] for panel in dashboard["panels"] for target in panel.get("targets", [])]
    assert len(queries) > 30
    for variable in dashboard["templating"]["list"]:
        if found := re.fullmatch(r"label_values\((.*), (\w+)\)", variable["query"]):
            queries.append(f"count by ({found[2]}) ({found[1]}) unless count({found[1]})")
    require_values(queries)


def require_known_metrics() -> None:
    """A query can return something, or an alert stay quiet, although one of its names is wrong."""
    used = set(METRIC.findall((FILES / "alerts.yml").read_text() + (FILES / "dashboard.json").read_text()))
    unknown = used - set(ask("label/__name__/values")) - UNSEEN
    assert not unknown, f"no node has these metrics: {sorted(unknown)}"


def require_alerts(*expected: str) -> None:
    """Requires that exactly these alerts fire. An alert of one node is written as `name on host`."""
    rules = [rule for group in ask("rules")["groups"] for rule in group["rules"]]
    broken = [(rule["name"], rule.get("lastError")) for rule in rules if rule["health"] != "ok"]
    assert rules and not broken, broken
    firing = set()
    for alert in (alert for rule in rules for alert in rule["alerts"] if alert["state"] == "firing"):
        assert not re.search("<no value>|<error", alert["annotations"]["summary"]), alert
        name, host = alert["labels"]["alertname"], alert["labels"].get("instance", "").split(":")[0]
        firing.add(name.removeprefix("Steadfast") + (f" on {host}" if host else ""))
    # These depend on the load of the machine, or on calls that the test lets fail.
    firing -= {"LeaderChangesOften", "CallsFail", "DiskFills on a"}
    assert firing == set(expected), f"{sorted(firing)} fire, not {sorted(expected)}"


def start_node(box: Sandbox, machine: Machine) -> subprocess.Popen[bytes]:
    certs = box.folder / "certs"
    words: list[str | Path] = [box.program, "server", "--node-id", str("abc".index(machine.host) + 1)]
    words += [
        "--data-dir",
        machine.path("/disk/data"),
        "--initial-members",
        on_test_ports("1=a:7234,2=b:7234,3=c:7234"),
    ]
    words += ["--tls-dir", certs / machine.host, "--access-control", "--admin-key-file", certs / "admin-key"]
    return box.start(machine.host, words, machine.addresses())


def start_follower(box: Sandbox) -> subprocess.Popen[bytes]:
    certs = box.folder / "certs"
    words: list[str | Path] = [box.program, "backup", "--follow", "--into", box.folder / "series"]
    words += ["--address", on_test_ports("a:7233"), "--metrics-address", f"a:{FOLLOWER}"]
    return box.start("follower", [*words, "--tls-ca-path", certs / "ca.pem", "--api-key-file", certs / "admin-key"], {})


def start_prometheus(box: Sandbox, key: str) -> None:
    """Uses copies of the files with shorter times."""
    folder = box.folder / "prometheus"
    folder.mkdir()
    (folder / "metrics-key").write_text(key)
    shutil.copy(box.folder / "certs/ca.pem", folder)
    config = re.sub(r"# (- job_name|  static_configs)", r"\1", (FILES / "prometheus.yml").read_text())
    (folder / "prometheus.yml").write_text(on_test_ports(config).replace("15s", "1s"))
    alerts = re.sub(r"for: \w+", "for: 1s", (FILES / "alerts.yml").read_text())
    (folder / "alerts.yml").write_text(alerts.replace("follow_age_seconds > 30", "follow_age_seconds > 5"))
    options = [f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/data"]
    box.start("prometheus", ["prometheus", *options, f"--web.listen-address={PROMETHEUS}"], {})


def work(admin: Callable[..., str]) -> None:
    admin("bench", "--workflows", "20", "--warmup", "0")
    admin("bench", "--terminated", "3", "--warmup", "0")
    refusal(lambda: admin("bench", "--terminated", "1", "--namespace", "missing"))


def check_scrapes(box: Sandbox) -> None:
    box.client(*documented(manual(), "steadfast certs")[1:])
    machines = [box.machine(host) for host in "abc"]
    disk = machines[0].path("/disk")
    disk.mkdir()
    run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m", "tmpfs", disk])
    nodes = [start_node(box, machine) for machine in machines]
    admin = box.as_admin("a", box.folder / "certs")
    wait_until(lambda: admin("cluster", "health", "--strict"))
    # The dashboard shows the expiry of keys, and the manual's key has none.
    admin("key", "create", "--owner", "worker", "--role", "default:worker")
    follower = start_follower(box)
    start_prometheus(box, admin(*documented(manual(), "steadfast key create")[1:]))

    # A rate needs a scrape before and after the work.
    work(admin)
    wait_until(partial(require_values, ["sum(up) == 4", "workflow_success", "steadfast_follow_restorable == 1"]))
    work(admin)
    admin("backup", "--into", box.folder / "backups")
    wait_until(require_dashboard)
    require_known_metrics()
    wait_until(require_alerts)

    with (disk / "filler").open("wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(disk).free - (LOW_MIB << 20))
    wait_until(partial(require_alerts, "DiskLow on a"))
    (disk / "filler").unlink()
    nodes[2].kill()
    one_lost = ["NodeDown on c", "VoterUnreachable"]
    wait_until(partial(require_alerts, *one_lost))
    nodes[1].kill()
    majority_lost = ["NodeDown on b", "MajorityLost", "NoLeader", "NodeNotReady on a", "FollowerBehind on a"]
    wait_until(partial(require_alerts, *one_lost, *majority_lost))
    nodes[0].kill()
    follower.kill()
    wait_until(partial(require_alerts, "NoMetrics", "FollowerDown on a", *(f"NodeDown on {host}" for host in "abc")))
