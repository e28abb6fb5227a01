"""Replays a history that the page offered as a download: `python replay.py FILE`."""

import asyncio
import sys
from pathlib import Path

import shop
from temporalio.client import WorkflowHistory
from temporalio.worker import Replayer, UnsandboxedWorkflowRunner


async def main(file: Path) -> None:
    history = WorkflowHistory.from_json(file.stem, file.read_text())
    await Replayer(workflows=shop.WORKFLOWS, workflow_runner=UnsandboxedWorkflowRunner()).replay_workflow(history)
    print(f"replayed {len(history.events)} events")


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
