"""The test environments of the official Python SDK, with STEADFAST_BIN as their server.

The arguments are those of `unittest`.
"""

import asyncio
import os
import unittest
import uuid
from datetime import datetime, timedelta, timezone
from typing import Any

import nexusrpc.handler
from temporalio import activity, workflow
from temporalio.api.nexus.v1 import EndpointSpec, EndpointTarget
from temporalio.api.operatorservice.v1 import CreateNexusEndpointRequest
from temporalio.api.testservice.v1 import SleepRequest, UnlockTimeSkippingRequest
from temporalio.client import WorkflowFailureError, WorkflowHandle
from temporalio.common import RetryPolicy, SearchAttributeKey, SearchAttributePair, TypedSearchAttributes
from temporalio.exceptions import ApplicationError
from temporalio.exceptions import TimeoutError as WorkflowTimeout
from temporalio.service import RPCError, RPCStatusCode
from temporalio.testing import WorkflowEnvironment
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

from greeting import Hello, worker

PROGRAM = os.environ["STEADFAST_BIN"]
DAY = timedelta(days=1)
MONTH = 30 * DAY
# More than the real time that a test takes, which the clock counts too.
MARGIN = timedelta(hours=1)
ONCE = RetryPolicy(maximum_attempts=1)


@workflow.defn
class Subscription:
    def __init__(self) -> None:
        self.days: list[int] = []

    @workflow.run
    async def run(self, months: int) -> list[int]:
        for _ in range(months):
            await workflow.sleep(MONTH)
            retry = RetryPolicy(initial_interval=timedelta(minutes=1))
            await workflow.execute_activity("charge", start_to_close_timeout=MARGIN, retry_policy=retry)
            self.days.append((workflow.now() - workflow.info().start_time).days)
        return self.days

    @workflow.query
    def charged(self) -> list[int]:
        return self.days


@workflow.defn
class Race:
    @workflow.run
    async def run(self, name: str) -> str:
        """Returns which ends first: the activity, or a timer of one day."""
        work = workflow.start_activity(name, start_to_close_timeout=MONTH, retry_policy=ONCE)
        timer = asyncio.create_task(workflow.sleep(DAY))
        await workflow.wait_condition(lambda: work.done() or timer.done())
        first = "timer" if timer.done() else "activity"
        await work
        return first


@workflow.defn
class Waits:
    def __init__(self) -> None:
        self.is_released = False

    @workflow.run
    async def run(self) -> None:
        await workflow.wait_condition(lambda: self.is_released)

    @workflow.signal
    def release(self) -> None:
        self.is_released = True


@nexusrpc.handler.service_handler
class Desk:
    def __init__(self) -> None:
        self.began, self.may_end = asyncio.Event(), asyncio.Event()

    @nexusrpc.handler.sync_operation
    async def ask(self, _: nexusrpc.handler.StartOperationContext, question: str) -> str:
        self.began.set()
        await self.may_end.wait()
        return f"{question} yes"


@workflow.defn
class Asks:
    @workflow.run
    async def run(self) -> str:
        desk = workflow.create_nexus_client(service=Desk, endpoint="desk")
        return await desk.execute_operation(Desk.ask, "open?", schedule_to_close_timeout=DAY)


class Local(unittest.IsolatedAsyncioTestCase):
    async def test_namespace_and_search_attribute_serve_the_first_workflow(self) -> None:
        key = SearchAttributeKey.for_keyword_list("Tags")
        env = await WorkflowEnvironment.start_local(
            dev_server_existing_path=PROGRAM, namespace="shop", search_attributes=[key]
        )
        async with env, worker(env.client, "greetings"):
            tags = TypedSearchAttributes([SearchAttributePair(key, ["new"])])
            greeting = await env.client.execute_workflow(
                Hello.run, "Ada", id="hello", task_queue="greetings", search_attributes=tags
            )
            self.assertEqual(greeting, "Hello, Ada!")
            self.assertEqual((await env.client.count_workflows("Tags = 'new'")).count, 1)


