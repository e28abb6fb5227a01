"""The context of a scenario."""

from __future__ import annotations

import asyncio
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from typing import Any, TypeVar, cast

import temporalio.api.common.v1 as common
import temporalio.api.enums.v1 as enums
import temporalio.api.history.v1 as hist
import temporalio.api.workflowservice.v1 as ws
from temporalio.client import Client, WorkflowHandle
from temporalio.service import RPCError
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

from harness.raw import Raw
from harness.values import CLIENT_ID, WORKER_ID, Exec, event_names, secs

T = TypeVar("T")


class Ctx:
    """One run of one scenario."""

    def __init__(self, client: Client, name: str) -> None:
        self.client = client
        self.namespace = client.namespace
        self.name = name
        self.unique = "." + uuid.uuid4().hex[:10]
        self.tq = "tq" + self.unique
        self.aliases = {self.tq: "<tq>"}
        self.open_ids: set[str] = set()
        self.raw = Raw(self)

    # names

    def wid(self, label: str = "main") -> str:
        """Workflow id of this scenario run; its label is what gets recorded."""
        return label + self.unique

    def new_tq(self, label: str) -> str:
        return self.alias(f"tq-{label}{self.unique}", f"<tq:{label}>")

    def alias(self, name: str, label: str) -> str:
        """Have `name` recorded as `label`."""
        self.aliases[name] = label
        return name

    def started(self, label: str) -> None:
        """Remember an id, so that what stays open is terminated in the end."""
        self.open_ids.add(self.wid(label))

    # the SDK's side

    @asynccontextmanager
    async def worker(
        self,
        workflows: Sequence[Any] = (),
        activities: Sequence[Any] = (),
        *,
        sticky: bool = True,
        tq: str = "",
        **more: Any,
    ) -> AsyncIterator[Worker]:
        """A running SDK worker; sticky=False keeps no workflow cached."""
        more.setdefault("identity", WORKER_ID)
        more.setdefault("max_cached_workflows", 100 if sticky else 0)
        more.setdefault("max_concurrent_workflow_tasks", 20)
        more.setdefault("max_concurrent_activities", 20)
        worker = Worker(
            self.client,
            task_queue=tq or self.tq,
            workflows=workflows,
            activities=activities,
            workflow_runner=UnsandboxedWorkflowRunner(),
            **more,
        )
        async with worker:
            yield worker

    async def start(self, workflow: Any, *args: Any, label: str = "main", **options: Any) -> WorkflowHandle[Any, Any]:
        options.setdefault("id", self.wid(label))
        options.setdefault("task_queue", self.tq)
        self.open_ids.add(options["id"])
        return await self.client.start_workflow(workflow, args=args, **options)

    def handle(self, run: Exec) -> WorkflowHandle[Any, Any]:
        return self.client.get_workflow_handle(run.id, run_id=run.run_id)

    @staticmethod
    def target(what: Any) -> Exec:
        """(id, run id) of a handle, an Exec or a plain pair."""
        if isinstance(what, WorkflowHandle):
            return Exec(what.id, what.run_id or what.first_execution_run_id or "")
        return Exec(*what)

    async def events(self, what: Any, page_size: int = 0) -> list[hist.HistoryEvent]:
        """The complete history, all pages."""
        run, token = self.target(what), b""
        events: list[hist.HistoryEvent] = []
        while True:
            resp = await self.client.workflow_service.get_workflow_execution_history(
                ws.GetWorkflowExecutionHistoryRequest(
                    namespace=self.namespace,
                    maximum_page_size=page_size,
                    next_page_token=token,
                    execution=common.WorkflowExecution(workflow_id=run.id, run_id=run.run_id),
                ),
                timeout=secs(20),
            )
            events += resp.history.events
            token = resp.next_page_token
            if not token:
                return events

    async def describe(self, what: Any) -> ws.DescribeWorkflowExecutionResponse:
        run = self.target(what)
        return await self.client.workflow_service.describe_workflow_execution(
            ws.DescribeWorkflowExecutionRequest(
                namespace=self.namespace, execution=common.WorkflowExecution(workflow_id=run.id, run_id=run.run_id)
            )
        )

    async def status(self, what: Any) -> str:
        info = (await self.describe(what)).workflow_execution_info
        return enums.WorkflowExecutionStatus.Name(info.status).removeprefix("WORKFLOW_EXECUTION_STATUS_")

    # waits

    async def until(self, check: Callable[[], Awaitable[T | None] | bool], what: str, timeout: float = 25) -> T:
        """Poll `check` (may be async) until it gives something true."""
        end = asyncio.get_running_loop().time() + timeout
        while True:
            value: Any = check()
            if asyncio.iscoroutine(value):
                value = await value
            if value:
                return cast(T, value)
            if asyncio.get_running_loop().time() > end:
                raise TimeoutError(f"waited {timeout} s for: {what}")
            await asyncio.sleep(0.03)

    async def wait_event(self, what: Any, name: str, count: int = 1, timeout: float = 25) -> list[hist.HistoryEvent]:
        """Wait until the history has that many events of a type; gives the history."""

        async def check() -> list[hist.HistoryEvent] | None:
            events = await self.events(what)
            return events if event_names(events).count(name) >= count else None

        return await self.until(check, f"{count} x {name}", timeout)

    async def wait_idle(self, what: Any, count: int = 1) -> list[hist.HistoryEvent]:
        """Wait until that many workflow tasks completed and none is outstanding."""

        async def check() -> list[hist.HistoryEvent] | None:
            events = await self.events(what)
            names = event_names(events)
            done = names.count("WORKFLOW_TASK_COMPLETED")
            tasks = [n for n in names if n.startswith("WORKFLOW_TASK_")]
            return events if done >= count and tasks[-1] == "WORKFLOW_TASK_COMPLETED" else None

        return await self.until(check, f"{count} workflow tasks completed, none outstanding")

    async def wait_closed(self, what: Any, timeout: float = 25) -> str:
        async def check() -> str | None:
            status = await self.status(what)
            return status if status not in ("RUNNING", "PAUSED") else None

        return await self.until(check, "workflow closed", timeout)

    async def chain(self, what: Any, label: str = "run") -> list[tuple[str, Exec]]:
        """A run and those that followed it, as recorded in their closing events."""
        found: list[tuple[str, Exec]] = []
        run = self.target(what)
        while run.run_id:
            found.append((f"{label} {len(found) + 1}", run))
            last = (await self.events(run))[-1]
            attrs = getattr(last, str(last.WhichOneof("attributes")))
            run = Exec(run.id, getattr(attrs, "new_execution_run_id", ""))
        return found

    async def current(self, label: str = "main") -> Exec:
        info = (await self.describe((self.wid(label), ""))).workflow_execution_info
        return Exec(info.execution.workflow_id, info.execution.run_id)

    # errors

    @staticmethod
    def rpc_error(err: RPCError) -> dict[str, Any]:
        details = [d.type_url.rsplit(".", 1)[-1] for d in err.grpc_status.details]
        return {"code": err.status.name, "details": details, "message": err.message}

    async def rejected(self, awaitable: Any) -> dict[str, Any]:
        """Await a call that should fail with an RPC error; gives the error's facts."""
        try:
            await awaitable
        except BaseException as err:  # the SDK wraps some of them
            seen: BaseException | None = err
            while seen is not None and not isinstance(seen, RPCError):
                seen = seen.__cause__ or seen.__context__
            if seen is None:
                raise
            facts = self.rpc_error(seen)
            if type(err) is not RPCError:
                facts["raised"] = type(err).__name__
            return facts
        return {"code": "OK"}

    @staticmethod
    def error_chain(err: BaseException | None) -> list[str]:
        """Types and messages of an SDK error and its causes."""
        chain = []
        while err is not None:
            name = getattr(err, "type", None)
            name = f"{type(err).__name__}({name})" if isinstance(name, str) else type(err).__name__
            chain.append(f"{name}: {getattr(err, 'message', err)}")
            err = err.__cause__
        return chain

    async def failed(self, awaitable: Any) -> list[str]:
        """Await a result that must be an error; gives its chain."""
        try:
            result = await awaitable
        except Exception as err:
            return self.error_chain(err)
        return [f"no error, but {result!r}"]

    # the end

    async def clean_up(self) -> None:
        """Terminate what the scenario left open (not part of the record)."""
        for wid in self.open_ids:
            try:
                await self.client.workflow_service.terminate_workflow_execution(
                    ws.TerminateWorkflowExecutionRequest(
                        namespace=self.namespace,
                        identity=CLIENT_ID,
                        reason="suite clean-up",
                        workflow_execution=common.WorkflowExecution(workflow_id=wid),
                    )
                )
            except RPCError:
                pass
