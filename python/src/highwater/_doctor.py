"""Runs `highwater doctor` for the report of a failed test."""

import os
import subprocess

from ._binary import find_binary
from ._cluster import Cluster
from ._errors import HighwaterError

# A broker that the test has paused delays the report by this long.
_CONNECT_TIMEOUT_MS = 5000
_TIMEOUT_S = 60.0


def diagnose(cluster: Cluster) -> str:
    """What the doctor prints, unless all is well or the cluster has ended. It never raises over the test's failure."""
    if not cluster._process.is_ours_to_end():
        return ""
    settings = {**cluster.java_client_settings, "socket.connection.setup.timeout.ms": str(_CONNECT_TIMEOUT_MS)}
    del settings["bootstrap.servers"]
    # On these addresses no ACL hides a finding, and the doctor triggers none of the test's request faults.
    arguments = ["doctor", "-b", cluster.admin_settings["bootstrap.servers"], "-F", os.devnull]
    arguments += [f"-X{key}={value}" for key, value in settings.items()]
    try:
        run = subprocess.run(
            [find_binary(), *arguments], stdin=subprocess.DEVNULL, capture_output=True, timeout=_TIMEOUT_S, check=False
        )
    except subprocess.TimeoutExpired:
        return f"highwater doctor did not end within {_TIMEOUT_S:g} s"
    except (OSError, HighwaterError) as error:
        return f"cannot run highwater doctor: {error}"
    has_only_summary = run.returncode == 0 and len(run.stdout.splitlines()) <= 1
    return "" if has_only_summary else (run.stdout + run.stderr).decode(errors="replace")
