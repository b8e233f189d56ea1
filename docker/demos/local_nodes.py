"""Three brokers of `highwater test-cluster`, with the same methods as ComposeNodes."""

import atexit
import contextlib
import json
import subprocess
import sys
import urllib.error
import urllib.request
from collections.abc import Iterator

# A proxy of the environment cannot reach this machine's loopback.
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class LocalNodes:
    def __init__(self, binary: str) -> None:
        """Starts the cluster on free ports. It ends with this process, and deletes its data."""
        command = [binary, "test-cluster", "--brokers", "3", "--console", "--log", "error"]
        # In a session of its own it does not get Ctrl-C, after which the faults are still undone.
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
        atexit.register(process.communicate)
        assert process.stdout is not None
        line = process.stdout.readline()
        if not line:
            sys.exit("the cluster did not start")
        ready = json.loads(line)
        self.brokers = dict(enumerate(ready["bootstrap_servers"].split(","), start=1))
        self.consoles = {broker: url.rstrip("/") for broker, url in enumerate(ready["console_urls"], start=1)}
        self._binary = binary
        self._control_url = ready["control_url"]
        self._data_dir = ready["data_dir"]

    def _call(self, name: str, **arguments: object) -> None:
        print(f"  {name}({', '.join(map(repr, arguments.values()))})", flush=True)
        body = json.dumps(arguments).encode()
        request = urllib.request.Request(f"{self._control_url}/{name}", body, {"Content-Type": "application/json"})
        try:
            HTTP.open(request, timeout=60).close()
        except urllib.error.HTTPError as error:
            sys.exit(f"{name} failed: {error.read().decode()}")

    def start(self, broker: int) -> None:
        self._call("start_broker", broker=broker)

    def stop(self, broker: int) -> None:
        self._call("stop_broker", broker=broker)

    def kill(self, broker: int) -> None:
        self._call("kill_broker", broker=broker)

    @contextlib.contextmanager
    def frozen(self, brokers: list[int]) -> Iterator[None]:
        with contextlib.ExitStack() as undo:
            for broker in brokers:
                self._call("pause_broker", broker=broker)
                undo.callback(self._call, "resume_broker", broker=broker)
            yield

    @contextlib.contextmanager
    def isolated(self, broker: int) -> Iterator[None]:
        for peer in ("brokers", "controller"):
            self._call("cut_link", broker=broker, peer=peer)
        try:
            yield
        finally:
            self._call("heal_links")

    def dump_log(self, broker: int, segment: str) -> str:
        file = f"{self._data_dir}/broker-{broker}/{segment}"
        return subprocess.check_output([self._binary, "dump-log", "--print-data-log", "--files", file], text=True)
