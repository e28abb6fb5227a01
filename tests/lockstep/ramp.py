"""Chooses workflow ids that a ramp treats alike on both sides and in each replay."""

import uuid

# The part of a ramp, in percent, in which each workflow lies. So a ramp of 30 % takes `a`, and one of 60 % also `b`.
PLACES = {"a": (1, 29), "b": (31, 59), "c": (61, 99)}
MASK = 2**32 - 1


def fingerprint(text: bytes) -> int:
    """FarmHash's fingerprint32 of 5 to 12 bytes."""

    def word(at: int) -> int:
        return int.from_bytes(text[at : at + 4], "little")

    def rotate(value: int, bits: int) -> int:
        return (value >> bits | value << 32 - bits) & MASK

    size = len(text)
    state = 5 * size
    for part in (size + word(0), 5 * size + word(size - 4), 9 + word(size >> 1 & 4)):
        state ^= rotate(part * 0xCC9E2D51 & MASK, 17) * 0x1B873593 & MASK
        state = rotate(state, 19) * 5 + 0xE6546B64 & MASK
    for shift, factor in ((16, 0x85EBCA6B), (13, 0xC2B2AE35), (16, 1)):
        state = (state ^ state >> shift) * factor & MASK
    return state


def new_prefix() -> str:
    """Returns a random prefix for the ids of one case. About one in thirty fits."""
    while True:
        prefix = uuid.uuid4().hex[:10] + "."
        if all(
            low < 100 * fingerprint((prefix + name).encode()) / 2**32 < high for name, (low, high) in PLACES.items()
        ):
            return prefix
