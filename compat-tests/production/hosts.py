"""Follows docs/production.md on three machines, and then on a fourth: its settings and every one of its commands.
The commands for upgrades come from docs/upgrades.md, and those for backup and restore from docs/recovery.md.

The suite `docker` calls this with the binary, as the first process of new namespaces.
"""

import contextlib
import re
import shutil
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from confluent_kafka import Producer

from commands import step
from machines import NAMES, Machine, make_network
from nodes import get, until
from records import Writer, in_sync, read, write

ROOT = Path(__file__).parents[2]
PAGE = (ROOT / "docs/production.md").read_text()
RECOVERY = (ROOT / "docs/recovery.md").read_text()
UPGRADES = (ROOT / "docs/upgrades.md").read_text()
NODE = (ROOT / "examples/secure-node.properties").read_text()
PASSWORD = "first-secret"
# `follow` adds the CA.
CLIENT = {
    "bootstrap.servers": "one:9092,two:9092,three:9092",
    "log_level": 2,
    "security.protocol": "SASL_SSL",
    "sasl.mechanism": "SCRAM-SHA-256",
    "sasl.username": "admin",
    "sasl.password": PASSWORD,
}
SETTINGS = "etc/highwater/server.properties"


def with_own_names(text: str) -> str:
    return re.sub(r"kafka(\d)\.example\.org", lambda host: NAMES[int(host[1]) - 1], text)


def blocks(text: str, language: str = "sh") -> list[str]:
    return re.findall(rf"```{language}\n(.*?)```", text, re.DOTALL)


unused = blocks(PAGE) + blocks(UPGRADES)


def commands(heading: str, page: str = PAGE) -> list[str]:
    """The blocks of commands between a heading and the next one."""
    found = blocks(page.split(f"# {heading}\n")[1].split("\n##")[0])
    unused[:] = [block for block in unused if block not in found]
    return found


def run_as_shown(machine: Machine, script: str, page: str) -> None:
    """Runs a block, which has to print the last line that the page shows below it."""
    shown = blocks(page.split(script)[1], "text")[0]
    printed = machine.run(script)
    assert shown.splitlines()[-1] in printed.splitlines(), printed


def settings(machine: Machine) -> str:
    text = with_own_names(NODE).replace("node.id=1", f"node.id={machine.number}")
    text = text.replace("//one:", f"//{machine.name}:").replace("/one.pem", f"/{machine.name}.pem")
    text = text.replace("super.users=", "super.users=User:CN=four;")
    return text if machine.number <= 3 else re.sub(r",controller$|,CONTROLLER://[^,]*", "", text, flags=re.MULTILINE)


def until_caught_up(machines: Sequence[Machine]) -> None:
    def has_caught_up(machine: Machine) -> bool:
        return get(f"http://{machine.name}:9644/caught-up")[0] == 200

    until("the nodes have caught up", lambda: all(map(has_caught_up, machines)))
    for machine in machines:
        assert machine.run("systemctl start highwater && systemctl is-active highwater") == "active\n"


def install(machines: Sequence[Machine], binary: str, cluster_id: str, certs: Path) -> None:
    _, prepare, start, _ = commands("With systemd")
    admin = with_own_names(blocks(PAGE, "properties")[0]).replace("PASSWORD", PASSWORD)
    for machine in machines:
        home = machine.root / "root"
        shutil.copy(binary, home / "highwater")
        shutil.copytree(ROOT / "docker/systemd", home / "docker/systemd")
        for folder in ("certs", "examples"):
            (home / folder).mkdir()
        for name in ("ca", machine.name):
            shutil.copy(certs / f"{name}.pem", home / "certs")
        (home / "examples/secure-node.properties").write_text(settings(machine))
        (home / "admin.properties").write_text(admin)
        machine.run(prepare)
        machine.run(f"ID={cluster_id} PASSWORD={PASSWORD}\n{start}")
    until_caught_up(machines)
    for machine in machines:
        assert "cannot reach the listener" not in machine.log()
        assert [get(f"http://{machine.name}:9644{path}")[0] for path in ("/metrics", "/")] == [200, 403]


def bind_to_own_name(machine: Machine) -> None:
    """The mistake that the page warns of, made by root in a terminal."""
    overrides = f"--override listeners=CLIENT://{machine.name}:9092,CONTROLLER://127.0.0.1:9093,INTERNAL://:9094"
    machine.run(f"""
        systemctl stop highwater
        highwater start /{SETTINGS} {overrides} --override http.listeners={machine.name}:9644 &>by-hand &
        until grep -q 'cannot reach the listener CONTROLLER' by-hand; do kill -0 $!; sleep 0.1; done
        kill $!
        wait $!
        systemctl start highwater""")
    log = (machine.root / "root/by-hand").read_text()
    mapped = f"it listens on loopback, because this machine maps the name {machine.name} to 127.0.1.1"
    assert f"the listener CLIENT: {mapped}" in log, log
    assert f"the HTTP port: {mapped}" in log, log
    assert "CONTROLLER: it listens on loopback (127.0.0.1:9093), but a controller is on one" in log, log
    until_caught_up([machine])


