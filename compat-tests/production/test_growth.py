import random

import pytest

from growth import keeps_growing

SLACK = 100
COUNT = 1440


def noisy(level):
    draw = random.Random(1)
    return [level(at / COUNT) + draw.uniform(0, 3 * SLACK) for at in range(COUNT)]


@pytest.mark.parametrize(
    "level",
    [lambda time: 3 * SLACK * time, lambda time: 20 * SLACK * time**0.5, lambda time: 2 * SLACK * int(time * 6)],
    ids=["slowly", "ever more slowly", "in steps"],
)
def test_a_leak_is_found_below_the_noise(level):
    assert keeps_growing(noisy(level), SLACK)


@pytest.mark.parametrize(
    "level",
    [lambda time: 50 * SLACK * min(time, 0.2), lambda time: 9 * SLACK * (time * 40 % 1), lambda time: SLACK * time / 2],
    ids=["warming up", "saw teeth", "within the slack"],
)
def test_what_levels_off_is_no_leak(level):
    assert not keeps_growing(noisy(level), SLACK)
