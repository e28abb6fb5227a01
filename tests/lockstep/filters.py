"""Asks two servers the same generated filters, and compares codes, listed ids and counts."""

import random

from filter_generator import generate
from filter_population import Population

FILTERS_PER_SEED = 5


class Filters:
    """The same workflows on two servers. Threads may share it."""

    def __init__(self, left: Population, right: Population) -> None:
        self.sides = left, right

    def check(self, seed: int) -> list[str]:
        """Returns a line for each filter of the seed whose answers differ."""
        chance, differences = random.Random(seed), []
        for _ in range(FILTERS_PER_SEED):
            query = generate(chance)
            left, right = (side.answer(query) for side in self.sides)
            if left != right:
                differences.append(f"filter {query!r}: {left} / {right}")
        return differences
