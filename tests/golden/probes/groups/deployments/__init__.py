"""Worker deployments and their versions; options of a running workflow."""

from typing import Any

from probelib import Ctx, Group, Json, Proto, RpcFail

# These are slow on the real server, and more so when it is busy: they run
# after the other groups.
group = Group("deployments", parallel=3, serial=True)
routing = Group("deployment_routing", parallel=3, serial=True)
options = Group("workflow_options", parallel=6)
X1001 = "x" * 1001
NO_RUN = "00000000-0000-0000-0000-000000000001"


def version(dep: str, build: str) -> Json:
    return {"deployment_name": dep, "build_id": build}


def dep_opts(dep: str, build: str) -> Json:
    return {"deployment_name": dep, "build_id": build, "worker_versioning_mode": "WORKER_VERSIONING_MODE_VERSIONED"}


def poll_once(c: Ctx, dep: str, build: str, tq: str) -> None:
    """A short poll by a versioned worker makes the version known. The first
    one of a deployment may take longer than its deadline."""
    c.no_wft(tq, identity="v-worker", deployment_options=dep_opts(dep, build))


def known(c: Ctx, dep: str, build: str, tq: str | None = None) -> str:
    """Makes a version of a deployment known, with its task queue."""
    tq = tq or c.id("tq")
    while True:
        poll_once(c, dep, build, tq)
        try:
            d = c.call("DescribeWorkerDeploymentVersion", deployment_version=version(dep, build))
            if any(q.name == tq for q in d.worker_deployment_version_info.task_queue_infos):
                return tq
        except RpcFail as e:
            if e.code != "NOT_FOUND":
                raise
        c.sleep(0.1)


def describe(c: Ctx, dep: str) -> Proto:
    return c.call("DescribeWorkerDeployment", deployment_name=dep, timeout=20)


PREVIOUS = ("previous_version", "previous_deployment_version", "previous_percentage")


def set_current(c: Ctx, dep: str, build: str, previous: bool = False, **kw: Any) -> Json:
    f: Json = dict(deployment_name=dep, build_id=build, identity="me", timeout=20)
    f.update(kw)
    # Under load the real server repeats the change inside; then "previous" is
    # the version itself. So only some probes look at it.
    return c.obs("SetWorkerDeploymentCurrentVersion", drop=() if previous else PREVIOUS, **f)


def set_ramping(c: Ctx, dep: str, build: str, percentage: float, previous: bool = False, **kw: Any) -> Json:
    f: Json = dict(deployment_name=dep, build_id=build, percentage=percentage, identity="me", timeout=20)
    f.update(kw)
    return c.obs("SetWorkerDeploymentRampingVersion", drop=() if previous else PREVIOUS, **f)


DROP = ("routing_config_update_state", "revision_number")
