"""Tells a figure that keeps growing from one that swings, or has grown once."""

from collections.abc import Sequence
from statistics import median

# How far each figure may rise from the first steady part of a run to the last.
SLACK = {"memory": 512 * 1024, "maps": 20, "descriptors": 10, "threads": 2, "disk": 2 * 1024 * 1024}


def levels(samples: Sequence[float]) -> list[float]:
    """The medians of the last three quarters of a run. In the first, caches fill and nothing has expired yet."""
    quarter = len(samples) // 4
    return [median(samples[quarter * part : quarter * (part + 1)]) for part in (1, 2, 3)]


def keeps_growing(samples: Sequence[float], slack: float) -> bool:
    """Whether the level has risen by more than `slack`, and by a fair part of that both times."""
    first, middle, last = levels(samples)
    return last - first > slack and min(middle - first, last - middle) > slack / 8
