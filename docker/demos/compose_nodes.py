"""The brokers of ../compose.yaml, and the faults that Docker injects."""

import contextlib
import pathlib
import subprocess
import sys
from collections.abc import Iterator

FOLDER = pathlib.Path(__file__).resolve().parent.parent
# A network without other nodes, so that the host still reaches an isolated broker.
OUTSIDE = "highwater-demo-outside"


def docker(*arguments: str) -> str:
    """Runs docker, shows how, and returns its output."""
    print("  $ docker " + " ".join(arguments), flush=True)
    try:
        done = subprocess.run(["docker", *arguments], cwd=FOLDER, capture_output=True, text=True)
    except FileNotFoundError:
        sys.exit("docker is not installed; `demos/run --local` does not need it")
    if done.returncode != 0:
        sys.exit(f"docker failed: {done.stdout}{done.stderr}".strip())
    return done.stdout


class ComposeNodes:
    def __init__(self) -> None:
        self.brokers = {1: "localhost:9092", 2: "localhost:9094", 3: "localhost:9096"}
        self.consoles = {1: "http://localhost:9644", 2: "http://localhost:9645", 3: "http://localhost:9646"}

    def start(self, broker: int) -> None:
        docker("compose", "start", f"kafka{broker}")

    def stop(self, broker: int) -> None:
        docker("compose", "stop", f"kafka{broker}")

    def kill(self, broker: int) -> None:
        docker("compose", "kill", f"kafka{broker}")

    @contextlib.contextmanager
    def frozen(self, brokers: list[int]) -> Iterator[None]:
        services = [f"kafka{broker}" for broker in brokers]
        docker("compose", "pause", *services)
        try:
            yield
        finally:
            docker("compose", "unpause", *services)

    @contextlib.contextmanager
    def isolated(self, broker: int) -> Iterator[None]:
        """Cuts the broker off from all other nodes, but not from clients."""
        service = f"kafka{broker}"
        names = "{{range $name, $_ := .NetworkSettings.Networks}}{{$name}}{{end}}"
        network = docker("inspect", "--format", names, service).strip()
        with contextlib.ExitStack() as undo:
            docker("network", "create", OUTSIDE)
            undo.callback(docker, "network", "rm", OUTSIDE)
            docker("network", "connect", OUTSIDE, service)
            undo.callback(docker, "network", "disconnect", OUTSIDE, service)
            docker("network", "disconnect", network, service)
            undo.callback(docker, "network", "connect", "--alias", service, network, service)
            yield

    def dump_log(self, broker: int, segment: str) -> str:
        """The output of kafka-dump-log.sh for a file below the broker's data directory."""
        tool = "/opt/kafka/bin/kafka-dump-log.sh"
        return docker("exec", f"kafka{broker}", tool, "--print-data-log", "--files", f"/var/lib/highwater/{segment}")
