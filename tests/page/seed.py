"""Fills a cluster for the page's tests, prints `ready`, and runs its workers until it is ended.

    python seed.py 127.0.0.1:7233

The namespace `default` gets a shop, and the namespace `markup` gets markup in every field.
"""

import asyncio
import logging
import sys
from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import timedelta

import markup
import rollout
import shop
from google.protobuf.duration_pb2 import Duration
from markup import Marked, marked
from shop import Order
from temporalio.api.batch.v1 import BatchOperationTermination
from temporalio.api.common.v1 import WorkflowExecution
from temporalio.api.enums.v1 import EventType, IndexedValueType
from temporalio.api.operatorservice.v1 import AddSearchAttributesRequest
from temporalio.api.workflowservice.v1 import ListWorkersRequest, RegisterNamespaceRequest, StartBatchOperationRequest
from temporalio.client import (
    Client,
    Schedule,
    ScheduleActionStartWorkflow,
    ScheduleSpec,
    ScheduleState,
    WorkflowFailureError,
)
from temporalio.common import SearchAttributeKey, SearchAttributePair, TypedSearchAttributes
from temporalio.runtime import Runtime, TelemetryConfig
from temporalio.service import RPCError
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

CUSTOMER = SearchAttributeKey.for_keyword("Customer")
CUSTOMERS = ["Ada", "Grace", "Edsger", "Barbara", "Leslie", "Frances"]
LIMIT_SECONDS = 90


def of_customer(name: str) -> TypedSearchAttributes:
    return TypedSearchAttributes([SearchAttributePair(CUSTOMER, name)])


async def until(holds: Callable[[], Awaitable[object]]) -> None:
    """Also waits through refusals: Temporal's server needs some seconds to learn of a new namespace."""
    while True:
        with suppress(RPCError):
            if await holds():
                return
        await asyncio.sleep(0.1)


async def has_event(client: Client, workflow_id: str, kind: EventType.ValueType) -> None:
    async def holds() -> bool:
        history = await client.get_workflow_handle(workflow_id).fetch_history()
        return any(event.event_type == kind for event in history.events)

    await until(holds)


async def has_attempt(client: Client, workflow_id: str, attempt: int, queue: str) -> None:
    async def holds() -> bool:
        found = (await client.get_workflow_handle(workflow_id).describe()).raw_description.pending_activities
        return any(one.attempt >= attempt and one.activity_options.task_queue.name == queue for one in found)

    await until(holds)


async def has_worker(client: Client) -> None:
    async def holds() -> bool:
        listed = await client.workflow_service.list_workers(ListWorkersRequest(namespace=client.namespace))
        return bool(listed.workers or listed.workers_info)

    await until(holds)


async def ended(client: Client, workflow_id: str) -> None:
    with suppress(WorkflowFailureError):
        await client.get_workflow_handle(workflow_id).result()


async def add_search_attribute(client: Client) -> None:
    kinds = {CUSTOMER.name: IndexedValueType.INDEXED_VALUE_TYPE_KEYWORD}
    request = AddSearchAttributesRequest(namespace=client.namespace, search_attributes=kinds)
    await until(lambda: client.operator_service.add_search_attributes(request))
    await until(lambda: client.count_workflows("Customer = 'Ada'"))


async def terminate_in_batch(client: Client, job_id: str, reason: str, ids: list[str]) -> None:
    request = StartBatchOperationRequest(
        namespace=client.namespace,
        job_id=job_id,
        reason=reason,
        executions=[WorkflowExecution(workflow_id=one) for one in ids],
        termination_operation=BatchOperationTermination(identity=client.identity),
    )
    await client.workflow_service.start_batch_operation(request)
    await asyncio.gather(*(ended(client, one) for one in ids))


async def fill_orders(client: Client) -> None:
    async def order(number: int, card: str = "visa", shipping_queue: str = "orders") -> None:
        customer = CUSTOMERS[number % len(CUSTOMERS)]
        await client.start_workflow(
            shop.ProcessOrder.run,
            Order(customer, ["green tea", "teapot"], 4_250, card, shipping_queue),
            id=f"order-{number}",
            task_queue="orders",
            memo={"channel": "web shop"},
            search_attributes=of_customer(customer),
        )

    for number in range(1001, 1013):
        await order(number, "declined" if number % 6 == 0 else "visa")
    await order(1042, card="gateway-down")
    await order(1043, shipping_queue="freight")
    await asyncio.gather(*(ended(client, f"order-{number}") for number in range(1001, 1013)))
    await has_attempt(client, "order-1042", shop.QUICK_FAILURES + 1, "orders")
    await has_attempt(client, "order-1043", 1, "freight")


