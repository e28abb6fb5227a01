"""A namespace moves from one Steadfast cluster to another, behind deploy/nginx-two-clusters.conf."""

import os
import re
import signal
from collections.abc import Callable
from pathlib import Path

from api import Access, Api, require_equal, wait_for, wait_until
from crowd import finish_activity, start_activity
from rig import REPOSITORY, Cluster, Move, Rig, free_address
from waits import Story
from workers import PROGRAMS

NAME = "flows.example.com"
ROUTE = "shop steadfast_b;"
TEMPORARY = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]


class Front:
    """nginx with the file of deploy/, in which only addresses and paths are replaced."""

    def __init__(self, rig: Rig, certs: Path, clusters: list[Cluster]) -> None:
        self.rig, self.access = rig, Access(free_address(), certs)
        site = (REPOSITORY / "deploy/nginx-two-clusters.conf").read_text()
        site = site.replace(f"{NAME}:7233", self.access.address).replace("/etc/nginx/steadfast", f"{certs}/127.0.0.1")
        for cluster in clusters:
            for number in (1, 2, 3):
                node = cluster.addresses[min(number, len(cluster.addresses))]
                site = site.replace(f"{cluster.name}{number}:7233", node["grpc"])
        assert ROUTE in site and not re.search(r":7233\b", site), site
        self.site = site
        self.write(site.replace(ROUTE, ""))
        self.process = rig.start("nginx", ["nginx", "-e", "stderr", "-c", rig.folder / "nginx.conf"])
        rig.parents.append(self.process)

    def write(self, site: str) -> None:
        folder = self.rig.folder
        paths = "".join(f"{name}_temp_path {folder}/{name};" for name in TEMPORARY)
        user = "user root;" if os.getuid() == 0 else ""
        start = f"daemon off; {user} pid {folder}/pid; error_log stderr; events {{}}"
        (folder / "nginx.conf").write_text(f"{start} http {{ access_log off; {paths}\n{site} }}")

    def route_to_b(self) -> None:
        self.write(self.site)
        self.process.send_signal(signal.SIGHUP)


def check_two_clusters(rig: Rig, _temporal: Callable[[], Access]) -> None:
    certs = rig.certs("certs", "--name", NAME)
    a, b = (Cluster(rig, name, 3 if rig.is_long else 1, certs=certs) for name in "ab")
    source, target = Api(a.access, "shop").register(), Api(b.access, "shop")
    front = Front(rig, certs, [a, b])
    shop, other = Api(front.access, "shop"), Api(front.access, "default")
    wait_until(shop.count)
    token_that_stays = start_activity(other, "stays")

    move = Move(rig, a.access, b.access, "shop")
    story = Story(rig, list(PROGRAMS) if rig.is_long else ["python", "go"], "shop")
    story.park(shop)
    move.run().succeeded()
    story.stop_workers(shop)
    story.move(move, source, target)

    target.start("only-on-b", "nobody")
    front.route_to_b()
    # The old process of nginx closes its listening socket and its idle connections together.
    wait_for(lambda: shop.code("DescribeWorkflowExecution", execution={"workflow_id": "only-on-b"}), "OK", "the route")
    story.finish(shop)
    require_equal(source.kinds("python-signal").count("WORKFLOW_EXECUTION_SIGNALED"), 0, "signals that went to a")
    finish_activity(other, "stays", token_that_stays)
    require_equal(Api(a.access, "default").result("stays"), "paid", "the workflow of the other namespace")
    require_equal(Api(b.access, "default").count(), 0, "workflows of the other namespace on b")
    for cluster in (a, b):
        cluster.require_sound()
