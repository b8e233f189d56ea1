"""Applications for the tests of `highwater drill`. The argument names one; each copies `in` to `out` or to a file."""

import json
import os
import signal
import sys
import threading
import time
from pathlib import Path
from typing import Any

from confluent_kafka import Consumer, KafkaException, Message, Producer, TopicPartition

SERVERS = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
# A consumer that is busy with a batch hears of a rebalance sooner.
GROUP = {"group.id": "relay", "heartbeat.interval.ms": 200, "enable.auto.commit": False}


def subscribed(reset: str = "earliest", **callbacks: Any) -> Consumer:
    consumer = Consumer({**SERVERS, **GROUP, "auto.offset.reset": reset})
    consumer.subscribe(["in"], **callbacks)
    return consumer


def take(consumer: Consumer) -> list[Message]:
    while True:
        if batch := [message for message in consumer.consume(10, 0.1) if not message.error()]:
            return batch


def send(producer: Producer, batch: list[Message]) -> bool:
    """Returns whether all records were acknowledged."""
    errors = []
    for message in batch:
        producer.produce("out", message.value(), message.key(), on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    return not any(errors)


def deliver(producer: Producer, topic: str, value: str) -> bool:
    errors = []
    producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    return not any(errors)


def transactional() -> Producer:
    producer = Producer({**SERVERS, "transactional.id": "relay"})
    producer.init_transactions()
    return producer


def transact(consumer: Consumer, producer: Producer) -> None:
    batch = take(consumer)
    offsets = [TopicPartition("in", *it) for it in {it.partition(): it.offset() + 1 for it in batch}.items()]
    group = consumer.consumer_group_metadata()
    producer.begin_transaction()
    send(producer, batch)
    producer.send_offsets_to_transaction(offsets, group)
    producer.commit_transaction()


def exactly_once() -> None:
    """Correct: exits on any error."""
    producer, consumer = transactional(), subscribed()
    while True:
        transact(consumer, producer)


def no_rewind() -> None:
    """After a failed transaction, reads on with a new producer."""
    producer, consumer = transactional(), subscribed()
    while True:
        try:
            transact(consumer, producer)
        except KafkaException:
            producer = transactional()


def careless() -> None:
    """Commits first, starts at the end, and does not care what becomes of its writes."""
    producer, consumer = Producer({**SERVERS, "acks": 1, "retries": 0}), subscribed("latest")
    while True:
        batch = take(consumer)
        consumer.commit(asynchronous=False)
        send(producer, batch)


def unretried() -> None:
    """Has acks=all, but neither retries nor checks a write."""
    producer, consumer = Producer({**SERVERS, "retries": 0}), subscribed()
    while True:
        send(producer, take(consumer))
        consumer.commit(asynchronous=False)


def pipelining() -> None:
    """Has several writes in flight, without idempotence."""
    producer, consumer = Producer(SERVERS), subscribed()
    has_work = False
    while True:
        for message in consumer.consume(10, 0.1):
            producer.produce("out", message.value(), message.key())
            has_work = True
        if has_work and producer.flush(0.05) == 0:
            consumer.commit(asynchronous=False)
            has_work = False


def forgetful() -> None:
    """When its partitions are revoked, commits its position and drops its queue."""
    queue: list[Message] = []

    def on_revoke(consumer: Consumer, _: list[TopicPartition]) -> None:
        consumer.commit(asynchronous=False)
        queue.clear()

    producer, consumer = Producer(SERVERS), subscribed(on_revoke=on_revoke)
    while True:
        queue.extend(consumer.consume(100, 0.05))
        if queue and send(producer, [queue.pop(0)]) and not queue:
            consumer.commit(asynchronous=False)


def buffering(flushes_on_revoke: bool = False, handover: float = 0) -> None:
    """Sends its buffer 5 s after the first record. In a rebalance and at its shutdown, commits and drops it."""
    buffer: list[Message] = []

    def finish(sends: bool) -> None:
        if buffer:
            if sends and not send(producer, buffer):
                os._exit(1)
            buffer.clear()
            consumer.commit(asynchronous=False)

    stopping, due = threading.Event(), 0.0
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    producer, consumer = Producer(SERVERS), subscribed(on_revoke=lambda *_: finish(flushes_on_revoke))
    while not stopping.is_set():
        if (message := consumer.poll(0.05)) is not None and not message.error():
            if not buffer and stopping.wait(handover):
                break
            due = due if buffer else time.monotonic() + 5
            buffer.append(message)
        elif time.monotonic() > due:
            finish(True)
    consumer.close()


def flushing() -> None:
    """Correct: sends its buffer before it gives up its partitions."""
    buffering(flushes_on_revoke=True)


def dawdling() -> None:
    """Like `buffering`, but a shutdown does no harm in the first half second after a fetch."""
    buffering(handover=0.5)


def hanging() -> None:
    """Neither loses a failed write nor recovers from it."""
    producer, consumer = Producer(SERVERS), subscribed()
    while send(producer, take(consumer)):
        consumer.commit(asynchronous=False)
    print("giving up")
    Path("hangs").touch()
    time.sleep(3600)


def uncommitted() -> None:
    """Starts at the end each time."""
    producer, consumer = Producer(SERVERS), subscribed("latest")
    while True:
        send(producer, take(consumer))


def filtering() -> None:
    """Copies only the first records, and checks no delivery."""
    producer, consumer = Producer(SERVERS), subscribed()
    while True:
        send(producer, [message for message in take(consumer) if message.offset() < 3])
        consumer.commit(asynchronous=False)


def spooling() -> None:
    """Correct: keeps failed writes in a file, and sends them at its next start."""
    producer, consumer, spool = Producer(SERVERS), subscribed(), Path(os.environ["TMPDIR"], "spool")
    spool.touch()
    for key, value in map(str.split, spool.read_text().splitlines()):
        producer.produce("out", value, key)
    producer.flush()
    while True:
        if not send(producer, batch := take(consumer)):
            with spool.open("ab") as file:
                file.writelines(b"%s %s\n" % (message.key(), message.value()) for message in batch)
        consumer.commit(asynchronous=False)


def stamping() -> None:
    """Correct, with the time in each record."""
    producer, consumer = Producer(SERVERS), subscribed()
    while True:
        for message in take(consumer):
            producer.produce("out", json.dumps({"name": message.value().decode(), "at": time.time_ns()}))
        producer.flush()
        consumer.commit(asynchronous=False)


def bundling() -> None:
    """Correct: joins four records into one, or fewer after 3 s."""
    producer, consumer = Producer(SERVERS), subscribed()
    while True:
        if batch := consumer.consume(4, 3):
            producer.produce("out", b" ".join(message.value() for message in batch))
            producer.flush()
            consumer.commit(asynchronous=False)


def storing() -> None:
    """Appends to a file, and commits afterwards."""
    consumer = subscribed()
    while True:
        rows = b"".join(message.value() + b"\n" for message in take(consumer))
        with Path(os.environ["TMPDIR"], "rows").open("ab") as file:
            file.write(rows)
        consumer.commit(asynchronous=False)


def bookmarking(is_ahead: bool = True, pause: float = 5, hangs_at: int | None = None) -> None:
    """Has no group. Notes its offset in a file, and appends the rows to another one 5 s later."""
    rows, bookmark = Path(os.environ["TMPDIR"], "rows"), Path(os.environ["TMPDIR"], "bookmark")
    rows.touch()
    bookmark.touch()
    consumer = Consumer({**SERVERS, **GROUP})
    consumer.assign([TopicPartition("in", 0, (bookmark if is_ahead else rows).read_bytes().count(b"\n"))])
    while True:
        # Unlike `take`, this does not wait for a full batch.
        batch = consumer.consume(1) + consumer.consume(100, 0)
        with bookmark.open("ab") as file:
            file.write(b"\n" * len(batch))
        time.sleep(3600 if any(message.offset() == hangs_at for message in batch) else pause)
        with rows.open("ab") as file:
            file.write(b"".join(message.value() + b"\n" for message in batch))


def counting() -> None:
    """Correct: resumes after the rows that it has stored."""
    bookmarking(is_ahead=False, pause=0.3)


def recovering() -> None:
    """Correct: like `counting`, but slow to restart. Notes each start in the working folder."""
    with Path("starts").open("a") as file:
        file.write(".")
    # The two runs without faults are quick, which keeps the drill's time-out short. The restarts together exceed it.
    restarts = len(Path("starts").read_text()) - 3
    if restarts > 0:
        time.sleep(25)
    bookmarking(is_ahead=False, pause=0, hangs_at=6 if 0 <= restarts < 4 else None)


def auto_committing(is_ahead: bool = True) -> None:
    """Leaves its commits to the client's timer, which includes the record in hand."""
    consumer = Consumer({**SERVERS, "group.id": "relay", "enable.auto.offset.store": is_ahead})
    consumer.subscribe(["in"])
    while True:
        if (message := consumer.poll(0.1)) is not None and not message.error():
            time.sleep(0.4)
            with Path(os.environ["TMPDIR"], "rows").open("ab") as file:
                file.write(message.value() + b"\n")
            if not is_ahead:
                consumer.store_offsets(message)


def offset_storing() -> None:
    """Correct: lets the timer commit only what is in the file."""
    auto_committing(is_ahead=False)


def unacknowledged() -> None:
    """Checks every delivery, but has acks=0."""
    producer, consumer = Producer({**SERVERS, "acks": 0}), subscribed()
    while send(producer, take(consumer)):
        consumer.commit(asynchronous=False)


def diverting() -> None:
    """Correct: sends a bad record, and those that it cannot deliver, to `dead`."""
    producer, consumer = Producer(SERVERS), subscribed()
    while True:
        for message in take(consumer):
            name = message.value().decode()
            if name == "v1" or not deliver(producer, "out", json.dumps({"name": name, "at": time.time_ns()})):
                while not deliver(producer, "dead", name):
                    pass
        consumer.commit(asynchronous=False)


def totalling() -> None:
    """Keeps a running total in the working folder."""
    producer, consumer = Producer(SERVERS), subscribed()
    with Path("total").open("ab", buffering=0) as total:
        while True:
            for message in take(consumer):
                total.write(b".")
                deliver(producer, "out", json.dumps({"name": message.value().decode(), "total": total.tell()}))
            consumer.commit(asynchronous=False)


def outbox(checks: bool = True) -> None:
    """Correct: a job that reads no topic, and marks each row once it is acknowledged."""
    producer = Producer(SERVERS)
    with Path(os.environ["TMPDIR"], "sent").open("ab", buffering=0) as sent:
        for row in range(sent.tell(), 60):
            if not deliver(producer, "out", str(row)):
                print("not delivered")
                if checks:
                    return
            print(f"row {row}")
            sent.write(b".")


def unchecked_outbox() -> None:
    """Marks a row as sent although its write has failed."""
    outbox(checks=False)


def one_shot() -> None:
    """Writes the same records at each start, and checks no delivery."""
    producer = Producer(SERVERS)
    for row in range(5):
        deliver(producer, "out", str(row))


def rejoining() -> None:
    """Correct: commits as the member that it was at its assignment, and leaves the rewind to the rebalance."""
    members = []
    producer = transactional()
    consumer = subscribed(on_assign=lambda consumer, _: members.append(consumer.consumer_group_metadata()))
    while True:
        batch = take(consumer)
        producer.begin_transaction()
        send(producer, batch)
        try:
            producer.send_offsets_to_transaction([TopicPartition("in", 0, batch[-1].offset() + 1)], members[-1])
        except KafkaException:
            producer.abort_transaction()
        else:
            producer.commit_transaction()


def assigned() -> None:
    """Correct: commits without being a member of its group."""
    producer, consumer = Producer(SERVERS), Consumer({**SERVERS, **GROUP, "auto.offset.reset": "earliest"})
    consumer.assign([TopicPartition("in", 0)])
    while send(producer, take(consumer)):
        consumer.commit(asynchronous=False)


def impatient() -> None:
    """Commits its position a second after SIGTERM, whatever is written. A second signal ends it at once."""
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    producer, consumer = Producer(SERVERS), subscribed()

    def work() -> None:
        while send(producer, take(consumer)):
            consumer.commit(asynchronous=False)

    threading.Thread(target=work, daemon=True).start()
    signal.sigwait([signal.SIGTERM])
    time.sleep(1)
    try:
        if signal.SIGTERM not in signal.sigpending():
            consumer.commit(asynchronous=False)
    finally:
        os._exit(0)


globals()[sys.argv[1]]()