async def fill_shop(client: Client) -> None:
    await add_search_attribute(client)
    carts = [f"cart-{number}" for number in (71, 72, 73)]
    starts: list[tuple[str, str, list[object]]] = [
        ("ApproveRefund", "refund-311", [4_250]),
        ("RemindCustomer", "cart-88", []),
        ("SendInvoice", "invoice-507", [4_250, 0]),
        ("ExportCatalog", "catalog-export", []),
        ("WholesaleOrder", "wholesale-9", ["Tea House"]),
        ("Subscription", "subscription-grace", [1]),
        ("CountStock", "stock-count", [300]),
        *(("RemindCustomer", cart, list[object]()) for cart in carts),
    ]
    for kind, workflow_id, args in starts:
        await client.start_workflow(kind, args=args, id=workflow_id, task_queue="orders")
    for number in (1, 2, 3):
        await client.start_workflow("SendNewsletter", id=f"newsletter-{number}", task_queue="emails")
    report = ScheduleActionStartWorkflow(shop.SalesReport.run, id="sales-report", task_queue="orders")
    nightly = Schedule(report, ScheduleSpec(cron_expressions=["30 2 * * *"], time_zone_name="Europe/Berlin"))
    await client.create_schedule("nightly-sales-report", nightly, trigger_immediately=True)
    paused = ScheduleState(paused=True, note="until the audit ends")
    weekly = Schedule(report, ScheduleSpec(cron_expressions=["0 6 * * MON"]), state=paused)
    await client.create_schedule("weekly-stock-report", weekly)
    await fill_orders(client)
    await terminate_in_batch(client, "drop-old-carts", "the sale has ended", carts)
    await ended(client, "stock-count")
    await has_event(client, "refund-311", EventType.EVENT_TYPE_WORKFLOW_TASK_COMPLETED)
    await has_event(client, "cart-88", EventType.EVENT_TYPE_TIMER_STARTED)
    await has_event(client, "invoice-507", EventType.EVENT_TYPE_WORKFLOW_TASK_FAILED)
    await has_event(client, "wholesale-9-rebate", EventType.EVENT_TYPE_WORKFLOW_TASK_COMPLETED)
    await has_event(client, "subscription-grace", EventType.EVENT_TYPE_TIMER_STARTED)
    await has_worker(client)


async def fill_rollout(client: Client) -> None:
    """Leaves `return-7` pinned to a version without a worker, and `return-8` in a Nexus operation."""
    await rollout.create_endpoint(client)
    await rollout.make_current(client, "returns", "7")
    async with rollout.worker(client, "returns", "7"):
        pinned = await client.start_workflow(rollout.Return.run, "", id="return-7", task_queue="returns")
        await has_event(client, "return-7", EventType.EVENT_TYPE_WORKFLOW_TASK_COMPLETED)
    await rollout.make_current(client, "returns", "8")
    await pinned.signal("parcel-arrived")
    await client.start_workflow(rollout.Return.run, "cards", id="return-8", task_queue="returns")
    await has_event(client, "return-8", EventType.EVENT_TYPE_NEXUS_OPERATION_SCHEDULED)


async def fill_markup(client: Client) -> None:
    await add_search_attribute(client)
    queue = marked("queue")
    await rollout.make_current(client, "returns", marked("build-id"))
    for way in ("completes", "fails", "retries", "sleeps", "breaks", "parent", "terminated", "batched", "unpolled"):
        await client.start_workflow(
            Marked.run,
            args=[way if way not in ("terminated", "batched") else "sleeps", marked("input")],
            id=marked(way),
            task_queue=marked("unpolled-queue") if way == "unpolled" else queue,
            memo={marked("memo-key"): marked("memo-value"), "link": "javascript:alert(1)"},
            search_attributes=of_customer(marked("search-attribute")),
            static_summary=marked("summary"),
            static_details=marked("details"),
        )
    sleeper = client.get_workflow_handle(marked("sleeps"))
    await sleeper.signal(marked("signal-name"), marked("signal-input"))
    await sleeper.execute_update(marked("update-name"), marked("update-input"), id=marked("update-id"))
    await client.get_workflow_handle(marked("terminated")).terminate(marked("details"), reason=marked("reason"))
    await terminate_in_batch(client, marked("job-id"), marked("job-reason"), [marked("batched")])
    action = ScheduleActionStartWorkflow(
        Marked.run, args=["completes", marked("input")], id=marked("scheduled"), task_queue=queue
    )
    schedule = Schedule(action, ScheduleSpec(cron_expressions=["0 0 1 1 *"]), state=ScheduleState(note=marked("note")))
    memo = {marked("memo-key"): marked("memo-value")}
    await client.create_schedule(marked("schedule-id"), schedule, trigger_immediately=True, memo=memo)
    await asyncio.gather(ended(client, marked("completes")), ended(client, marked("fails")))
    await has_attempt(client, marked("retries"), 2, queue)
    await has_event(client, marked("breaks"), EventType.EVENT_TYPE_WORKFLOW_TASK_FAILED)
    await has_event(client, marked("child"), EventType.EVENT_TYPE_TIMER_STARTED)
    await has_worker(client)


async def main(address: str) -> None:
    # The failures are wanted, and their stack traces would hide real errors.
    logging.getLogger("temporalio").setLevel(logging.ERROR)
    Runtime.set_default(Runtime(telemetry=TelemetryConfig(), worker_heartbeat_interval=timedelta(seconds=1)))
    shop_client = await Client.connect(address, identity="shop-worker@web-1")
    namespace = RegisterNamespaceRequest(
        namespace="markup",
        description=marked("description"),
        owner_email=marked("owner"),
        data={marked("data-key"): marked("data-value")},
        workflow_execution_retention_period=Duration(seconds=int(timedelta(days=3).total_seconds())),
    )
    await shop_client.workflow_service.register_namespace(namespace)
    markup_client = await Client.connect(address, namespace="markup", identity=marked("identity"))
    await until(markup_client.count_workflows)
    shop_worker = Worker(
        shop_client,
        task_queue="orders",
        workflows=shop.WORKFLOWS,
        activities=[shop.reserve_stock, shop.charge, shop.ship, shop.export_catalog],
        workflow_runner=UnsandboxedWorkflowRunner(),
    )
    markup_worker = Worker(
        markup_client,
        task_queue=marked("queue"),
        workflows=[Marked],
        activities=[markup.fail],
        build_id=marked("build-id"),
        workflow_runner=UnsandboxedWorkflowRunner(),
    )
    async with shop_worker, markup_worker, rollout.worker(shop_client, "returns", "8"):
        fills = asyncio.gather(fill_shop(shop_client), fill_rollout(shop_client), fill_markup(markup_client))
        await asyncio.wait_for(fills, LIMIT_SECONDS)
        print("ready", flush=True)
        await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
