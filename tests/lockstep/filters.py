"""Asks two servers the same generated filters, and compares codes, listed ids and counts."""

import argparse
import random
import sys

import grpc
from filter_generator import generate
from filter_population import Population

FILTERS_PER_SEED = 5


class Filters:
    """The same workflows on two servers. Threads may share it."""

    def __init__(self, left: grpc.Channel, right: grpc.Channel) -> None:
        self.sides = Population(left), Population(right)

    def check(self, seed: int) -> list[str]:
        """Returns a line for each filter of the seed whose answers differ."""
        chance, differences = random.Random(seed), []
        for _ in range(FILTERS_PER_SEED):
            query = generate(chance)
            left, right = (side.answer(query) for side in self.sides)
            if left != right:
                differences.append(f"filter {query!r}: {left} / {right}")
        return differences


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--left", required=True, help="address of Temporal")
    parser.add_argument("--right", required=True, help="address of the server under test")
    parser.add_argument("--seeds", default="1..100", help="A..B, both included")
    args = parser.parse_args()
    filters = Filters(grpc.insecure_channel(args.left), grpc.insecure_channel(args.right))
    first, last = map(int, args.seeds.split(".."))
    failed = 0
    for seed in range(first, last + 1):
        differences = filters.check(seed)
        failed += bool(differences)
        for line in differences:
            print(f"seed {seed}: {line}", flush=True)
    print(f"{last + 1 - first - failed} passed, {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
