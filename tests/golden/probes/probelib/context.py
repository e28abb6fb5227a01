"""The context of a probe: ids, calls, waits and a hand-written worker."""

from __future__ import annotations

import concurrent.futures
import threading
import time
import uuid
from collections.abc import Callable, Iterable, Sequence
from typing import Any

# Imported for their side effect: they put every message type in the pool.
from google.protobuf import descriptor_pool

from probelib.api import Api, ProbeTimeout, RpcFail
from probelib.commands import cmd_cancel, cmd_complete, cmd_fail
from probelib.messages import Json, Metadata, Proto, build, request_class
from probelib.normalise import Normaliser

PROBE_SECONDS = 30.0


AS_CLI = (("client-name", "temporal-cli"), ("client-version", "1.0.0"))


class Ctx:
    def __init__(
        self, api: Api, ns: str, ns_id: str, seconds: float = PROBE_SECONDS, shared: Any = None, label: str = ""
    ) -> None:
        self.api = api
        self.ns = ns
        self.ns_id = ns_id
        self.shared = shared
        self.n = Normaliser()
        self.begin = time.monotonic()
        self.end = self.begin + seconds
        self._runs = 0
        self._labels: dict[str, int] = {}
        self._later: list[tuple[str, Json]] = []
        self.may_time_out = False
        self.new_run = ""  # the run that the last reset created
        if ns:
            self.n.name(ns, "ns")
        if ns_id:
            self.n.name(ns_id, "ns-id")
        for v, shown in (getattr(shared, "names", None) or {}).items():
            self.n.names.setdefault(v, shown)

    # ---- time

    def left(self) -> float:
        t = self.end - time.monotonic()
        if t <= 0:
            raise ProbeTimeout("the probe ran out of time")
        return t

    def sleep(self, s: float) -> None:
        time.sleep(min(s, self.left()))

    def settle(self, seconds: float) -> None:
        """Gives the server time for work that no call shows, such as a call in the background.

        One long sleep can pass while this process or the server stands still. So the time counts
        only in short parts, each after an answer of the server."""
        for _ in range(round(seconds / 0.1)):
            self.call("DescribeNamespace")
            self.sleep(0.1)

    def until(self, fn: Callable[[], Any], every: float = 0.1, seconds: float | None = None) -> Any:
        """Calls fn until it returns something true, and returns that."""
        stop = time.monotonic() + (seconds if seconds is not None else self.left())
        while True:
            v = fn()
            if v:
                return v
            if time.monotonic() >= stop:
                raise ProbeTimeout("waited in vain")
            self.sleep(every)

    def later(self, method: str, /, **fields: Any) -> None:
        """A call to make when the probe is over, whatever comes of it."""
        self._later.append((method, fields))

    def clean_up(self) -> None:
        self.end = time.monotonic() + 5.0
        for method, fields in reversed(self._later):
            try:
                self.call(method, **fields)
            except (RpcFail, ProbeTimeout):
                pass

    def bg(self, fn: Callable[..., Any], *args: Any, **kw: Any) -> Background:
        """Runs fn in a thread; the result is fetched with .get()."""
        return Background(self, fn, args, kw)

    # ---- ids

    def id(self, label: str = "id") -> str:
        """A new unique id; shown as <label> in observations."""
        n = self._labels[label] = self._labels.get(label, 0) + 1
        shown = label if n == 1 else f"{label}{n}"
        v = f"{label}-{uuid.uuid4().hex[:10]}"
        self.n.name(v, shown)
        return v

    def run_name(self, run_id: str, label: str | None = None) -> str:
        if run_id and run_id not in self.n.names:
            self._runs += 1
            self.n.name(run_id, label or f"run{self._runs}")
        return run_id

    # ---- calls

    def call(self, method: str, /, timeout: float | None = 10.0, metadata: Metadata = (), **fields: Any) -> Proto:
        """The response, or RpcFail. Adds the namespace where there is one and
        none is given (pass namespace=None to leave it out)."""
        cls = request_class(method)
        if "namespace" not in fields and "namespace" in cls.DESCRIPTOR.fields_by_name and self.ns:
            fields["namespace"] = self.ns
        req = build(cls, fields)
        return self.send(method, req, timeout, metadata)

    def send(self, method: str, req: Proto, timeout: float | None = 10.0, metadata: Metadata = ()) -> Proto:
        while True:
            try:
                return self.api.call(method, req, min(timeout, self.left()) if timeout else None, metadata)
            except RpcFail as e:
                if (
                    e.code == "NOT_FOUND"
                    and self.ns
                    and e.message in (f"Namespace {self.ns} is not found.", f"Namespace {self.ns_id} is not found.")
                    and time.monotonic() < self.begin + 8.0
                ):
                    self.sleep(0.2)  # a new namespace has not reached every cache yet
                    continue
                # Rate limits of the server under test are not what we probe.
                if e.code in ("RESOURCE_EXHAUSTED", "UNAVAILABLE") and "rate limit exceeded" in e.message:
                    self.sleep(0.3)
                    continue
                # Two changes of namespaces met on the real server.
                if e.code == "UNAVAILABLE" and "conditional update error" in e.message:
                    self.sleep(0.1)
                    continue
                raise

    def obs(
        self, method: str, /, pick: Callable[..., Any] | None = None, drop: Sequence[str] = (), **fields: Any
    ) -> Json:
        """The observation of one call. That a call runs into its deadline is
        an observation only where the probe says so."""
        try:
            r = self.call(method, **fields)
        except RpcFail as e:
            if e.code == "DEADLINE_EXCEEDED" and not self.may_time_out:
                raise ProbeTimeout(f"{method} did not answer before its deadline") from None
            return self.n.error(e)
        return {"ok": self.n.any_value(pick(r)) if pick else self.n.msg(r, drop)}

    def err(self, method: str, /, **fields: Any) -> Json:
        """Like obs, for calls of which only the error counts."""
        return self.obs(method, pick=lambda r: {}, **fields)

    def norm(self, x: object) -> Any:
        return self.n.any_value(x)

    # ---- workflows

    def start_fields(self, wid: str | None, tq: str | None, wtype: str | None = "probe-type", **kw: Any) -> Json:
        f = dict(
            workflow_id=wid,
            workflow_type={"name": wtype} if wtype is not None else None,
            task_queue={"name": tq} if tq is not None else None,
            identity="probe",
            request_id=str(uuid.uuid4()),
        )
        f.update(kw)
        return f

    def start(self, wid: str, tq: str, wtype: str = "probe-type", **kw: Any) -> str:
        """Starts a workflow and returns its run id. Its workflow tasks have
        more than the usual 10 s, for the sake of busy machines."""
        kw.setdefault("workflow_task_timeout", "30s")
        r = self.call("StartWorkflowExecution", **self.start_fields(wid, tq, wtype, **kw))
        return self.run_name(r.run_id)

    def new(self, **kw: Any) -> tuple[str, str, str]:
        """A started workflow with fresh ids: (workflow id, task queue, run id)."""
        wid, tq = self.id("wf"), self.id("tq")
        return wid, tq, self.start(wid, tq, **kw)

    def describe(self, wid: str, run: str = "") -> Proto:
        return self.call("DescribeWorkflowExecution", execution={"workflow_id": wid, "run_id": run})

    def status(self, wid: str, run: str = "") -> str:
        d = self.describe(wid, run)
        return status_name(d.workflow_execution_info.status)

    def wait_status(self, wid: str, status: str, run: str = "", seconds: float | None = None) -> None:
        self.until(lambda: self.status(wid, run) == status, seconds=seconds)

    def events(self, wid: str, run: str = "") -> list[Proto]:
        """The stored events. (To a command line client the server does not show
        the events of a workflow task that are not stored yet.)"""
        evs, token = [], b""
        while True:
            r = self.call(
                "GetWorkflowExecutionHistory",
                execution={"workflow_id": wid, "run_id": run},
                next_page_token=token,
                metadata=AS_CLI,
            )
            evs.extend(r.history.events)
            token = r.next_page_token
            if not token:
                return evs

    def names(self, events: Iterable[Proto]) -> list[str]:
        return [f"{e.event_id} {short_type(e)}" for e in events]

    def history(self, wid: str, run: str = "") -> list[str]:
        return self.names(self.events(wid, run))

    def full(self, events: Iterable[Proto], drop: Sequence[str] = ()) -> list[Json]:
        return [self.event(e, drop) for e in events]

    def event(self, e: Proto, drop: Sequence[str] = ()) -> Json:
        which = e.WhichOneof("attributes")
        d = {"id": e.event_id, "type": short_type(e)}
        if which:
            d["attributes"] = self.n.msg(getattr(e, which), drop)
        if e.HasField("user_metadata"):
            d["user_metadata"] = self.n.msg(e.user_metadata)
        if e.links:
            d["links"] = [self.n.msg(link) for link in e.links]
        if e.worker_may_ignore:
            d["worker_may_ignore"] = True
        return d

    def last(self, wid: str, type_name: str, run: str = "") -> Json | None:
        """The last event of a type, normalised (None if there is none)."""
        for e in reversed(self.events(wid, run)):
            if short_type(e) == type_name:
                return self.event(e)
        return None

    def wait_event(self, wid: str, type_name: str, run: str = "", count: int = 1, seconds: float | None = None) -> None:
        def have() -> bool:
            return sum(1 for e in self.events(wid, run) if short_type(e) == type_name) >= count

        self.until(have, every=0.15, seconds=seconds)

    def signal(self, wid: str, name: str = "s", run: str = "", **kw: Any) -> None:
        self.call(
            "SignalWorkflowExecution", workflow_execution={"workflow_id": wid, "run_id": run}, signal_name=name, **kw
        )

    def signals(self, wid: str, count: int) -> None:
        """Many signals, a few at a time."""
        with concurrent.futures.ThreadPoolExecutor(8) as ex:
            list(ex.map(lambda i: self.signal(wid), range(count)))

    def work_while(self, pending: Background, tq: str, handle: Callable[..., Any]) -> Any:
        """Polls for a workflow task as long as a call in the background has not
        returned; the first task is given to `handle`."""
        for _ in range(5):
            if pending.done():
                return None
            self.sleep(0.1)
        while not pending.done():
            try:
                t = self.poll_wft(tq, timeout=1.0)
            except ProbeTimeout:
                self.left()
                continue
            return handle(t)
        return None

    # ---- a hand-written worker

    def _poll(self, method: str, what: str, timeout: float, kw: Json) -> Proto:
        """Polls until there is a task; an empty answer and a deadline are the same."""
        stop = time.monotonic() + min(timeout, self.left())
        while True:
            left = stop - time.monotonic()
            if left < 0.05:
                raise ProbeTimeout(f"no {what} on the queue")
            try:
                r = self.call(method, identity="probe-worker", timeout=max(left, 3.0), **kw)
            except RpcFail as e:
                if e.code not in ("DEADLINE_EXCEEDED", "CANCELLED"):
                    raise
                continue
            if r.task_token:
                if method != "PollNexusTaskQueue":
                    self.run_name(r.workflow_execution.run_id)
                return r

    def poll_wft(self, tq: str, timeout: float = 20.0, sticky_of: str | None = None, **kw: Any) -> Proto:
        q = {"name": tq}
        if sticky_of:
            q = {"name": tq, "kind": "TASK_QUEUE_KIND_STICKY", "normal_name": sticky_of}
        return self._poll("PollWorkflowTaskQueue", "workflow task", timeout, dict(kw, task_queue=q))

    def poll_act(self, tq: str, timeout: float = 20.0, **kw: Any) -> Proto:
        return self._poll("PollActivityTaskQueue", "activity task", timeout, dict(kw, task_queue={"name": tq}))

    def poll_nexus(self, tq: str, timeout: float = 20.0, **kw: Any) -> Proto:
        return self._poll("PollNexusTaskQueue", "nexus task", timeout, dict(kw, task_queue={"name": tq}))

    def no_task(self, method: str, tq: str, timeout: float = 2.6, **kw: Any) -> bool:
        """True when a short poll finds nothing."""
        f: Json = dict(task_queue={"name": tq}, identity="probe-worker", timeout=timeout)
        f.update(kw)
        try:
            return not self.call(method, **f).task_token
        except RpcFail as e:
            if e.code == "DEADLINE_EXCEEDED":
                return True
            raise

    def no_wft(self, tq: str, timeout: float = 2.6, **kw: Any) -> bool:
        return self.no_task("PollWorkflowTaskQueue", tq, timeout, **kw)

    def no_act(self, tq: str, timeout: float = 2.6, **kw: Any) -> bool:
        return self.no_task("PollActivityTaskQueue", tq, timeout, **kw)

    def complete(self, task: Proto, *commands: Json, timeout: float = 10.0, **kw: Any) -> Proto:
        token = task if isinstance(task, bytes) else task.task_token
        return self.call(
            "RespondWorkflowTaskCompleted",
            task_token=token,
            commands=list(commands),
            identity="probe-worker",
            timeout=timeout,
            **kw,
        )

    def complete_obs(self, task: Proto, *commands: Json, pick: Callable[..., Any] | None = None, **kw: Any) -> Json:
        try:
            r = self.complete(task, *commands, **kw)
        except RpcFail as e:
            if e.code == "DEADLINE_EXCEEDED":
                raise ProbeTimeout("the completion was not answered") from None
            return self.n.error(e)
        return {"ok": self.n.any_value(pick(r)) if pick else self.n.msg(r)}

    def started(self, *commands: Json, **kw: Any) -> tuple[str, str, str]:
        """A workflow whose first workflow task was answered with `commands`."""
        wid, tq, run = self.new(**kw)
        t = self.poll_wft(tq)
        self.complete(t, *commands)
        return wid, tq, run

    def closed(
        self, how: str = "complete", wid: str | None = None, tq: str | None = None, **kw: Any
    ) -> tuple[str, str, str]:
        """A workflow that is closed in the given way."""
        wid = wid or self.id("wf")
        tq = tq or self.id("tq")
        run = self.start(wid, tq, **kw)
        if how == "terminate":
            self.call(
                "TerminateWorkflowExecution", workflow_execution={"workflow_id": wid, "run_id": run}, reason="probe"
            )
        elif how == "timeout":
            self.wait_status(wid, "TIMED_OUT", run)
        else:
            t = self.poll_wft(tq)
            if how == "complete":
                self.complete(t, cmd_complete("done"))
            elif how == "fail":
                self.complete(t, cmd_fail("boom"))
            elif how == "cancel":
                self.call("RequestCancelWorkflowExecution", workflow_execution={"workflow_id": wid, "run_id": run})
                try:
                    self.complete(t, cmd_cancel())
                except RpcFail:
                    pass
                if self.status(wid, run) == "RUNNING":
                    self.complete(self.poll_wft(tq), cmd_cancel())
            else:
                raise ValueError(how)
        return wid, tq, run

    def visible(
        self, query: str, count: int, method: str = "CountWorkflowExecutions", seconds: float | None = None
    ) -> None:
        """Waits until the visibility store counts `count` for the query."""
        self.until(lambda: self.call(method, query=query).count == count, every=0.2, seconds=seconds)


