"""For the benchmark: how long a consumer's requests take behind its waiting fetch, with the client's default timers.

    idle_consumer.py SERVERS TOPIC PARTITIONS PHASE

PHASE, from 0 to 1, is how much of the fetch's wait is over when the consumer makes a request.
Prints the times in milliseconds, as JSON pairs of a name and a value.
"""

import json
import sys
import time
import uuid
from collections.abc import Iterator
from contextlib import closing, contextmanager

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

# The default of fetch.wait.max.ms.
FETCH_WAIT_SECONDS = 0.5
PATIENCE_SECONDS = 120
# Only some new groups send a fetch before they know the offsets of all partitions.
NEW_GROUPS = 4


@contextmanager
def timed(name: str, times: list[tuple[str, float]]) -> Iterator[None]:
    began = time.monotonic()
    yield
    times.append((name, 1000 * (time.monotonic() - began)))


def member_of_new_group(servers: str) -> Consumer:
    return Consumer({"bootstrap.servers": servers, "group.id": str(uuid.uuid4()), "auto.offset.reset": "earliest"})


def read_first_record(consumer: Consumer, topic: str) -> None:
    consumer.subscribe([topic])
    message = consumer.poll(PATIENCE_SECONDS)
    if message is None:
        sys.exit(f"no record within {PATIENCE_SECONDS} s")
    if message.error() is not None:
        raise KafkaException(message.error())


def main() -> None:
    servers, topic = sys.argv[1:3]
    partitions, phase = int(sys.argv[3]), float(sys.argv[4])
    idle_seconds = (1 + phase) * FETCH_WAIT_SECONDS
    times: list[tuple[str, float]] = []

    producer = Producer({"bootstrap.servers": servers})
    # The first such call imports Python modules, which takes longer than the request.
    producer.list_topics(topic, PATIENCE_SECONDS)
    producer.produce(topic, "the only record")
    if producer.flush(PATIENCE_SECONDS):
        sys.exit("the record was not acknowledged")

    with closing(member_of_new_group(servers)) as consumer:
        # Not timed: a broker's first group waits until __consumer_offsets is created.
        read_first_record(consumer, topic)
        time.sleep(idle_seconds)
        with timed("watermarks", times):
            for partition in range(partitions):
                if consumer.get_watermark_offsets(TopicPartition(topic, partition), PATIENCE_SECONDS) is None:
                    sys.exit(f"no watermarks within {PATIENCE_SECONDS} s")
        time.sleep(idle_seconds)
        with timed("topic listed", times):
            consumer.list_topics(topic, PATIENCE_SECONDS)

    for _ in range(NEW_GROUPS):
        with closing(member_of_new_group(servers)) as consumer, timed("first record of a new group", times):
            read_first_record(consumer, topic)
    print(json.dumps(times))


if __name__ == "__main__":
    main()
