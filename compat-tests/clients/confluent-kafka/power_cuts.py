"""The load of tests/cluster/power_cuts.rs, and its checks: `power_cuts.py BOOTSTRAP PARTITIONS`.

The clients run through the cuts, so they send again what a cut has left unanswered. Each line of the input is
answered once every kind of work has made progress. At the end of the input the load stops, and each check prints a line
that begins with `ok` or `wrong`.
"""

import itertools
import os
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterator
from typing import Any, NamedTuple

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

BOOTSTRAP, PARTITIONS = sys.argv[1], int(sys.argv[2])
RECORDS, TRANSACTIONS = "records", "transactions"
# In seconds. It is below the harness's limit for a line, so that the harness learns what has stalled.
PATIENCE = 100
# After so many seconds in one call, a new producer takes the transactional id over and ends the transaction.
CALL_LIMIT = 10
# How many successes of each kind count as progress.
PROGRESS = {"acks=all": 200, "large": 2, "acks=1": 24, "reads": 100, "commits": 5, "transactions": 2}
PARTS_OF_TRANSACTION = 3


class Record(NamedTuple):
    topic: str
    partition: int
    offset: int
    key: str

    @staticmethod
    def of(message: Any) -> Record:
        return Record(message.topic(), message.partition(), message.offset(), message.key().decode())


ending = threading.Event()
successes: Counter[str] = Counter()
failures: list[str] = []
acknowledged: set[Record] = set()
read: set[Record] = set()
commits: list[int] = []
# Whether each transaction was committed. None if the producer has not learnt it.
outcomes: dict[int, bool | None] = {}


def settings(more: dict[str, Any]) -> dict[str, Any]:
    # After a new bootstrap, librdkafka waits for a coordinator on a connection that it has given up (FINDINGS.md).
    recovery = {"metadata.recovery.strategy": "none", "reconnect.backoff.max.ms": 500}
    return {"bootstrap.servers": BOOTSTRAP, "log_level": 0, **recovery, **more}


def consumer(group: str) -> Consumer:
    # A cut may take records with acks=1 from under a reader, which then goes on at the end of the log.
    more = {"group.id": group, "enable.auto.commit": False, "check.crcs": True, "auto.offset.reset": "latest"}
    return Consumer(settings(more))


def reader() -> Consumer:
    client = consumer("unused")
    client.assign([TopicPartition(*place, 0) for place in all_partitions()])
    return client


def all_partitions() -> set[tuple[str, int]]:
    return set(itertools.product([RECORDS, TRANSACTIONS], range(PARTITIONS)))


def numbers(pause: float) -> Iterator[int]:
    return itertools.takewhile(lambda _: not ending.wait(pause), itertools.count())


