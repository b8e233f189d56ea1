"""The loads from which the compiler learns what to optimise in a release. docker/build-trained runs them.

Code that does not run here is optimised for size. Code is hot by its share of all that ran, so the loads consist of
many small requests, and of little data for the loops that run once for each byte.
"""

import argparse
import json
import random
import tempfile
import time
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from commands import make_certificate, run, step
from nodes import PATIENCE_S, Nodes, until
from records import Settings, in_sync, read, write

ROOT = Path(__file__).parents[2]
CODECS = ["gzip", "snappy", "lz4", "zstd"]
# Each has six partitions, and these settings.
TOPICS = dict.fromkeys(["small", "paced", "large", "compressed", "ledger", "java", "echo", "tools"], "") | {
    "large": ":segment.bytes=8388608",
    "synced": ":flush.messages=1",
    "latest": ":compact:segment.ms=200",
}
ONE_RECORD_A_REQUEST: dict[str, object] = {"linger.ms": 0, "batch.num.messages": 1, "socket.nagle.disable": True}
IDEMPOTENT: dict[str, object] = {"enable.idempotence": True}


def order(number: int) -> bytes:
    """About 100 bytes of JSON."""
    draw = random.Random(number)
    fields = {"id": number, "customer": f"{draw.getrandbits(64):x}", "total": draw.randrange(10_000) / 100}
    return json.dumps(fields | {"status": draw.choice(["PLACED", "PAID", "SHIPPED"]), "currency": "EUR"}).encode()


def together(*loads: Callable[[], object]) -> None:
    with ThreadPoolExecutor(len(loads)) as threads:
        for running in [threads.submit(load) for load in loads]:
            running.result()


@dataclass
class Librdkafka:
    client: Settings

    def producer(self, settings: Settings) -> Producer:
        return Producer({**self.client, **settings})

    def send(self, topic: str, count: int, value: Callable[[int], bytes], settings: Settings) -> None:
        write(self.producer(settings), ((topic, str(number % 500), value(number)) for number in range(count)))

    def send_singly(self, topic: str, count: int, settings: Settings) -> None:
        """The brokers fall idle between the requests."""
        producer = self.producer({**ONE_RECORD_A_REQUEST, **settings})
        for number in range(count):
            write(producer, [(topic, str(number), order(number))])

    def follow(self, topic: str, count: int, protocol: str) -> None:
        """Reads as a member of a group, and commits after every few records."""
        group = {"group.id": f"{topic}-{protocol}", "group.protocol": protocol, "auto.offset.reset": "earliest"}
        consumer = Consumer({**self.client, **group, "enable.auto.commit": False})
        consumer.subscribe([topic])
        for number in range(count):
            if (message := consumer.poll(PATIENCE_S)) is None:
                raise TimeoutError(f"only {number} of {count} records of {topic} were read")
            if error := message.error():
                raise KafkaException(error)
            if number % 2 == 0:
                consumer.commit(message, asynchronous=False)
        consumer.close()

    def transact(self, count: int) -> None:
        producer = self.producer({"transactional.id": "librdkafka", "linger.ms": 0, "retry.backoff.ms": 1})
        producer.init_transactions(PATIENCE_S)
        for number in range(count):
            producer.begin_transaction()
            write(producer, [("ledger", str(number), order(number))] * 10)
            (producer.commit_transaction if number % 10 else producer.abort_transaction)(PATIENCE_S)
        # A commit returns before its markers are written.
        until("the committed records are read", lambda: len(read(self.client, "ledger")) == 9 * count)

    def train(self) -> None:
        pipelined = ONE_RECORD_A_REQUEST | {"max.in.flight": 8}
        together(
            lambda: self.send("small", 30_000, lambda number: order(number) * 10, pipelined),
            lambda: self.send("small", 30_000, order, ONE_RECORD_A_REQUEST | IDEMPOTENT),
            lambda: self.send("small", 10_000, order, pipelined | {"acks": 1}),
        )
        self.send_singly("small", 5_000, {})
        together(
            lambda: self.send_singly("paced", 4_000, IDEMPOTENT),
            lambda: self.follow("paced", 4_000, "classic"),
            lambda: self.follow("paced", 4_000, "consumer"),
        )
        self.send("synced", 3_000, order, pipelined)
        self.send("large", 2_000, lambda _: bytes(65_536), ONE_RECORD_A_REQUEST | IDEMPOTENT)
        for codec in CODECS:
            self.send("compressed", 30_000, order, {"compression.type": codec})
            self.send("latest", 5_000, order, IDEMPOTENT | {"compression.type": codec, "batch.num.messages": 10})
        self.transact(300)
        assert len(read({**self.client, "max.partition.fetch.bytes": 65_536}, "large")) == 2_000


