"""Plays the servers of the tenants."""

import asyncio
from collections import Counter

from temporalio import activity


class Servers:
    def __init__(self) -> None:
        self.connections = Counter[str]()
        # The most connections that one server had at once.
        self.peak = 0

    @activity.defn
    async def copy(self, tenant: str, table: str) -> None:
        self.connections[tenant] += 1
        self.peak = max(self.peak, self.connections[tenant])
        try:
            print(f"copying the {table} of {tenant}")
            await asyncio.sleep(0.25)
        finally:
            self.connections[tenant] -= 1
