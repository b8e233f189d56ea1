"""Runs three brokers under a load that churns, and fails if what they hold keeps growing."""

import argparse
import collections
import csv
import itertools
import os
import shutil
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path

from churn import SETTINGS, Churn
from growth import SLACK, keeps_growing, levels
from nodes import Nodes

SAMPLE_INTERVAL_S = 5


def measure(pid: int, data: Path) -> dict[str, int]:
    process = Path("/proc", str(pid))
    status = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
    return {
        # Without mapped files, which the kernel takes back when it needs to.
        "memory": sum(int(status[key].split()[0]) for key in ("RssAnon", "VmSwap")) * 1024,
        "maps": (process / "maps").read_text().count("\n"),
        "descriptors": len(list((process / "fd").iterdir())),
        "threads": int(status["Threads"]),
        "disk": sum(_allocated(Path(folder, name)) for folder, _, names in os.walk(data) for name in [".", *names]),
    }


def _allocated(path: Path) -> int:
    try:
        return path.stat().st_blocks * 512
    except FileNotFoundError:
        return 0


class Load:
    """Repeats each kind of load in a thread of its own, and counts the rounds."""

    def __init__(self, churn: Churn) -> None:
        self.rounds: collections.Counter[str] = collections.Counter()
        self.errors: list[str] = []
        self._ending = threading.Event()
        self._threads = [threading.Thread(target=self._repeat, args=kind, daemon=True) for kind in churn.kinds()]
        for thread in self._threads:
            thread.start()

    def _repeat(self, one_round: Callable[[int], None], interval_s: float) -> None:
        for number in itertools.count():
            began = time.monotonic()
            try:
                one_round(number)
                self.rounds[one_round.__name__] += 1
            except Exception as error:
                self.errors.append(f"{one_round.__name__}, round {number}: {error}")
                print(self.errors[-1], file=sys.stderr)
            if self._ending.wait(began + interval_s - time.monotonic()):
                return

    def end(self) -> None:
        self._ending.set()
        for thread in self._threads:
            thread.join()


def soak(nodes: Nodes, minutes: float) -> list[str]:
    """Prints a report, and returns what is wrong."""
    series: dict[tuple[int, str], list[int]] = collections.defaultdict(list)
    load, began = Load(Churn(nodes)), time.monotonic()
    with (nodes.folder / "samples.csv").open("w", newline="", buffering=1) as file:
        table = csv.DictWriter(file, ["seconds", "node", *SLACK])
        table.writeheader()
        while (seconds := time.monotonic() - began) < minutes * 60:
            for node, process in nodes.processes.items():
                nodes.check_running(node)
                figures = measure(process.pid, nodes.data(node))
                table.writerow({"seconds": round(seconds), "node": node} | figures)
                for name, value in figures.items():
                    series[node, name].append(value)
            time.sleep(SAMPLE_INTERVAL_S)
    load.end()

    print("rounds:", ", ".join(f"{count} of {kind}" for kind, count in sorted(load.rounds.items())))
    print("medians of the second, third and last quarter:")
    faults = load.errors + nodes.logged_errors()[:20]
    for (node, name), samples in series.items():
        print(f"  node {node} {name:12}", *(f"{level:12.0f}" for level in levels(samples)))
        if keeps_growing(samples, SLACK[name]):
            faults.append(f"node {node}: the figure '{name}' keeps growing")
    return faults


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", help="the highwater to run")
    parser.add_argument("--minutes", type=float, default=120, help="at least 20, since the first five are not steady")
    arguments = parser.parse_args()
    if not arguments.minutes >= 20:
        parser.error("--minutes has to be 20 or more")
    folder = Path(tempfile.mkdtemp(prefix="highwater-soak-"))
    print(f"data, logs and samples.csv are in {folder}", flush=True)
    with Nodes([arguments.binary], folder, 3, SETTINGS) as nodes:
        nodes.start()
        faults = soak(nodes, arguments.minutes)
    if faults:
        print("FAILED", *faults, sep="\n  ")
        return 1
    for node in nodes.ids:
        shutil.rmtree(nodes.data(node))
    print("nothing keeps growing")
    return 0


if __name__ == "__main__":
    sys.exit(main())