class Java:
    """Kafka's performance tools. Unlike librdkafka, they use fetch sessions and the newest versions of requests."""

    def __init__(self, folder: Path) -> None:
        pom, jars = ROOT / "compat-tests/clients/java/pom.xml", folder / "jars"
        run("mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies", f"-DoutputDirectory={jars}")
        self.command = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", jars / "*"]

    def train(self, nodes: Nodes, properties: Path, orders: Path) -> None:
        def tool(name: str, topic: str, arguments: str, proof: str) -> None:
            """The tools exit with 0 also if they have lost records, so `proof` must be in their output."""
            cluster = ["--bootstrap-server", nodes.bootstrap(), "--command-config", properties, "--topic", topic]
            done = run(*self.command, f"org.apache.kafka.tools.{name}", *cluster, *arguments.split())
            assert proof in done.stdout, f"{name} has not printed {proof!r}:\n{done.stdout}{done.stderr}"

        def produce(topic: str, count: int, arguments: str) -> None:
            arguments = f"--num-records {count} --payload-file {orders} --throughput {arguments}"
            tool("ProducerPerformance", topic, arguments, f"{count} records sent")

        def consume(name: str, count: int, arguments: str) -> None:
            arguments = f"--num-records {count} --timeout {PATIENCE_S * 1000:.0f} --group {name} {arguments}"
            tool(name, "java", arguments, f", {count}, ")

        together(
            lambda: produce("java", 30_000, "3000 --command-property linger.ms=0"),
            lambda: consume("ConsumerPerformance", 30_000, "--command-property auto.commit.interval.ms=10"),
            lambda: consume("ShareConsumerPerformance", 30_000, ""),
        )
        produce("small", 500_000, "-1")
        produce("compressed", 50_000, "-1 --command-property compression.type=lz4")
        produce("ledger", 10_000, "2000 --transaction-duration-ms 1 --command-property retry.backoff.ms=1")
        tool("EndToEndLatency", "echo", "--num-records 4000 --producer-acks all --record-size 100", "Avg latency")


def train_tools(binary: Path, nodes: Nodes, properties: Path, orders: Path) -> None:
    cluster = ["tools", "--bootstrap-server", nodes.bootstrap(), "--command-config", properties]
    run(binary, "produce", *cluster, "--file", orders)
    saved = orders.with_name("saved.jsonl")
    saved.write_text(run(binary, "consume", *cluster, "--exit", "--json").stdout)
    run(binary, "produce", *cluster, "--json", "--file", saved)


def train_registry(nodes: Nodes) -> None:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def call(path: str, body: bytes | None = None) -> int:
        url, headers = f"http://{nodes.address(1, 'registry')}{path}", {"Content-Type": "application/json"}
        with opener.open(urllib.request.Request(url, body, headers), timeout=PATIENCE_S) as response:
            return int(json.load(response).get("id", 0))

    for number in range(200):
        fields = [{"name": f"field{index}", "type": "string"} for index in range(10)]
        schema = json.dumps({"type": "record", "name": f"Order{number}", "fields": fields})
        registered = call(f"/subjects/orders{number}/versions", json.dumps({"schema": schema}).encode())
        for _ in range(10):
            call(f"/schemas/ids/{registered}")


def train(binary: Path, java: Java, folder: Path, count: int, protocol: str) -> None:
    step(f"training with {protocol}, brokers: {count}")
    make_certificate(folder, "IP:127.0.0.1")
    (key := folder / "node.pem").write_text((folder / "tls.key").read_text() + (folder / "tls.crt").read_text())
    (orders := folder / "orders.jsonl").write_bytes(b"\n".join(map(order, range(20_000))))
    settings: dict[str, object] = {
        "create.topics": ",".join(f"{name}:6:{count}{rest}" for name, rest in TOPICS.items()),
        "min.insync.replicas": min(count, 2),
        "log.cleaner.backoff.ms": 1000,
    }
    secure: dict[str, object] = {"security.protocol": protocol}
    if protocol == "SSL":
        secure |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": folder / "tls.crt"}
        settings |= {name: value for name, value in secure.items() if name.startswith("ssl.")} | {
            "listener.security.protocol.map": "CLIENT:SSL,CONTROLLER:SSL",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": key,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS",
        }
    (properties := folder / "client.properties").write_text("".join(f"{k}={v}\n" for k, v in secure.items()))

    with Nodes([str(binary)], folder, count, settings) as nodes:
        if count == 1:
            nodes.settings["schema.registry.listeners"] = nodes.address(1, "registry")
        nodes.start()
        client = {"bootstrap.servers": nodes.bootstrap(), "security.protocol": protocol, "log_level": 2}
        client |= {"ssl.ca.location": str(folder / "tls.crt")} if protocol == "SSL" else {}

        def await_replicas() -> None:
            until("all are in sync", lambda: all(in_sync(client, it) == [set(nodes.ids)] * 6 for it in TOPICS))

        await_replicas()
        admin = AdminClient(client)
        earliest = ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=AlterConfigOpType.SET)
        group = ConfigResource("group", "ShareConsumerPerformance", incremental_configs=[earliest])
        admin.incremental_alter_configs([group])[group].result()
        Librdkafka(client).train()
        java.train(nodes, properties, orders)
        train_tools(binary, nodes, properties, orders)
        if count == 1:
            train_registry(nodes)
        assert nodes.get(1, "/metrics")[0] == 200

        # A process writes its counts when it exits, so only one that has done little is killed.
        nodes.stop(1)
        nodes.start(1)
        Librdkafka(client).send("small", 5_000, order, ONE_RECORD_A_REQUEST | IDEMPOTENT)
        nodes.kill(1)
        nodes.start(1)
        await_replicas()
        assert len(read(client, "paced")) == 4_000
        assert not nodes.logged_errors(), nodes.logged_errors()
        nodes.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    choice = parser.add_mutually_exclusive_group(required=True)
    choice.add_argument("binary", type=Path, nargs="?")
    choice.add_argument("--check", action="store_true", help="only fetch and try the programs that the loads need")
    arguments = parser.parse_args()
    began = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="highwater-training-") as folder:
        java = Java(Path(folder))
        if arguments.check:
            make_certificate(Path(folder), "IP:127.0.0.1")
            run(*java.command, "--dry-run", "org.apache.kafka.tools.ProducerPerformance")
            return
        binary = arguments.binary.resolve()
        for count, protocol in [(1, "PLAINTEXT"), (3, "PLAINTEXT"), (3, "SSL")]:
            train(binary, java, Path(folder, f"{protocol}-{count}"), count, protocol)
    step(f"trained in {time.monotonic() - began:.0f} s")


if __name__ == "__main__":
    main()
