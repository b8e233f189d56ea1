"""Machines in namespaces, each with systemd, files and an address of its own, on a bridge in this process's network."""

import os
import signal
import subprocess
from pathlib import Path

from commands import run
from nodes import PATIENCE_S, until

NAMES = ["one", "two", "three", "four"]
NETWORK = "192.0.2"


def hosts_file(own_name: str | None) -> str:
    """As Debian's installer writes it, with the other machines added."""
    addresses = {name: f"{NETWORK}.{number}" for number, name in enumerate(NAMES, 1)}
    if own_name:
        addresses[own_name] = "127.0.1.1"
    lines = ["127.0.0.1\tlocalhost", *(f"{address}\t{name}" for name, address in addresses.items())]
    return "\n".join([*lines, "::1\tlocalhost ip6-localhost ip6-loopback", ""])


def make_network(folder: Path) -> None:
    """Lets this process reach the machines by name. It needs a network and mounts of its own."""
    if os.getpid() != 1:
        raise RuntimeError("this has to be the first process of new namespaces")
    run("ip", "link", "set", "lo", "up")
    run("ip", "link", "add", "bridge0", "up", "type", "bridge")
    run("ip", "address", "add", f"{NETWORK}.100/24", "dev", "bridge0")
    (folder / "hosts").write_text(hosts_file(None))
    run("mount", "--bind", folder / "hosts", "/etc/hosts")


class Machine:
    def __init__(self, folder: Path, number: int) -> None:
        self.number, self.name = number, NAMES[number - 1]
        self.root = folder / self.name
        (self.root / "etc").mkdir(parents=True)
        (self.root / "etc/hosts").write_text(hosts_file(self.name))
        # systemd takes the control group in which it starts for its own.
        groups = run("findmnt", "--types=cgroup2", "--noheadings", "--first-only", "--output=TARGET").stdout.strip()
        self._group = Path(groups, f"{folder.name}-{self.name}")
        self._group.mkdir()
        namespaces = "--cgroup --ipc --mount --net --pid --uts"
        script = f'echo 0 >"$0/cgroup.procs" && exec unshare {namespaces} --fork --kill-child "$@"'
        boot = Path(__file__).with_name("boot")
        command = ["sh", "-c", script, self._group, boot, self.root, self.name]
        self._process = subprocess.Popen(list(map(str, command)), stdin=subprocess.DEVNULL)

    def connect(self) -> None:
        """Waits for systemd, and plugs the machine into the bridge."""
        until(f"{self.name} has started", lambda: self._process.poll() is not None or self._has_started())
        peer = ["peer", "eth0", "netns", self._init()]
        run("ip", "link", "add", f"to-{self.name}", "up", "master", "bridge0", "type", "veth", *peer)
        self.run(f"ip address add {NETWORK}.{self.number}/24 dev eth0 && ip link set eth0 up")

    def _init(self) -> str:
        return run("pgrep", "--parent", self._process.pid, check=False).stdout.strip()

    def _has_started(self) -> bool:
        return Path(f"/proc/{self._init()}/root/run/systemd/private").exists() and (self.root / "usr").exists()

    def run(self, script: str) -> str:
        """Runs commands as root in /root, and returns what they print. Each has to succeed."""
        shell = ["timeout", PATIENCE_S, "bash", "-euo", "pipefail", "-c", f"cd /root\n{script}"]
        variables = ["PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HIGHWATER_COMMAND_CONFIG=admin.properties"]
        enter = ["nsenter", "--all", "--target", self._init()]
        return run(*enter, "env", "--ignore-environment", *variables, *shell).stdout

    def log(self) -> str:
        """What its services have printed."""
        file = self.root / "var/log/services"
        return file.read_text() if file.exists() else ""

    def power_off(self) -> None:
        if init := self._init():
            os.kill(int(init), signal.SIGKILL)
        self._process.wait()
        for group, _, _ in os.walk(self._group, topdown=False):
            Path(group).rmdir()
