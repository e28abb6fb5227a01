"""Starts the workers of the official SDKs, and reads the ledger of their activities."""

import sys
from collections import Counter
from pathlib import Path

from api import Access, Api, require_equal, wait_until
from rig import SDKS, Process, Rig, Words, kill

PROGRAMS: dict[str, Words] = {
    "typescript": ["node", SDKS / "typescript/moving.js"],
    "python": [sys.executable, Path(__file__).with_name("worker.py")],
    "go": [SDKS / "go/everything", "moving"],
}


class Workers:
    """One worker for each SDK. Its task queue has the SDK's name."""

    def __init__(self, rig: Rig, sdks: list[str], namespace: str) -> None:
        self.rig, self.sdks, self.namespace = rig, sdks, namespace
        self.ledger = rig.folder / "ledger"
        self.ledger.touch()
        self.processes: list[Process] = []

    def environment(self, sdk: str, access: Access) -> dict[str, str]:
        env = {"ADDRESS": access.address, "NAMESPACE": self.namespace, "TASK_QUEUE": sdk, "LEDGER": str(self.ledger)}
        return env | ({"CA_FILE": str(access.certs / "ca.pem")} if access.certs else {})

    def start(self, access: Access) -> None:
        for sdk in self.sdks:
            self.processes.append(self.rig.start(sdk, [*PROGRAMS[sdk], "work"], self.environment(sdk, access)))

    def wait_for_polls(self, api: Api) -> None:
        def check() -> None:
            for sdk in self.sdks:
                assert api.call("DescribeTaskQueue", task_queue={"name": sdk}).pollers, f"no worker polls {sdk}"

        wait_until(check)

    def kill(self) -> None:
        while self.processes:
            kill(self.processes.pop())

    def lines(self) -> list[tuple[str, ...]]:
        """Returns workflow id, run id and label for each time that an activity ran."""
        return [tuple(line.split()) for line in self.ledger.read_text().splitlines(keepends=True) if "\n" in line]

    def token(self, owner: str) -> bytes:
        labels = [label for name, _, label in self.lines() if name == owner and label.startswith("token=")]
        require_equal(len(labels), 1, f"the number of tokens of {owner}")
        return bytes.fromhex(labels[0].removeprefix("token="))

    def require_no_repetition(self) -> None:
        counts = Counter((name, run_id, label.split("=")[0]) for name, run_id, label in self.lines())
        require_equal([line for line, count in counts.items() if count > 1], [], "activities that ran again")

    def replay(self, api: Api) -> None:
        """Requires that each SDK replays all closed runs of its queues."""
        for sdk in self.sdks:
            queues = f"TaskQueue IN ('{sdk}', 'pinned')" if sdk == "python" else f"TaskQueue = '{sdk}'"
            query = f"{queues} AND ExecutionStatus IN ('Completed', 'Failed', 'ContinuedAsNew')"
            count, env = api.count(query), self.environment(sdk, api.access) | {"QUERY": query}
            printed = self.rig.run([*PROGRAMS[sdk], "replay"], env).succeeded()
            assert count and f"REPLAYED {count}\n" in printed, f"{sdk} should replay {count} runs: {printed}"
