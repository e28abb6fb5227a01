"""Runs workflows until SIGTERM, with a worker and with the default retries of the official Python SDK.

The TEMPORAL_* variables give the connection. The program prints:

    COMPLETED id     for each workflow with the right result
    RETRIED ...      for each attempt of a call that failed
    WRONG ...        for each call that the SDK gave up, and for each wrong result
    LOG ...          for each other warning of the SDK
    DONE             at the end, when all workflows have ended
"""

import asyncio
import itertools
import logging
import signal
import uuid

from temporalio.client import Client
from temporalio.envconfig import ClientConfig
from temporalio.runtime import (
    LogForwardingConfig,
    LoggingConfig,
    MetricBuffer,
    Runtime,
    TelemetryConfig,
    TelemetryFilter,
)

from greeting import Hello, worker

# Workflows that run at once.
LANES = 8
# Leaves the nodes some CPU on a small machine.
PAUSE_SECONDS = 0.1
# Holds the metrics of far more calls than fit into one pause.
METRIC_UPDATES_MAX = 100_000
# What a worker logs when it gives up a call.
GIVEN_UP = ("Network error while", "Error while completing", "Error reporting", "Error polling")


def say(*words: object) -> None:
    print(" ".join(map(str, words)) + "\n", end="", flush=True)


class WorkerLog(logging.Handler):
    """A worker reports a call that it gives up only in its log."""

    def emit(self, record: logging.LogRecord) -> None:
        text = record.getMessage()
        say("WRONG" if any(words in text for words in GIVEN_UP) else "LOG", text)


def report_failed_attempts(metrics: MetricBuffer) -> None:
    for update in metrics.retrieve_updates():
        if update.metric.name.endswith("request_failure"):
            say("RETRIED", update.attributes.get("operation"), update.attributes.get("status_code"))


async def run_lane(client: Client, queue: str, lane: int, stop: asyncio.Event) -> None:
    for number in itertools.count():
        name = f"{queue}-{lane}-{number}"
        try:
            greeting = await client.execute_workflow(Hello.run, name, id=name, task_queue=queue)
            say("COMPLETED" if greeting == f"Hello, {name}!" else f"WRONG result {greeting} of", name)
        except Exception as error:  # noqa: BLE001 - the test reads each error
            say("WRONG", name, repr(error))
        if stop.is_set():
            return
        await asyncio.sleep(PAUSE_SECONDS)


async def main() -> None:
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    logger = logging.getLogger("core")
    logger.addHandler(WorkerLog())
    log = LoggingConfig(TelemetryFilter("WARN", "ERROR"), LogForwardingConfig(logger))
    metrics = MetricBuffer(METRIC_UPDATES_MAX)
    runtime = Runtime(telemetry=TelemetryConfig(logging=log, metrics=metrics))
    client = await Client.connect(**ClientConfig.load_client_connect_config(), runtime=runtime)
    queue = str(uuid.uuid4())
    async with worker(client, queue):
        lanes = asyncio.gather(*(run_lane(client, queue, lane, stop) for lane in range(LANES)))
        while not lanes.done():
            await asyncio.sleep(PAUSE_SECONDS)
            report_failed_attempts(metrics)
    say("DONE")


asyncio.run(main())
