"""The hand-driven worker."""

from __future__ import annotations

import asyncio
import uuid
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import temporalio.api.command.v1 as cmd
import temporalio.api.common.v1 as common
import temporalio.api.enums.v1 as enums
import temporalio.api.failure.v1 as fail
import temporalio.api.protocol.v1 as proto
import temporalio.api.query.v1 as query
import temporalio.api.taskqueue.v1 as tqpb
import temporalio.api.update.v1 as upd
import temporalio.api.workflowservice.v1 as ws
from temporalio.service import RPCError

from harness.commands import m_reject
from harness.values import CLIENT_ID, WORKER_ID, Exec, dur, failure, payloads, secs

if TYPE_CHECKING:
    from harness.context import Ctx


class Raw:
    """Plain RPCs: starts, signals, and a worker that does only what it is told."""

    def __init__(self, ctx: Ctx) -> None:
        self.ctx = ctx
        self.svc = ctx.client.workflow_service

    async def start(
        self,
        label: str = "main",
        type: str = "Raw",
        *,
        tq: str = "",
        args: Sequence[object] = (),
        run_timeout: float = 0,
        execution_timeout: float = 0,
        task_timeout: float = 0,
        **more: Any,
    ) -> Exec:
        return Exec(
            self.ctx.wid(label),
            (
                await self.start_response(
                    label,
                    type,
                    tq=tq,
                    args=args,
                    run_timeout=run_timeout,
                    execution_timeout=execution_timeout,
                    task_timeout=task_timeout,
                    **more,
                )
            ).run_id,
        )

    def start_request(
        self,
        label: str = "main",
        type: str = "Raw",
        *,
        tq: str = "",
        args: Sequence[object] = (),
        run_timeout: float = 0,
        execution_timeout: float = 0,
        task_timeout: float = 0,
        **more: Any,
    ) -> ws.StartWorkflowExecutionRequest:
        more.setdefault("request_id", str(uuid.uuid4()))
        req = ws.StartWorkflowExecutionRequest(
            namespace=self.ctx.namespace,
            workflow_id=self.ctx.wid(label),
            workflow_type=common.WorkflowType(name=type),
            task_queue=tqpb.TaskQueue(name=tq or self.ctx.tq),
            identity=CLIENT_ID,
            **more,
        )
        if args:
            req.input.CopyFrom(payloads(*args))
        for name, value in (
            ("workflow_run_timeout", run_timeout),
            ("workflow_execution_timeout", execution_timeout),
            ("workflow_task_timeout", task_timeout),
        ):
            if value:
                getattr(req, name).CopyFrom(dur(value))
        return req

    async def start_response(self, *args: Any, **kwargs: Any) -> ws.StartWorkflowExecutionResponse:
        resp = await self.svc.start_workflow_execution(self.start_request(*args, **kwargs))
        self.ctx.started(args[0] if args else kwargs.get("label", "main"))
        return resp

    async def signal(self, run: Exec, name: str, *args: Any, request_id: str = "", header: Any = None) -> None:
        await self.svc.signal_workflow_execution(
            ws.SignalWorkflowExecutionRequest(
                namespace=self.ctx.namespace,
                workflow_execution=common.WorkflowExecution(workflow_id=run.id, run_id=run.run_id),
                signal_name=name,
                input=payloads(*args) if args else None,
                identity=CLIENT_ID,
                request_id=request_id or str(uuid.uuid4()),
                header=header,
            )
        )

    async def cancel(self, run: Exec, reason: str = "") -> None:
        await self.svc.request_cancel_workflow_execution(
            ws.RequestCancelWorkflowExecutionRequest(
                namespace=self.ctx.namespace,
                workflow_execution=common.WorkflowExecution(workflow_id=run.id, run_id=run.run_id),
                identity=CLIENT_ID,
                request_id=str(uuid.uuid4()),
                reason=reason,
            )
        )

    async def terminate(self, run: Exec, reason: str = "", *details: Any) -> None:
        await self.svc.terminate_workflow_execution(
            ws.TerminateWorkflowExecutionRequest(
                namespace=self.ctx.namespace,
                workflow_execution=common.WorkflowExecution(workflow_id=run.id, run_id=run.run_id),
                identity=CLIENT_ID,
                reason=reason,
                details=payloads(*details) if details else None,
            )
        )

    async def reset(self, run: Exec, event_id: int, reason: str = "suite", **more: Any) -> Exec:
        resp = await self.svc.reset_workflow_execution(
            ws.ResetWorkflowExecutionRequest(
                namespace=self.ctx.namespace,
                workflow_execution=common.WorkflowExecution(workflow_id=run.id, run_id=run.run_id),
                reason=reason,
                workflow_task_finish_event_id=event_id,
                request_id=str(uuid.uuid4()),
                identity=CLIENT_ID,
                **more,
            )
        )
        return Exec(run.id, resp.run_id)

    # workflow tasks

    async def poll(self, tq: str = "", *, sticky_of: str = "", wait: float = 20) -> ws.PollWorkflowTaskQueueResponse:
        """Next workflow (or query) task of a queue."""
        kind = enums.TaskQueueKind.TASK_QUEUE_KIND_STICKY if sticky_of else enums.TaskQueueKind.TASK_QUEUE_KIND_NORMAL
        queue = tqpb.TaskQueue(name=tq or self.ctx.tq, kind=kind, normal_name=sticky_of)
        end = asyncio.get_running_loop().time() + wait
        while True:
            left = end - asyncio.get_running_loop().time()
            if left <= 0:
                raise TimeoutError(f"no workflow task within {wait} s")
            resp = await self.svc.poll_workflow_task_queue(
                ws.PollWorkflowTaskQueueRequest(namespace=self.ctx.namespace, task_queue=queue, identity=WORKER_ID),
                timeout=secs(max(left, 3)),
            )
            if resp.task_token:
                return resp

    async def poll_nothing(self, tq: str = "", *, sticky_of: str = "", wait: float = 3) -> bool:
        """One poll that should find nothing; true when it did find nothing."""
        try:
            await self.poll(tq, sticky_of=sticky_of, wait=wait)
            return False
        except (TimeoutError, RPCError):
            return True

    async def complete(
        self,
        task: ws.PollWorkflowTaskQueueResponse,
        *commands: cmd.Command,
        messages: Sequence[proto.Message] = (),
        sticky: str = "",
        sticky_timeout: float = 10,
        return_new: bool = False,
        force_new: bool = False,
        query_results: dict[str, query.WorkflowQueryResult] | None = None,
        **more: Any,
    ) -> ws.RespondWorkflowTaskCompletedResponse:
        req = ws.RespondWorkflowTaskCompletedRequest(
            namespace=self.ctx.namespace,
            task_token=task.task_token,
            identity=WORKER_ID,
            commands=commands,
            messages=messages,
            return_new_workflow_task=return_new,
            force_create_new_workflow_task=force_new,
            query_results=query_results,
            **more,
        )
        if sticky:
            req.sticky_attributes.worker_task_queue.name = sticky
            req.sticky_attributes.worker_task_queue.kind = enums.TaskQueueKind.TASK_QUEUE_KIND_STICKY
            req.sticky_attributes.worker_task_queue.normal_name = self.ctx.tq
            req.sticky_attributes.schedule_to_start_timeout.CopyFrom(dur(sticky_timeout))
        return await self.svc.respond_workflow_task_completed(req)

    async def step(self, *commands: cmd.Command, **kwargs: Any) -> ws.PollWorkflowTaskQueueResponse:
        """Poll the next workflow task of the scenario's queue and complete it."""
        task = await self.poll()
        await self.complete(task, *commands, **kwargs)
        return task

    async def fail_task(
        self,
        task: ws.PollWorkflowTaskQueueResponse,
        message: str = "raw failure",
        cause: Any = enums.WorkflowTaskFailedCause.WORKFLOW_TASK_FAILED_CAUSE_WORKFLOW_WORKER_UNHANDLED_FAILURE,
    ) -> None:
        await self.svc.respond_workflow_task_failed(
            ws.RespondWorkflowTaskFailedRequest(
                namespace=self.ctx.namespace,
                task_token=task.task_token,
                identity=WORKER_ID,
                cause=cause,
                failure=failure(message),
            )
        )

    # activity tasks

    async def poll_activity(self, tq: str = "", wait: float = 20) -> ws.PollActivityTaskQueueResponse:
        end = asyncio.get_running_loop().time() + wait
        while True:
            left = end - asyncio.get_running_loop().time()
            if left <= 0:
                raise TimeoutError(f"no activity task within {wait} s")
            resp = await self.svc.poll_activity_task_queue(
                ws.PollActivityTaskQueueRequest(
                    namespace=self.ctx.namespace, identity=WORKER_ID, task_queue=tqpb.TaskQueue(name=tq or self.ctx.tq)
                ),
                timeout=secs(max(left, 3)),
            )
            if resp.task_token:
                return resp

    async def poll_activities(self, count: int) -> dict[str, ws.PollActivityTaskQueueResponse]:
        """That many activity tasks, by activity id."""
        tasks = [await self.poll_activity() for _ in range(count)]
        return {t.activity_id: t for t in tasks}

    async def complete_activity(self, task: Any, *result: Any) -> None:
        await self.svc.respond_activity_task_completed(
            ws.RespondActivityTaskCompletedRequest(
                namespace=self.ctx.namespace,
                task_token=task.task_token,
                identity=WORKER_ID,
                result=payloads(*result) if result else None,
            )
        )

    async def fail_activity(self, task: Any, f: fail.Failure) -> None:
        await self.svc.respond_activity_task_failed(
            ws.RespondActivityTaskFailedRequest(
                namespace=self.ctx.namespace, task_token=task.task_token, identity=WORKER_ID, failure=f
            )
        )

    async def cancel_activity(self, task: Any, *details: Any) -> None:
        await self.svc.respond_activity_task_canceled(
            ws.RespondActivityTaskCanceledRequest(
                namespace=self.ctx.namespace,
                task_token=task.task_token,
                identity=WORKER_ID,
                details=payloads(*details) if details else None,
            )
        )

    async def heartbeat(self, task: Any, *details: Any) -> ws.RecordActivityTaskHeartbeatResponse:
        return await self.svc.record_activity_task_heartbeat(
            ws.RecordActivityTaskHeartbeatRequest(
                namespace=self.ctx.namespace,
                task_token=task.task_token,
                identity=WORKER_ID,
                details=payloads(*details) if details else None,
            )
        )

    # updates

    def update(
        self,
        run: Exec,
        update_id: str,
        name: str,
        *args: Any,
        stage: Any = enums.UpdateWorkflowExecutionLifecycleStage.UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_COMPLETED,
    ) -> asyncio.Task[ws.UpdateWorkflowExecutionResponse]:
        """Send an update; the answer comes with the task that is returned."""
        req = ws.UpdateWorkflowExecutionRequest(
            namespace=self.ctx.namespace,
            workflow_execution=common.WorkflowExecution(workflow_id=run.id, run_id=run.run_id),
            wait_policy=upd.WaitPolicy(lifecycle_stage=stage),
            request=upd.Request(
                meta=upd.Meta(update_id=update_id, identity=CLIENT_ID), input=upd.Input(name=name, args=payloads(*args))
            ),
        )
        return asyncio.create_task(self.svc.update_workflow_execution(req, timeout=secs(30)))

    async def update_stage(self, run: Exec, update_id: str) -> str:
        """The stage an update has reached now ('' when the server knows none)."""
        try:
            resp = await self.svc.poll_workflow_execution_update(
                ws.PollWorkflowExecutionUpdateRequest(
                    namespace=self.ctx.namespace,
                    identity=CLIENT_ID,
                    update_ref=upd.UpdateRef(
                        update_id=update_id,
                        workflow_execution=common.WorkflowExecution(workflow_id=run.id, run_id=run.run_id),
                    ),
                )
            )
        except RPCError:
            return ""
        return enums.UpdateWorkflowExecutionLifecycleStage.Name(resp.stage).removeprefix(
            "UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_"
        )

    async def update_admitted(self, run: Exec, update_id: str) -> None:
        await self.ctx.until(lambda: self.update_stage(run, update_id), f"update {update_id} admitted")

    async def rejection(
        self, run: Exec, update_id: str, sent: asyncio.Task[ws.UpdateWorkflowExecutionResponse], why: fail.Failure
    ) -> ws.UpdateWorkflowExecutionResponse:
        """The answer to an update that was rejected.

        A rejection leaves no record. If a leader's death takes the answer, the repeated call is a new
        update, which a worker rejects again."""
        while not (await asyncio.wait([sent], timeout=0.5))[0]:
            if await self.update_stage(run, update_id):
                task = await self.poll()
                await self.complete(task, messages=[m_reject(task.messages[0], why)])
        return sent.result()
