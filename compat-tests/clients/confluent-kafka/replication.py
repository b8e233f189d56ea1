"""Producers, a consumer and an observer for the tests of clusters; see tests/cluster/librdkafka.rs.

Each command is `COMMAND BOOTSTRAP TOPIC ARGUMENTS...` and prints lines, mostly of JSON.
"""

import json
import sys
import threading
import time
from collections import Counter

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient


def say(**what):
    print(json.dumps(what), flush=True)


class Deliveries:
    """Counts what became of the records of one producer, by the names of librdkafka's errors."""

    def __init__(self, bootstrap, **settings):
        self.ok = 0
        self.errors = Counter()
        self.producer = Producer({"bootstrap.servers": bootstrap, "acks": "all", "enable.idempotence": True, **settings})

    def on_delivery(self, error, _):
        if error is None:
            self.ok += 1
        else:
            self.errors[error.name()] += 1

    def send(self, topic, value, **where):
        while True:
            try:
                self.producer.produce(topic, value=value, on_delivery=self.on_delivery, **where)
                return
            except BufferError:
                self.producer.poll(0.1)

    def report(self):
        say(ok=self.ok, failed=self.errors.total(), errors=self.errors)


def burst(bootstrap, topic, count, patience_ms):
    """Sends some records one after the other and says what became of them."""
    deliveries = Deliveries(bootstrap, **{"delivery.timeout.ms": int(patience_ms), "request.timeout.ms": 5000, "linger.ms": 5})
    for i in range(int(count)):
        deliveries.send(topic, f"burst-{i}")
    deliveries.producer.flush(int(patience_ms) / 1000 + 30)
    deliveries.report()


def in_flight(bootstrap, topic, *sizes):
    """Sends records of these sizes without waiting between them, each as a batch of its own that begins with its number."""
    deliveries = Deliveries(bootstrap, **{"delivery.timeout.ms": 120000, "batch.num.messages": 1})
    for i, size in enumerate(sizes):
        deliveries.send(topic, f"{i}".ljust(int(size), "."), partition=0)
    deliveries.producer.flush(150)
    deliveries.report()


def background(bootstrap, topic, partition, size, per_second):
    """Sends records at a steady pace until its input ends, and says how many arrived and how many did not."""
    deliveries = Deliveries(bootstrap, **{"delivery.timeout.ms": 120000, "linger.ms": 5})
    ended = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), ended.set()), daemon=True).start()
    begun, sent, said = time.monotonic(), 0, 0
    while not ended.is_set():
        due = int((time.monotonic() - begun) * float(per_second))
        for i in range(sent, due):
            deliveries.send(topic, f"{i} ".ljust(int(size), "."), partition=int(partition))
        sent = max(sent, due)
        deliveries.producer.poll(0.02)
        if time.monotonic() > said + 0.1:
            said = time.monotonic()
            deliveries.report()
    deliveries.producer.flush(150)
    deliveries.report()


def fill_in_transaction(bootstrap: str, topic: str) -> None:
    """Fills the disks while a transaction is open. Then commits it, and reads its record with a new group."""
    payer = Producer({"bootstrap.servers": bootstrap, "transactional.id": "payer", "transaction.timeout.ms": 300_000})
    payer.init_transactions(60)
    payer.begin_transaction()
    payer.produce(topic, b"paid")
    assert payer.flush(60) == 0
    bulk = Deliveries(bootstrap, **{"enable.idempotence": False, "retries": 0})
    while not bulk.errors:
        bulk.send(topic, bytes(200_000))
        bulk.producer.flush()
    payer.commit_transaction(60)
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "late", "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    record = consumer.poll(60)
    (committed,) = consumer.commit(record, asynchronous=False)
    assert committed.error is None, committed.error
    say(error=",".join(bulk.errors), read=record.value().decode(), committed=committed.offset)


def flood(bootstrap: str, topic: str) -> None:
    """Writes batches of one record to three partitions with acks=1, until one is refused."""
    settings = {"acks": 1, "enable.idempotence": False, "retries": 0, "batch.size": 300_000}
    # A leader may hold each request for a second, and one that is 60 s old times out. So at most 40 are under way.
    bulk = Deliveries(bootstrap, **settings, **{"queue.buffering.max.messages": 40})
    while not bulk.errors:
        for partition in range(3):
            bulk.send(topic, bytes(250_000), partition=partition)
        bulk.producer.poll(0)
    bulk.producer.flush(60)
    say(error=",".join(bulk.errors))


def read(bootstrap: str, topic: str, count: str) -> None:
    """Prints the first values of partition 0, and gives up after 90 s without one: long before it refreshes metadata."""
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "unused", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    for _ in range(int(count)):
        if (record := consumer.poll(90)) is None or (value := record.value()) is None:
            return
        print(value.decode(), flush=True)


def observe(bootstrap, topic):
    """What librdkafka's Metadata shows of a topic."""
    metadata = AdminClient({"bootstrap.servers": bootstrap}).list_topics(topic, timeout=30)
    partitions = sorted(metadata.topics[topic].partitions.values(), key=lambda partition: partition.id)
    say(
        brokers=sorted(metadata.brokers),
        partitions=[[p.leader, list(p.replicas), sorted(p.isrs)] for p in partitions],
    )


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