def offsets(name: str, pause: float) -> Iterator[tuple[int, Consumer, TopicPartition]]:
    """Numbers, each as the offset of a group and partition of its own, so that no commit hides the loss of another."""
    for group, of_group in itertools.groupby(numbers(pause), lambda number: number // PARTITIONS):
        client = consumer(f"{name}-{group}")
        for number in of_group:
            yield number, client, TopicPartition(RECORDS, number % PARTITIONS, number)
        client.close()


def committed_offsets(client: Consumer) -> list[TopicPartition]:
    """One broker can name a coordinator that does not know it yet, and librdkafka leaves that retry to its caller."""
    partitions = [TopicPartition(RECORDS, partition) for partition in range(PARTITIONS)]
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            return list(client.committed(partitions, PATIENCE))
        except KafkaException as error:
            if error.args[0].code() != KafkaError.NOT_COORDINATOR or time.monotonic() > deadline:
                raise
            time.sleep(0.1)


def stored_offsets(name: str, count: int) -> set[int]:
    """Which of the first `count` numbers of `offsets` the coordinators have."""
    stored: set[int] = set()
    for group in range(count // PARTITIONS + 1):
        client = consumer(f"{name}-{group}")
        stored.update(it.offset for it in committed_offsets(client) if it.offset >= 0)
        client.close()
    return stored


def write_with_acks_all() -> None:
    def on_delivery(error: Any, message: Any) -> None:
        if error:
            failures.append(f"a write with acks=all: {error}")
            return
        acknowledged.add(Record.of(message))
        successes["large" if len(message) > 65_536 else "acks=all"] += 1

    producer = Producer(settings({"enable.idempotence": True, "on_delivery": on_delivery}))
    for number in numbers(0.004):
        # A backlog would arrive in large batches, which bypass the journal.
        if len(producer) < 100:
            value = os.urandom(100_000 if number % 97 == 0 else number * 997 % 16_000)
            producer.produce(RECORDS, value, f"all {number}", number % PARTITIONS)
        producer.poll(0)
    assert producer.flush(PATIENCE) == 0


def write_with_acks_1() -> None:
    def on_delivery(error: Any, _: Any) -> None:
        successes["acks=1"] += not error

    # Without idempotence, a retry could store a record twice.
    producer = Producer(settings({"acks": 1, "retries": 0, "on_delivery": on_delivery}))
    for number in numbers(0.02):
        if len(producer) < 50:
            producer.produce(RECORDS, os.urandom(300), f"one {number}", number % PARTITIONS)
        producer.poll(0)


def follow() -> None:
    client = reader()
    for _ in numbers(0):
        for message in client.consume(500, 0.02):
            if not message.error() and not Record.of(message).key.startswith("one "):
                read.add(Record.of(message))
        successes["reads"] = len(read)
    client.close()


def commit() -> None:
    for number, client, offset in offsets("commits", 0.03):
        try:
            answers = client.commit(offsets=[offset], asynchronous=False)
        except KafkaException:
            continue
        if not answers[0].error:
            commits.append(number)
            successes["commits"] += 1


def transact() -> None:
    def new_producer() -> Producer:
        producer = Producer(settings({"transactional.id": "power-cuts"}))
        producer.init_transactions(PATIENCE)
        return producer

    # Waits for the offsets topic. A producer that asks for a group's coordinator earlier may hang (FINDINGS.md).
    stored_offsets("transactions", 0)
    producer = new_producer()
    for number, client, offset in offsets("transactions", 0.01):
        outcomes[number] = None
        try:
            producer.begin_transaction()
            for part in range(PARTS_OF_TRANSACTION):
                producer.produce(TRANSACTIONS, os.urandom(300), f"{number} {part}", (number + part) % PARTITIONS)
            producer.send_offsets_to_transaction([offset], client.consumer_group_metadata(), CALL_LIMIT)
            # An abort with batches in flight can be fatal for librdkafka (FINDINGS.md).
            commits_it = producer.flush(CALL_LIMIT) > 0 or number % 4 != 3
            (producer.commit_transaction if commits_it else producer.abort_transaction)(CALL_LIMIT)
            outcomes[number] = commits_it
            successes["transactions"] += 1
        except KafkaException as error:
            # A coordinator that has forgotten the producer or its transaction causes a fatal error.
            if error.args[0].fatal():
                raise
            producer = new_producer()


def run(work: Callable[[], None]) -> None:
    try:
        work()
    except Exception as error:
        failures.append(f"{work.__name__}: {error!r}")


def wait_for_progress() -> None:
    """Returns at once after a failure, so that the checks still say what is lost."""
    wanted = {kind: successes[kind] + count for kind, count in PROGRESS.items()}
    deadline = time.monotonic() + PATIENCE
    while not failures and (behind := [kind for kind in wanted if successes[kind] < wanted[kind]]):
        if time.monotonic() > deadline:
            failures.append(f"no progress of {behind}")
        time.sleep(0.01)


def read_everything() -> list[Record]:
    """Reads each partition up to a new last record, which a transaction that stays open would hold back."""
    producer, left = Producer(settings({"enable.idempotence": True})), all_partitions()
    for topic, partition in left:
        producer.produce(topic, b"", "end", partition)
    client, found = reader(), []
    deadline = time.monotonic() + PATIENCE
    while left and time.monotonic() < deadline:
        for message in client.consume(1000, 0.1):
            if message.error():
                failures.append(f"the last read: {message.error()}")
            elif (record := Record.of(message)).key == "end":
                left.discard((record.topic, record.partition))
            else:
                found.append(record)
    client.close()
    failures.extend(f"{place} cannot be read to its end" for place in left)
    return found


def check(what: str, cases: Collection[Any], holds: Callable[[Any], bool]) -> None:
    wrong = sorted(case for case in cases if not holds(case))
    if wrong or not cases:
        print(f"wrong: {what}: {len(wrong)} of {len(cases)} are not, such as {wrong[:5]}", flush=True)
    else:
        print(f"ok: {what}: {len(cases)}", flush=True)


def check_all() -> None:
    found = read_everything()
    stored, copies = set(found), Counter(record.key for record in found)
    check("acknowledged records are at their offsets", acknowledged, lambda record: record in stored)
    check("records that were read are at their offsets", read, lambda record: record in stored)
    check("records are there once", copies, lambda key: copies[key] == 1)
    places = {(it.partition, it.offset) for it in found if it.topic == RECORDS}
    check("records are behind no gap", places, lambda it: it[1] == 0 or (it[0], it[1] - 1) in places)

    committed = stored_offsets("commits", max(commits, default=0))
    check("committed offsets are there", commits, lambda number: number in committed)

    sent = stored_offsets("transactions", len(outcomes))

    def is_whole(number: int) -> bool:
        parts = {number in sent, *(f"{number} {part}" in copies for part in range(PARTS_OF_TRANSACTION))}
        return len(parts) == 1 and outcomes[number] in (None, *parts)

    check("transactions are whole, and as their producer was told", outcomes, is_whole)


def main() -> None:
    works = [write_with_acks_all, write_with_acks_1, follow, commit, transact]
    threads = [threading.Thread(target=run, args=[work], daemon=True) for work in works]
    for thread in threads:
        thread.start()
    for _ in sys.stdin:
        wait_for_progress()
        print(flush=True)
    ending.set()
    for thread in threads:
        thread.join()
    run(check_all)
    print(f"wrong: clients have failed: {failures[:5]}" if failures else "ok: no client has failed", flush=True)


if __name__ == "__main__":
    main()