class TimeSkipping(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        self.env = await WorkflowEnvironment.start_time_skipping(test_server_existing_path=PROGRAM)
        self.addAsyncCleanup(self.env.shutdown)
        self.began = await self.env.get_current_time()
        self.slow_began, self.slow_may_end = asyncio.Event(), asyncio.Event()
        running = Worker(
            self.env.client,
            task_queue="tests",
            workflows=[Subscription, Race, Waits, Asks],
            activities=[self.charge, self.slow, self.sleeps],
            workflow_runner=UnsandboxedWorkflowRunner(),
        )
        polls = asyncio.create_task(running.run())
        self.addAsyncCleanup(asyncio.wait_for, polls, None)
        self.addAsyncCleanup(running.shutdown)

    @activity.defn
    async def charge(self) -> None:
        if activity.info().attempt == 1:
            raise ApplicationError("the bank is closed")

    @activity.defn
    async def slow(self) -> None:
        self.slow_began.set()
        await self.slow_may_end.wait()

    @activity.defn
    async def sleeps(self) -> None:
        await self.env.sleep(2 * DAY)

    async def start(self, name: str, *args: object, **options: Any) -> WorkflowHandle[Any, Any]:
        options = {"id": str(uuid.uuid4()), "task_queue": "tests", **options}
        handle: WorkflowHandle[Any, Any] = await self.env.client.start_workflow(name, args=args, **options)
        return handle

    async def days_passed(self) -> int:
        return (await self.env.get_current_time() - self.began).days

    async def assert_waits(self, waiting: "asyncio.Future[Any]") -> None:
        """Gives the clock a real second in which it must not jump."""
        await asyncio.wait([waiting], timeout=1)
        self.assertFalse(waiting.done())
        self.assertEqual(await self.days_passed(), 0)

    async def test_a_year_of_monthly_billing(self) -> None:
        self.assertLess(abs(self.began - datetime.now(timezone.utc)), MARGIN)
        handle = await self.start("Subscription", 12)
        await self.env.sleep(3 * MONTH + MARGIN)
        self.assertEqual(await handle.query("charged"), [30, 60, 90])
        self.assertEqual(await self.days_passed(), 90)
        self.assertEqual(await handle.result(), list(range(30, 361, 30)))
        self.assertEqual(await self.days_passed(), 360)

    async def test_results_in_parallel_outlast_the_usual_retention(self) -> None:
        handles = [await self.start("Subscription", months) for months in (1, 2, 3)]
        expected = [[30], [30, 60], [30, 60, 90]]
        self.assertEqual(await asyncio.gather(*(handle.result() for handle in handles)), expected)
        self.assertEqual(await handles[0].result(), [30])

    async def test_other_timers_do_not_run_away_after_a_result(self) -> None:
        await self.start("Subscription", 100)
        await (await self.start("Subscription", 1)).result()
        self.assertEqual(await self.days_passed(), 30)

    async def test_a_running_activity_holds_the_clock(self) -> None:
        result = asyncio.create_task((await self.start("Race", "slow")).result())
        await self.slow_began.wait()
        await self.assert_waits(result)
        self.slow_may_end.set()
        self.assertEqual(await result, "activity")

    async def test_the_activity_of_a_closed_workflow_does_not_hold_the_clock(self) -> None:
        handle = await self.start("Race", "slow")
        await self.slow_began.wait()
        await handle.terminate()
        await self.env.sleep(DAY)
        self.slow_may_end.set()

    async def test_an_activity_can_sleep(self) -> None:
        self.assertEqual(await (await self.start("Race", "sleeps")).result(), "timer")
        self.assertEqual(await self.days_passed(), 2)

    async def test_the_clock_waits_for_a_worker_that_starts_late(self) -> None:
        handle = await self.start("Hello", "Ada", task_queue="late", execution_timeout=DAY)
        result = asyncio.create_task(handle.result())
        await self.assert_waits(result)
        async with worker(self.env.client, "late"):
            self.assertEqual(await result, "Hello, Ada!")

    async def test_a_nexus_call_holds_the_clock(self) -> None:
        client, desk = self.env.client, Desk()
        target = EndpointTarget(worker=EndpointTarget.Worker(namespace=client.namespace, task_queue="desk"))
        request = CreateNexusEndpointRequest(spec=EndpointSpec(name="desk", target=target))
        await client.operator_service.create_nexus_endpoint(request)
        result = asyncio.create_task((await self.start("Asks")).result())
        await self.assert_waits(result)
        async with Worker(client, task_queue="desk", nexus_service_handlers=[desk]):
            await desk.began.wait()
            await self.assert_waits(result)
            desk.may_end.set()
            self.assertEqual(await result, "open? yes")

    async def test_a_forgotten_workflow_does_not_hold_the_clock_for_ever(self) -> None:
        await self.start("Waits", task_queue="without a worker")
        self.assertEqual(await (await self.start("Subscription", 1)).result(), [30])

    async def test_a_workflow_without_a_timer_waits_in_real_time(self) -> None:
        # The end of its retention is due some day, which is no reason to jump.
        await (await self.start("Subscription", 0)).result()
        handle = await self.start("Waits")
        result = asyncio.create_task(handle.result())
        await self.assert_waits(result)
        await handle.signal("release")
        await result
        with self.assertRaises(WorkflowFailureError) as failed:
            await (await self.start("Waits", execution_timeout=MONTH)).result()
        self.assertIsInstance(failed.exception.cause, WorkflowTimeout)

    async def test_a_forgotten_signal_ends_with_the_default_time_out(self) -> None:
        with self.assertRaises(WorkflowFailureError) as failed:
            await (await self.start("Waits")).result()
        self.assertIsInstance(failed.exception.cause, WorkflowTimeout)
        self.assertEqual(await self.days_passed(), 3_650)

    async def test_sleeps_in_parallel_overlap(self) -> None:
        # Holds the clock until both sleeps have begun.
        await self.start("Hello", "Ada", task_queue="late")
        sleeps = asyncio.gather(self.env.sleep(2 * DAY), self.env.sleep(3 * DAY))
        await self.assert_waits(sleeps)
        async with worker(self.env.client, "late"):
            await sleeps
        self.assertEqual(await self.days_passed(), 3)

    async def test_a_sleep_ends_with_its_caller(self) -> None:
        handle = await self.start("Race", "slow")
        await self.slow_began.wait()
        request = SleepRequest()
        request.duration.FromTimedelta(MONTH)
        service = self.env.client.test_service
        with self.assertRaises(RPCError):
            await service.unlock_time_skipping_with_sleep(request, timeout=timedelta(milliseconds=300))
        self.slow_may_end.set()
        await handle.result()
        await self.env.sleep(DAY)
        self.assertEqual(await self.days_passed(), 1)

    async def test_wrong_calls_are_refused(self) -> None:
        for duration in (-DAY, 9_000 * 365 * DAY):
            with self.assertRaises(RPCError) as refused:
                await self.env.sleep(duration)
            self.assertEqual(refused.exception.status, RPCStatusCode.INVALID_ARGUMENT)
        await self.env.client.test_service.unlock_time_skipping(UnlockTimeSkippingRequest())
        with self.assertRaisesRegex(RPCError, "not locked"):
            await self.env.client.test_service.unlock_time_skipping(UnlockTimeSkippingRequest())

    async def test_workflows_run_until_the_end_of_2199(self) -> None:
        end = datetime(2200, 1, 1, tzinfo=timezone.utc)
        await self.env.sleep(end - self.began - 2 * MONTH)
        self.assertEqual(await (await self.start("Subscription", 1)).result(), [30])
        with self.assertRaisesRegex(RPCError, "2199"):
            await self.env.sleep(MONTH)


result = unittest.main(exit=False).result
# The SDK's threads can crash an interpreter that shuts down right after a call.
os._exit(0 if result.wasSuccessful() and result.testsRun else 1)
