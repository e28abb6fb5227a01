"""StartWorkflowExecution: validation, defaults, id policies, de-duplication,
eager starts, cron and delays."""

from typing import Any

from probelib import Ctx, Group, Json, Observation, Proto

fields_group = Group("start_fields", parallel=6)
policies = Group("start_id_policies", parallel=6)
X1001 = "x" * 1001


def pick_start(r: Proto) -> Json:
    return {
        "started": r.started,
        "status": int(r.status),
        "has_run_id": bool(r.run_id),
        "eager": r.HasField("eager_workflow_task"),
    }


def start(name: str, matters: bool = False, **kw: Any) -> None:
    """One start with some fields changed; only the answer counts."""

    def fn(c: Ctx) -> Observation:
        f: Json = c.start_fields(c.id("wf"), c.id("tq"))
        f.update(kw)
        return c.obs("StartWorkflowExecution", pick=lambda r: {"started": r.started, "status": int(r.status)}, **f)

    fields_group.add(name, fn, message_matters=matters)


T = "WORKFLOW_ID_CONFLICT_POLICY_"
R = "WORKFLOW_ID_REUSE_POLICY_"


policies.message_matters(
    "running__unspecified__unspecified",
    "complete__reject_duplicate__unspecified",
    "complete__allow_duplicate_failed_only__unspecified",
)
