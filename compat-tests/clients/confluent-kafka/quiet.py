"""Applications that get nowhere without any error, and healthy ones that look like them.

Usage: quiet.py BOOTSTRAP ROLE NAME [KEY=VALUE...]. The topic and the group have that name.
Nearly all keep librdkafka's default client id.
"""

import sys
import time
from typing import Any

from confluent_kafka import (
    OFFSET_END,
    Consumer,
    ConsumerGroupTopicPartitions,
    KafkaException,
    Message,
    Producer,
    TopicCollection,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient, NewTopic

BOOTSTRAP, ROLE, NAME, *SETTINGS = sys.argv[1:]
COMMON: dict[str, Any] = {"bootstrap.servers": BOOTSTRAP, **dict(it.split("=", 1) for it in SETTINGS)}


def fill(count: int, timestamp: int = 0) -> None:
    producer = Producer(COMMON)
    for _ in range(count):
        producer.produce(NAME, b"x", timestamp=timestamp)
    producer.flush()


def consumer(more: dict[str, Any] | None = None) -> Consumer:
    own = {"group.id": NAME, "auto.offset.reset": "earliest", "enable.auto.commit": False}
    return Consumer({**COMMON, **own, **(more or {})})


def member(more: dict[str, Any] | None = None) -> Consumer:
    made = consumer(more)
    made.subscribe([NAME])
    return made


def read(reader: Consumer, count: int) -> Message:
    """Returns the last of so many records."""
    while True:
        if (message := reader.poll(0.2)) is not None and not message.error():
            count -= 1
            if count == 0:
                return message


def keep_polling(*readers: Consumer) -> None:
    print("ready")
    while True:
        for reader in readers:
            reader.poll(0.2)


def paused() -> None:
    fill(10)
    reader = member()
    reader.commit(read(reader, 4), asynchronous=False)
    reader.pause(reader.assignment())
    keep_polling(reader)


def paused_beside_another() -> None:
    """The other member of the group keeps committing in another topic."""
    other_topic = f"{NAME}-other"
    admin = AdminClient(COMMON)
    admin.create_topics([NewTopic(other_topic, 1)])[other_topic].result()
    fill(10)
    stopped, other = member(), consumer()
    other.subscribe([other_topic])
    producer = Producer(COMMON)
    while True:
        producer.produce(other_topic, b"x")
        producer.flush()
        for reader in stopped, other:
            if (message := reader.poll(0.2)) is None or message.error():
                continue
            if reader is stopped and message.offset() >= 4:
                reader.pause(reader.assignment())
            else:
                reader.commit(message)


def retries() -> None:
    """Commits the same offset after each attempt, as Java does."""
    fill(10)
    reader = member()
    read(reader, 4)
    while True:
        place = TopicPartition(NAME, 0, 4)
        reader.commit(offsets=[place], asynchronous=False)
        read(reader, 1)
        time.sleep(0.5)
        reader.seek(place)


def one_short() -> None:
    fill(10)
    for count in 10, 1:
        reader = member()
        reader.commit(offsets=[TopicPartition(NAME, 0, read(reader, count).offset())], asynchronous=False)
        if count == 1:
            keep_polling(reader)
        reader.close()


def rewound() -> None:
    """Moves the offset back to read the only record again."""
    fill(1)
    reader = member()
    reader.commit(read(reader, 1), asynchronous=False)
    reader.close()
    admin = AdminClient(COMMON)
    start = ConsumerGroupTopicPartitions(NAME, [TopicPartition(NAME, 0, 0)])
    admin.alter_consumer_group_offsets([start])[NAME].result()
    reader = member()
    read(reader, 1)
    reader.close()
    print("ready")


def one_short_after_rewind() -> None:
    rewound()
    reader = member()
    reader.commit(offsets=[TopicPartition(NAME, 0, read(reader, 1).offset())], asynchronous=False)
    keep_polling(reader)


def one_by_one() -> None:
    """Makes a new consumer for each record."""
    fill(1000)
    while True:
        reader = member()
        reader.commit(read(reader, 1), asynchronous=False)
        time.sleep(1)
        reader.close()


def pipeline(written: int, taken: int) -> None:
    """Writes and reads up to so many records in each round, whatever fails."""
    producer, reader = Producer(COMMON), member({"enable.auto.commit": True, "auto.commit.interval.ms": 1000})
    while True:
        for _ in range(written):
            producer.produce(NAME, b"x")
        producer.poll(0)
        if reader.consume(taken, 0.1):
            print("ready")
        time.sleep(0.5)


def feed() -> None:
    """Writes to three partitions, and prints the partition and the offset of each acknowledged record."""

    def on_delivery(error: object, message: Message) -> None:
        print(error or f"acknowledged {message.partition()} {message.offset()}.")

    producer = Producer(COMMON)
    while True:
        for partition in range(3):
            producer.produce(NAME, b"load", partition=partition, on_delivery=on_delivery)
        producer.poll(0)
        time.sleep(0.1)


def steady() -> None:
    pipeline(1, 1000)


def too_slow() -> None:
    pipeline(5, 1)


def stored() -> None:
    """Leaves a group at a record with a schema id, one at its transaction's marker, and one at an aborted record."""
    producer = Producer({**COMMON, "transactional.id": NAME, "compression.type": "lz4"})
    producer.init_transactions(60)
    for end in producer.commit_transaction, producer.abort_transaction:
        producer.begin_transaction()
        producer.produce(NAME, b"\0\0\0\0\7" + b"x" * 1000, b"key")
        producer.flush()
        end(60)
    for offset in range(3):
        reader = consumer({"group.id": f"{NAME}-{offset}"})
        reader.committed([TopicPartition(NAME, 0)], 60)
        reader.commit(offsets=[TopicPartition(NAME, 0, offset)], asynchronous=False)
    print("ready")


def unpolled() -> None:
    fill(1)
    first = member()
    read(first, 1)
    keep_polling(member())


def assigned_twice() -> None:
    fill(1)
    readers = [consumer(), consumer()]
    for reader in readers:
        reader.assign([TopicPartition(NAME, 0, 0)])
        reader.commit(read(reader, 1), asynchronous=False)
    keep_polling(*readers)


def many_bytes() -> None:
    fill(1)
    keep_polling(member({"fetch.min.bytes": 100_000, "fetch.wait.max.ms": 20_000}))


def seconds() -> None:
    while True:
        fill(1, int(time.time()))
        time.sleep(5)


def slow_transactions() -> None:
    while True:
        producer = Producer({**COMMON, "transactional.id": NAME, "transaction.timeout.ms": 3000})
        try:
            producer.init_transactions(60)
            producer.begin_transaction()
            producer.produce(NAME, b"x")
            producer.flush(10)
            time.sleep(20)
            producer.commit_transaction(10)
        except KafkaException as error:
            print(error)


def too_many_replicas() -> None:
    admin = AdminClient(COMMON)
    while True:
        print(admin.create_topics([NewTopic(f"{NAME}-audit", 1, 5)])[f"{NAME}-audit"].exception())
        time.sleep(5)


def healthy() -> None:
    """A probe for an optional topic, a consumer that watches the end, and a new group that reads everything."""
    fill(10)
    admin = AdminClient(COMMON)
    print(admin.describe_topics(TopicCollection(["optional"]))["optional"].exception())
    tail = consumer({"group.id": "unused"})
    tail.assign([TopicPartition(NAME, 0, OFFSET_END)])
    reader = member()
    reader.commit(read(reader, 10), asynchronous=False)
    keep_polling(tail, reader)


def wide() -> None:
    """Reads more partitions of one broker than that tracks for a connection."""
    admin, name = AdminClient(COMMON), f"{NAME}-many"
    admin.create_topics([NewTopic(name, 70, replica_assignment=[[2]] * 70)])[name].result()
    reader = consumer()
    reader.assign([TopicPartition(name, partition, 0) for partition in range(70)])
    keep_polling(reader)


def audited() -> None:
    """A member, and a reader with another client id."""
    fill(1)
    audit = consumer({"group.id": "unused", "client.id": "audit"})
    audit.assign([TopicPartition(NAME, 0, 0)])
    keep_polling(member(), audit)


def recreated() -> None:
    """One producer writes to a topic, and to its successor of the same name."""
    admin, producer = AdminClient(COMMON), Producer(COMMON)
    producer.produce(NAME, b"x")
    producer.flush()
    admin.delete_topics([NAME])[NAME].result()
    admin.create_topics([NewTopic(NAME, 1, replica_assignment=[[2, 3, 1]])])[NAME].result()
    print("ready")
    while True:
        producer.produce(NAME, b"x")
        producer.flush()
        time.sleep(0.5)


if __name__ == "__main__":
    globals()[ROLE]()
