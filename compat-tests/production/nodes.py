"""Nodes as processes on 127.0.0.1, each a broker and a controller."""

import socket
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Self

# For an emulated processor on a busy machine.
PATIENCE_S = 180.0
CLUSTER_ID = "Highwater-production-w"


def until(what: str, holds: Callable[[], object], patience_s: float = PATIENCE_S) -> None:
    deadline = time.monotonic() + patience_s
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError(f"after {patience_s:.0f} s, still waiting until {what}")
        time.sleep(0.1)


def get(url: str, authorization: str = "") -> tuple[int, str]:
    """The status and the body, or 0 and the error if nothing answers."""
    request = urllib.request.Request(url, headers={"Authorization": authorization} if authorization else {})
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=10) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as refusal:
        with refusal:
            return refusal.code, refusal.read().decode()
    except OSError as error:
        return 0, str(error)


class Nodes:
    """Nodes 1 to `count`, with data in `folder/broker-N` and logs beside it. `command` runs the binary."""

    def __init__(self, command: Sequence[str], folder: Path, count: int, settings: Mapping[str, object]) -> None:
        self.command, self.folder, self.settings = command, folder, dict(settings)
        self.ids = range(1, count + 1)
        self.cluster_id: str | None = CLUSTER_ID
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self._reserved: dict[tuple[int, str], socket.socket] = {}
        self._ports: dict[tuple[int, str], int] = {}

    def port(self, node: int, listener: str) -> int:
        """A socket that is bound and does not listen keeps the port from other programs, but not from the node."""
        if (node, listener) not in self._reserved:
            reserved = self._reserved[node, listener] = socket.socket()
            reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            reserved.bind(("127.0.0.1", 0))
            self._ports[node, listener] = reserved.getsockname()[1]
            if sys.platform == "darwin":
                # There, it would keep the port from the node too.
                reserved.close()
        return self._ports[node, listener]

    def address(self, node: int, listener: str = "CLIENT") -> str:
        return f"127.0.0.1:{self.port(node, listener)}"

    def bootstrap(self) -> str:
        return ",".join(map(self.address, self.ids))

    def data(self, node: int) -> Path:
        return self.folder / f"broker-{node}"

    def log(self, node: int) -> Path:
        return self.folder / f"broker-{node}.log"

    def get(self, node: int, path: str) -> tuple[int, str]:
        return get(f"http://{self.address(node, 'http')}{path}")

    def start_command(self, node: int) -> list[str]:
        return [*self.command, "start"]

    def start(self, *nodes: int) -> None:
        """Starts these nodes, or all, and waits until they are ready."""
        for node in nodes or self.ids:
            settings = {
                "node.id": node,
                "process.roles": "broker,controller",
                "log.dirs": self.data(node),
                "listeners": ",".join(f"{name}://{self.address(node, name)}" for name in ("CLIENT", "CONTROLLER")),
                "listener.security.protocol.map": "CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT",
                "inter.broker.listener.name": "CLIENT",
                "controller.listener.names": "CONTROLLER",
                "controller.quorum.voters": ",".join(f"{n}@{self.address(n, 'CONTROLLER')}" for n in self.ids),
                "http.listeners": self.address(node, "http"),
            } | self.settings
            arguments = [f"--override={key}={value}" for key, value in settings.items()]
            arguments += [f"--cluster-id={self.cluster_id}"] if self.cluster_id else []
            with self.log(node).open("ab") as log:
                self.processes[node] = subprocess.Popen([*self.start_command(node), *arguments], stdout=log, stderr=log)
        until("the nodes are ready", lambda: all(map(self._is_ready, nodes or self.ids)))

    def _is_ready(self, node: int) -> bool:
        self.check_running(node)
        return self.get(node, "/ready")[0] == 200

    def check_running(self, node: int) -> None:
        if (code := self.processes[node].poll()) is not None:
            raise RuntimeError(f"node {node} has ended with {code}:\n{self.log(node).read_text()[-4000:]}")

    def logged_errors(self) -> list[str]:
        """Clients need not notice them: a follower, for one, fetches a damaged batch again."""
        return [line for node in self.ids for line in self.log(node).read_text().splitlines() if " ERROR " in line]

    def stop(self, *nodes: int) -> None:
        """Stops these nodes, or all, and raises unless they exit in good order."""
        for node in nodes or self.ids:
            self.check_running(node)
            self.processes[node].terminate()
        for node in nodes or self.ids:
            if self.processes[node].wait(PATIENCE_S) != 0:
                self.check_running(node)
            del self.processes[node]

    def kill(self, node: int) -> None:
        process = self.processes.pop(node)
        process.kill()
        process.wait()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type | None, error: BaseException | None, trace: TracebackType | None) -> None:
        for node in list(self.processes):
            self.kill(node)
        for reserved in self._reserved.values():
            reserved.close()