def upgrade(machines: Sequence[Machine]) -> None:
    restart, under_replicated = commands("Upgrades", UPGRADES)
    for machine in machines:
        run_as_shown(machine, restart, UPGRADES)
    until("no replica is missing", lambda: machines[0].run(under_replicated) == "")
    for block in commands("Going back to an earlier release", UPGRADES):
        machines[0].run(block)


def back_up(machines: Sequence[Machine]) -> None:
    for machine in machines:
        (script,) = commands("Backup", RECOVERY)
        run_as_shown(machine, script, RECOVERY)
    for machine in machines:
        shutil.copy(machines[-1].root / "var/backups/node.tar", machine.root / "var/backups/last.tar")


def restore(machines: Sequence[Machine], lost: Sequence[Machine] = ()) -> str:
    """Returns what recover-metadata has printed on the last machine."""
    for machine in machines:
        machine.run("systemctl kill --signal=KILL highwater; systemctl stop highwater; rm -r /var/lib/highwater")
    for machine in machines:
        (script,) = commands("Restore", RECOVERY)
        if lost:
            script = script.replace(" --from ", f" --lost-data {','.join(str(it.number) for it in lost)} --from ")
        if machine in lost:
            script = script.split("\n", 1)[1].replace(" /var/lib/highwater", f" {machine.number}=/var/lib/highwater")
        printed = machine.run(script)
    for machine in machines:
        machine.run("systemctl start --no-block highwater")
    return printed


def orders() -> dict[int, list[bytes | None]]:
    """The keys in each partition."""
    until("the partitions are in sync", lambda: all(len(isr) == 3 for isr in in_sync(CLIENT, "orders")))
    keys: dict[int, list[bytes | None]] = {}
    for message in read(CLIENT, "orders"):
        keys.setdefault(message.partition() or 0, []).append(message.key())
    return keys


def follow(machines: Sequence[Machine], binary: str) -> None:
    one, *_, four = machines
    step("install")
    shutil.copy(binary, one.root / "root/highwater")
    cluster_id = one.run("./highwater storage random-uuid").strip()
    one.run(with_own_names(commands("With systemd")[0]).strip() + " --host four\nmv certs safe")
    certs = one.root / "root/safe"
    CLIENT["ssl.ca.location"] = str(certs / "ca.pem")
    install(machines[:3], binary, cluster_id, certs)
    run_as_shown(one, commands("With systemd")[-1], PAGE)
    for topic in ("orders", "numbers"):
        one.run(f"highwater topics --create --topic {topic} --partitions 12")
    write(Producer(CLIENT), [("orders", str(key), b"") for key in range(1200)])
    before = orders()
    group = "highwater consumer-groups --group billing"
    one.run(f"{group} --reset-offsets --topic orders --to-latest --execute")
    offsets = one.run(f"{group} --describe")
    assert "orders" in offsets

    step("upgrade, grow and back up, under load")
    writer = Writer(CLIENT, "numbers")
    bind_to_own_name(machines[1])
    upgrade(machines[:3])
    install([four], binary, cluster_id, certs)
    one.run(*commands("Sync time"))
    one.run(*commands("Add a broker"))
    assert any(1 not in isr for isr in in_sync(CLIENT, "orders"))
    numbers = {message.key() for message in read(CLIENT, "numbers")}
    back_up(machines)
    writer.check()

    step("restore from all copies")
    restore(machines)
    until_caught_up(machines)
    assert orders() == before
    assert one.run(f"{group} --describe") == offsets
    assert numbers <= {message.key() for message in read(CLIENT, "numbers")}

    step("restore from one copy")
    printed = restore(machines, lost=machines[:3])
    (listed,) = re.findall(r"^  orders: (.*)$", printed, re.MULTILINE)
    until("the nodes run", lambda: all(get(f"http://{it.name}:9644/ready")[0] == 200 for it in machines))
    one.run("highwater leader-election --election-type unclean --all-topic-partitions")
    until_caught_up(machines)
    left = {index: keys for index, keys in before.items() if str(index) not in listed.split(",")}
    assert orders() == left, printed

    step("shrink")
    drain, unregister = commands("Remove a broker")
    one.run(drain)
    four.run("systemctl disable --now highwater")
    one.run(unregister)
    assert orders() == left
    assert not unused, unused


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="highwater-hosts-") as name, contextlib.ExitStack() as stack:
        make_network(Path(name))
        machines = []
        for number in range(1, 5):
            machines.append(Machine(Path(name), number))
            stack.callback(machines[-1].power_off)
            machines[-1].connect()
        try:
            follow(machines, sys.argv[1])
        except Exception:
            for machine in machines:
                print(f"-- {machine.name}", *machine.log().splitlines()[-25:], sep="\n")
            raise


if __name__ == "__main__":
    main()
