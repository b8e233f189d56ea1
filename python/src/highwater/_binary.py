"""Finds the `highwater` binary."""

import functools
import os
from importlib import metadata
from pathlib import Path

from ._errors import StartError


def find_binary() -> Path:
    """The binary that clusters run: HIGHWATER_BIN if that is set, or else the one that was installed with this package.

    The PATH is not searched: it lacks an environment that is not activated, and may have another version.

    Raises:
        StartError: The variable is not set, and the package was not installed from its wheel.
    """
    given = os.environ.get("HIGHWATER_BIN")
    return Path(given).absolute() if given else _installed_binary()


@functools.cache
def _installed_binary() -> Path:
    # `pip install --target` moves scripts beside the packages, after it has recorded other paths for them.
    candidates = [Path(__file__).parent.parent / "bin" / "highwater"]
    for distribution in metadata.distributions(name="highwater"):
        candidates += [Path(file.locate()) for file in distribution.files or () if file.name == "highwater"]
    for candidate in candidates:
        if candidate.is_file():
            return candidate.resolve()
    raise StartError("the highwater binary is not installed with this package: install the wheel, or set HIGHWATER_BIN")
