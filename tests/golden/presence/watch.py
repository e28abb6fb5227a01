"""Records the fields of each answer and event in a situation."""

import contextlib
import threading
from collections.abc import Callable, Iterator
from typing import Any

import probelib as pl
from field_tree import presence
from probelib import Api, Background, Json, Metadata, Proto, RpcFail, cmd_activity, exe, update_response_messages

SECONDS = 60.0


class Watch(pl.Ctx):
    """A context that notes the presence of all that the server answers, but for
    calls that are repeated until something is so."""

    def __init__(self, api: Api, ns: str, ns_id: str) -> None:
        super().__init__(api, ns, ns_id, seconds=SECONDS)
        self.answers: Json = {}
        self.events_seen: dict[str, list[tuple[str, Json]]] = {}
        self.lock, self.thread = threading.Lock(), threading.local()

    @contextlib.contextmanager
    def quietly(self) -> Iterator[None]:
        before = getattr(self.thread, "quiet", False)
        self.thread.quiet = True
        try:
            yield
        finally:
            self.thread.quiet = before

    def bg(self, fn: Callable[..., Any], *args: Any, **kw: Any) -> Background:
        quiet = getattr(self.thread, "quiet", False)

        def run() -> Any:
            self.thread.quiet = quiet
            return fn(*args, **kw)

        return super().bg(run)

    def short(self, s: str) -> str:
        return self.n.names.get(s, s).strip("<>")

    def note(self, method: str, answer: Proto, run: str = "") -> None:
        if getattr(self.thread, "quiet", False):
            return

        def on_history(h: Proto) -> None:
            source = (
                answer
                if hasattr(answer, "workflow_execution")
                else next(
                    (getattr(answer, f) for f in ("workflow_task", "eager_workflow_task") if hasattr(answer, f)), None
                )
            )
            r = source.workflow_execution.run_id if source is not None else run
            self.run_name(r)
            for e in h.events:
                key = f"{self.short(r) or 'current'} {e.event_id:02} {pl.short_type(e)}"
                self.events_seen.setdefault(key, []).append((method, presence(e, self.short)))

        with self.lock:
            tree = answer if isinstance(answer, dict) else presence(answer, self.short, on_history)
            n = 1
            while f"{method} {n}" in self.answers:
                n += 1
            self.answers[f"{method} {n}"] = tree

    def send(self, method: str, req: Proto, timeout: float | None = 10.0, metadata: Metadata = ()) -> Proto:
        try:
            r = super().send(method, req, timeout, metadata)
        except RpcFail as e:
            if e.code != "DEADLINE_EXCEEDED":
                details = {}
                for d in e.details:
                    details.update(presence(d, self.short))
                self.note(method, {"error": {e.code: details}})
            raise
        self.note(method, r, req.execution.run_id if "History" in method else "")
        return r

    def until(self, *a: Any, **kw: Any) -> Any:
        with self.quietly():
            return super().until(*a, **kw)

    def _poll(self, method: str, what: str, timeout: float, kw: Json) -> Proto:
        with self.quietly():
            r = super()._poll(method, what, timeout, kw)
        self.note(method, r)
        return r

    def recorded(self) -> Json:
        """Answers by "RPC n", events by "run id Type"; an event that looks
        different in the answer of another RPC is there a second time."""
        out = dict(self.answers)
        for key, seen in self.events_seen.items():
            seen.sort(key=lambda x: not x[0].startswith("GetWorkflowExecutionHistory"))
            out[key] = seen[0][1]
            for method, tree in seen:
                if tree != seen[0][1]:
                    out[f"{key} in {method}"] = tree
        return out

    # ---- what situations are made of

    def tell(self, wid: str, run: str = "", status: str | None = None) -> None:
        """Everything the server says of a run: description, history both ways
        and, if its status is given, the entry in the list."""
        run = run or self.current(wid)
        self.describe(wid, run)
        self.events(wid, run)
        self.call("GetWorkflowExecutionHistoryReverse", execution=exe(wid, run), metadata=pl.AS_CLI)
        if status:
            q = f"WorkflowId = '{wid}' AND RunId = '{run}' AND ExecutionStatus = '{status}'"
            self.visible(q, 1)
            self.call("ListWorkflowExecutions", query=q)

    def current(self, wid: str) -> str:
        with self.quietly():
            return self.run_name(self.describe(wid).workflow_execution_info.execution.run_id)

    def fails(self, method: str, **kw: Any) -> None:
        try:
            self.call(method, **kw)
        except RpcFail:
            return
        raise AssertionError(f"{method} should have been refused")

    def activity(self, **kw: Any) -> tuple[str, str, str, str]:
        """A workflow with one activity scheduled: ids, queues, run id."""
        atq = self.id("atq")
        wid, tq, run = self.started(cmd_activity(atq, **kw))
        return wid, tq, run, atq

    def answer_updates(self, task: Proto, *more: Json, **kw: Any) -> Proto:
        msgs, cmds = update_response_messages(task, **kw)
        return self.complete(task, *cmds, *more, messages=msgs)