class Background:
    def __init__(self, c: Ctx, fn: Callable[..., Any], args: tuple[Any, ...], kw: Json) -> None:
        self.c, self.value, self.error = c, None, None

        def run() -> None:
            try:
                self.value = fn(*args, **kw)
            except BaseException as e:  # handed to the waiter
                self.error = e

        self.thread = threading.Thread(target=run, daemon=True)
        self.thread.start()

    def done(self) -> bool:
        return not self.thread.is_alive()

    def get(self) -> Any:
        self.thread.join(self.c.left())
        if self.thread.is_alive():
            raise ProbeTimeout("a background call did not return")
        if self.error is not None:
            raise self.error
        return self.value


def status_name(n: int) -> str:
    d = descriptor_pool.Default().FindEnumTypeByName("temporal.api.enums.v1.WorkflowExecutionStatus")
    return d.values_by_number[n].name.replace("WORKFLOW_EXECUTION_STATUS_", "")


_EVENT_TYPES = descriptor_pool.Default().FindEnumTypeByName("temporal.api.enums.v1.EventType")


def short_type(e: Proto) -> str:
    v = _EVENT_TYPES.values_by_number.get(e.event_type)
    if v is None:
        return str(e.event_type)
    return "".join(w.capitalize() for w in v.name[len("EVENT_TYPE_") :].split("_"))
