"""The load of the soak. Each round uses new names, so whatever a broker forgets to let go of adds up."""

import socket
import struct
import time
from collections.abc import Callable

from confluent_kafka import Consumer, KafkaException, Producer, ShareConsumer
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic

from nodes import PATIENCE_S, Nodes, until
from records import write

# What takes hours or days by default takes a minute, so that the state is steady after a few of them.
SETTINGS = {
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "auto.create.topics.enable": "false",
    "create.topics": "events:6:3,latest:3:3:compact",
    "log.retention.ms": 60_000,
    "log.roll.ms": 30_000,
    "log.retention.check.interval.ms": 10_000,
    "log.segment.delete.delay.ms": 10_000,
    "log.cleaner.delete.retention.ms": 60_000,
    "offsets.retention.minutes": 1,
    "offsets.retention.check.interval.ms": 10_000,
    "producer.id.expiration.ms": 60_000,
    "transactional.id.expiration.ms": 60_000,
    "transaction.remove.expired.transaction.cleanup.interval.ms": 10_000,
    "metadata.log.max.record.bytes.between.snapshots": 65_536,
    "metadata.log.segment.ms": 60_000,
}
VALUE = bytes(range(256)) * 2


class Churn:
    """The kinds of load. Each method does one round, and raises if a client has seen an error."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._settings = {"bootstrap.servers": nodes.bootstrap(), "log_level": 2}
        self._admin = AdminClient(self._settings)
        self._producer = Producer(self._settings | {"enable.idempotence": True})
        self._consumer = Consumer(self._settings | {"group.id": "steady"})
        self._consumer.subscribe(["events", "latest"])
        self._consumed_at = time.monotonic()

    def kinds(self) -> list[tuple[Callable[[int], None], float]]:
        """Each kind, and the seconds from one of its rounds to the next."""
        return [
            (self.records, 0.5),
            (self.topics, 3.0),
            (self.groups, 3.0),
            (self.share_groups, 15.0),
            (self.producers, 1.0),
            (self.transactions, 2.0),
            (self.connections, 1.0),
            (self.scrapes, 5.0),
        ]

    def records(self, number: int) -> None:
        """The same clients from start to end. Keys of the compacted topic are deleted 50 rounds after they came."""
        records: list[tuple[str, str | None, bytes | None]] = [("events", None, VALUE)] * 100
        records += [("latest", f"key-{number}", VALUE), ("latest", f"key-{number - 50}", None)]
        write(self._producer, records)
        for message in self._consumer.consume(1000, 0.1):
            if message.error():
                raise KafkaException(message.error())
            self._consumed_at = time.monotonic()
        if time.monotonic() - self._consumed_at > PATIENCE_S:
            raise TimeoutError("the steady group gets no records")

    def topics(self, number: int) -> None:
        name = f"topic-{number}"
        topic = NewTopic(name, 2, config={"max.message.bytes": str(100_000 + number)})
        self._admin.create_topics([topic])[name].result()
        self._admin.create_partitions([NewPartitions(name, 3)])[name].result()
        write(Producer(self._settings), [(name, str(key), VALUE) for key in range(10)])
        self._admin.delete_topics([name])[name].result()

    def groups(self, number: int) -> None:
        """A group of either protocol that commits, and is left to expire."""
        protocol = ["classic", "consumer"][number % 2]
        consumer = Consumer(self._settings | {"group.id": f"group-{number}", "group.protocol": protocol})
        try:
            consumer.subscribe(["events"])
            until("a new group has a record", lambda: consumer.poll(0.2) is not None)
            consumer.commit(asynchronous=False)
        finally:
            consumer.close()

    def share_groups(self, number: int) -> None:
        """A share group never expires, so it is deleted."""
        group = f"share-{number}"
        with ShareConsumer(self._settings | {"group.id": group}) as consumer:
            consumer.subscribe(["events"])
            until("a new share group has a record", lambda: len(consumer.poll(0.2)))
        self._admin.delete_consumer_groups([group])[group].result()

    def producers(self, number: int) -> None:
        codec = ["none", "gzip", "snappy", "lz4", "zstd"][number % 5]
        settings = {"enable.idempotence": True, "client.id": f"producer-{number}", "compression.type": codec}
        write(Producer(self._settings | settings), [("events", str(key), VALUE) for key in range(10)])

    def transactions(self, number: int) -> None:
        """Of every ten, one is aborted and one is left for the coordinator to time out."""
        producer = Producer(self._settings | {"transactional.id": f"id-{number}", "transaction.timeout.ms": 10_000})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        write(producer, [("events", str(key), VALUE) for key in range(4)])
        if number % 10 == 5:
            producer.abort_transaction(PATIENCE_S)
        elif number % 10 != 9:
            producer.commit_transaction(PATIENCE_S)

    def connections(self, number: int) -> None:
        """Clients that go away before a request, amid one and after one, with a close or a reset."""
        client_id = f"client-{number}".encode()
        api_versions = struct.pack(">hhih", 18, 0, number, len(client_id)) + client_id
        request = struct.pack(">i", len(api_versions)) + api_versions
        for node in self._nodes.ids:
            for length in (0, 6, len(request)):
                with socket.create_connection(("127.0.0.1", self._nodes.port(node, "CLIENT"))) as connection:
                    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", number % 2, 0))
                    connection.sendall(request[:length])

    def scrapes(self, number: int) -> None:
        status, body = self._nodes.get(self._nodes.ids[number % len(self._nodes.ids)], "/metrics")
        if status != 200:
            raise RuntimeError(f"/metrics: {status} {body}")
