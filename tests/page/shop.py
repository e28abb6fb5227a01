"""The workflows and activities that the page shows in its tests: a small shop."""

import asyncio
from dataclasses import dataclass
from datetime import timedelta

from temporalio import activity, workflow
from temporalio.common import RetryPolicy
from temporalio.exceptions import ApplicationError

TIMEOUT = timedelta(minutes=10)
# The charge of an order waits after this many failures, so that the page shows a stable sentence.
QUICK_FAILURES = 3


@dataclass
class Order:
    customer: str
    items: list[str]
    cents: int
    # "visa" works, "declined" fails for good, and "gateway-down" retries.
    card: str = "visa"
    # No worker polls the queue "freight".
    shipping_queue: str = "orders"


@activity.defn
async def reserve_stock(order: Order) -> dict[str, str]:
    await asyncio.sleep(0.15)
    return {item: "aisle 7" for item in order.items}


@activity.defn
async def charge(order: Order) -> str:
    await asyncio.sleep(0.1)
    if order.card == "declined":
        raise ApplicationError("the card was declined", type="CardDeclined", non_retryable=True)
    if order.card == "gateway-down":
        is_quick = activity.info().attempt < QUICK_FAILURES
        delay = timedelta(milliseconds=100) if is_quick else timedelta(minutes=30)
        raise ApplicationError("connection refused", type="ConnectionRefusedError", next_retry_delay=delay)
    return f"receipt for {order.cents} cents"


@activity.defn
async def ship(order: Order) -> str:
    await asyncio.sleep(0.2)
    return f"parcel for {order.customer}"


@activity.defn
async def export_catalog() -> None:
    """Runs until the worker ends."""
    rows = 0
    while True:
        rows += 500
        activity.heartbeat({"rows": rows})
        await asyncio.sleep(1)


@workflow.defn
class ProcessOrder:
    def __init__(self) -> None:
        self.step = "reserving"

    @workflow.run
    async def run(self, order: Order) -> str:
        await workflow.execute_activity(reserve_stock, order, start_to_close_timeout=TIMEOUT)
        self.step = "charging"
        await workflow.execute_activity(charge, order, start_to_close_timeout=TIMEOUT)
        self.step = "shipping"
        return await workflow.execute_activity(
            ship, order, task_queue=order.shipping_queue, start_to_close_timeout=TIMEOUT
        )

    @workflow.query
    def status(self) -> str:
        return self.step


@workflow.defn
class ApproveRefund:
    """Waits for a signal, without a timer."""

    def __init__(self) -> None:
        self.approver = ""
        self.notes: list[str] = []

    @workflow.run
    async def run(self, cents: int) -> str:
        await workflow.wait_condition(lambda: bool(self.approver))
        return f"{self.approver} approved {cents} cents"

    @workflow.signal
    def approve(self, approver: str) -> None:
        self.approver = approver

    @workflow.signal
    def note(self, text: str) -> None:
        self.notes.append(text)

    @workflow.query
    def status(self) -> str:
        return f"waiting with {len(self.notes)} notes"


@workflow.defn
class RemindCustomer:
    @workflow.run
    async def run(self) -> None:
        await workflow.sleep(timedelta(days=3), summary="until the cart is abandoned")


@workflow.defn
class SendInvoice:
    """Has a bug, so its workflow task fails."""

    @workflow.run
    async def run(self, cents: int, instalments: int) -> float:
        return cents / instalments


@workflow.defn
class ExportCatalog:
    @workflow.run
    async def run(self) -> None:
        await workflow.execute_activity(
            export_catalog, start_to_close_timeout=timedelta(days=1), heartbeat_timeout=timedelta(minutes=1)
        )


@workflow.defn
class WholesaleOrder:
    """Has two children that complete, and one that waits."""

    @workflow.run
    async def run(self, customer: str) -> None:
        own = workflow.info().workflow_id
        order = Order(customer, ["pallet of tea"], 84_000)
        parts = [workflow.execute_child_workflow(ProcessOrder.run, order, id=f"{own}-part-{n}") for n in (1, 2)]
        await asyncio.gather(*parts)
        await workflow.execute_child_workflow(ApproveRefund.run, 4_200, id=f"{own}-rebate")


@workflow.defn
class Subscription:
    """Continues as new twice, and then sleeps."""

    @workflow.run
    async def run(self, month: int) -> None:
        order = Order("Grace", ["tea of the month"], 1_500)
        await workflow.execute_activity(charge, order, start_to_close_timeout=TIMEOUT)
        if month >= 3:
            await workflow.sleep(timedelta(days=30))
        workflow.continue_as_new(month + 1)


@workflow.defn
class CountStock:
    """Writes two events for each of its timers, so its history has several pages."""

    @workflow.run
    async def run(self, shelves: int) -> None:
        timers = [asyncio.create_task(workflow.sleep(timedelta(days=1))) for _ in range(shelves)]
        await workflow.sleep(timedelta(milliseconds=1))
        for timer in timers:
            timer.cancel()
        await asyncio.gather(*timers, return_exceptions=True)


@workflow.defn
class SalesReport:
    @workflow.run
    async def run(self) -> str:
        order = Order("Accounting", ["report"], 0)
        retry = RetryPolicy(maximum_attempts=3)
        return await workflow.execute_activity(ship, order, start_to_close_timeout=TIMEOUT, retry_policy=retry)


WORKFLOWS: list[type] = [
    ProcessOrder,
    ApproveRefund,
    RemindCustomer,
    SendInvoice,
    ExportCatalog,
    WholesaleOrder,
    Subscription,
    CountStock,
    SalesReport,
]
