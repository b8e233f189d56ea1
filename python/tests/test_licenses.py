"""The installed wheel has the licences of all that is in its binary."""

from importlib.metadata import distribution
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


@pytest.mark.parametrize("name", ["LICENSE", "THIRD-PARTY-LICENSES.txt"])
def test_the_wheel_has_the_file(name: str) -> None:
    wheel = distribution("highwater")
    assert name in wheel.metadata.get_all("License-File", [])
    is_same = wheel.read_text(f"licenses/{name}") == (ROOT / name).read_text("utf-8")
    assert is_same, f"the wheel lacks {name}, or has another"
