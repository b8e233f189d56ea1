"""Starts each file that docker/release has built for this machine, and writes and reads across the kill of a leader.

The images need Docker.
"""

import argparse
import platform
import sys
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient

from commands import run, step
from nodes import PATIENCE_S, Nodes, until
from records import in_sync, read, write
from release_files import scratch

TOPIC = "payments"
SETTINGS = {"create.topics": f"{TOPIC}:1:3", "min.insync.replicas": 2}
# The platform in the names of archives and images, and in that of the wheel.
PLATFORMS = {
    ("Linux", "x86_64"): ("x86_64-linux", "manylinux*x86_64"),
    ("Linux", "aarch64"): ("aarch64-linux", "manylinux*aarch64"),
    ("Darwin", "arm64"): ("aarch64-macos", "macosx*arm64"),
}


class Containers(Nodes):
    """`command` is the image."""

    def name(self, node: int) -> str:
        return f"{self.folder.name}-{node}"

    def data(self, node: int) -> Path:
        return Path("/var/lib/highwater")

    def start_command(self, node: int) -> list[str]:
        return ["docker", "run", "--rm", "--network=host", f"--name={self.name(node)}", *super().start_command(node)]

    def kill(self, node: int) -> None:
        if self.processes[node].poll() is None:
            run("docker", "kill", self.name(node))
        self.processes.pop(node).wait(PATIENCE_S)


def fail_over(nodes: Nodes) -> None:
    with nodes:
        nodes.start()
        client = {"bootstrap.servers": nodes.bootstrap(), "log_level": 2}
        until("all are in sync", lambda: in_sync(client, TOPIC) == [set(nodes.ids)])
        producer = Producer(client | {"enable.idempotence": True})
        write(producer, [(TOPIC, None, b"before")])
        leader = AdminClient(client).list_topics(TOPIC, PATIENCE_S).topics[TOPIC].partitions[0].leader
        nodes.check_running(leader)
        nodes.kill(leader)
        write(producer, [(TOPIC, None, b"after")])
        values = [message.value() for message in read(client, TOPIC)]
        assert values == [b"before", b"after"], values
        for node in nodes.processes:
            nodes.check_running(node)


def from_archive(file: Path, folder: Path) -> Nodes:
    run("tar", "-xzf", file, "-C", folder, "--strip-components=1")
    return Nodes([str(folder / "highwater")], folder, 3, SETTINGS)


def from_wheel(file: Path, folder: Path) -> Nodes:
    run(sys.executable, "-m", "venv", folder / "venv")
    run(folder / "venv/bin/pip", "install", "--no-index", file)
    return Nodes([str(folder / "venv/bin/highwater")], folder, 3, SETTINGS)


def from_image(file: Path, folder: Path) -> Nodes:
    # It prints "Loaded image: NAME".
    image = run("docker", "load", "--quiet", "--input", file).stdout.split()[-1]
    return Containers([image], folder, 3, SETTINGS)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", type=Path, help="the folder of docker/release")
    parser.add_argument("--no-images", action="store_true", help="as for docker/release")
    arguments = parser.parse_args()
    machine = platform.system(), platform.machine()
    if machine not in PLATFORMS:
        sys.exit(f"no files are built for {' on '.join(machine)}")
    name, wheel_tag = PLATFORMS[machine]
    kinds = {f"*-{name}.tar.gz": from_archive, f"*-{wheel_tag}.whl": from_wheel}
    if platform.system() == "Linux" and not arguments.no_images:
        kinds[f"*-{name}-image-*.tar.gz"] = from_image
    for pattern, install in kinds.items():
        files = sorted(arguments.files.glob(pattern))
        if not files:
            sys.exit(f"{arguments.files} has no file {pattern}")
        for file in files:
            step(file.name)
            with scratch() as folder:
                fail_over(install(file, folder))
    step("all passed")


if __name__ == "__main__":
    main()
