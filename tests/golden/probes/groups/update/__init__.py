"""Workflow updates, polling for them, and update-with-start."""

from typing import Any

from probelib import Ctx, Group, Json, Proto, cmd_timer, exe, payloads, update_response_messages

update = Group("update", parallel=6)
multi = Group("update_with_start", parallel=6)
NO_RUN = "00000000-0000-0000-0000-000000000001"
STAGE = "UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_"


def fields(wid: str, run: str = "", uid: str = "u1", stage: str = "COMPLETED", **kw: Any) -> Any:
    f = dict(
        workflow_execution=exe(wid, run),
        wait_policy={"lifecycle_stage": STAGE + stage},
        request={"meta": {"update_id": uid, "identity": "probe"}, "input": {"name": "upd", "args": payloads("a")}},
    )
    f.update(kw)
    return f


def send(
    c: Ctx, wid: str, run: str = "", uid: str = "u1", stage: str = "COMPLETED", timeout: float = 10, **kw: Any
) -> Json:
    return c.obs("UpdateWorkflowExecution", timeout=timeout, **fields(wid, run, uid, stage, **kw))


def poll(
    c: Ctx, wid: str, uid: str = "u1", run: str = "", stage: str | None = None, timeout: float = 10, **kw: Any
) -> Json:
    f: Json = dict(update_ref={"workflow_execution": exe(wid, run), "update_id": uid}, timeout=timeout)
    if stage:
        f["wait_policy"] = {"lifecycle_stage": STAGE + stage}
    f.update(kw)
    return c.obs("PollWorkflowExecutionUpdate", **f)


def admitted(c: Ctx, wid: str, *uids: str) -> None:
    """Waits until the workflow has the updates that were sent in the background."""
    c.until(lambda: all("ok" in poll(c, wid, uid) for uid in uids))


def work(c: Ctx, tq: str, *more: Json, **kw: Any) -> tuple[Proto, Any]:
    """One workflow task on which every update is answered."""
    t = c.poll_wft(tq)
    msgs, cmds = update_response_messages(t, **kw)
    o = c.complete_obs(t, *cmds, *more, messages=msgs)
    return t, o


def answer_all(c: Ctx, t: Proto) -> Json:
    msgs, cmds = update_response_messages(t)
    return c.complete_obs(t, *cmds, messages=msgs)


def idle(c: Ctx) -> Any:
    return c.started(cmd_timer())


update.message_matters("on_workflow_closed_by_complete", "poll_unknown_update_of_closed")
