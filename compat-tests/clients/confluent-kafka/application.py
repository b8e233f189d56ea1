"""For the benchmark: a producer of keyed records at a steady rate, and a consumer in a group that reads them.

    application.py SERVERS TOPIC RECORD_BYTES

Each line of input is a step: records per second, and a number of records. When all have been consumed, a line of output
has the microseconds from the time at which each was due to be sent until the consumer had it.
"""

import multiprocessing
import random
import struct
import sys
import time
from collections.abc import Callable
from multiprocessing.connection import Connection

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

# A value begins with the record's number and the time at which it was due. All processes share the monotonic clock.
HEADER = struct.Struct("qq")
# Records are due at whole milliseconds, so that a fast producer does not spend its time on waking up.
TICK_NS = 1_000_000
PATIENCE_SECONDS = 60


def check_delivery(error: KafkaError | None, _: Message) -> None:
    if error is not None:
        raise KafkaException(error)


def send(producer: Producer, topic: str, key: str, value: bytes) -> None:
    while True:
        try:
            producer.produce(topic, value, key, on_delivery=check_delivery)
            return
        except BufferError:
            producer.poll(TICK_NS / 1e9)


def produce(servers: str, topic: str, record_bytes: int, steps: Connection) -> None:
    producer = Producer({"bootstrap.servers": servers})
    filler = random.randbytes(record_bytes - HEADER.size)
    for rate, numbers in iter(steps.recv, None):
        began = tick = time.monotonic_ns()
        for sent, number in enumerate(numbers):
            due = began + sent * 1000 // rate * TICK_NS
            if due > tick:
                tick = due
                producer.poll(0)
                early = due - time.monotonic_ns()
                if early > 0:
                    time.sleep(early / 1e9)
            send(producer, topic, str(number), HEADER.pack(number, due) + filler)
        producer.flush()


def consume(consumer: Consumer, numbers: range, is_producing: Callable[[], bool]) -> list[int]:
    """The delay of each of these records. One that the producer has sent twice counts once."""
    delays: dict[int, int] = {}
    idle_seconds = 0
    while len(delays) < len(numbers):
        message = consumer.poll(1)
        if message is None:
            idle_seconds += 1
            if idle_seconds == PATIENCE_SECONDS or not is_producing():
                sys.exit(f"{len(delays)} of {len(numbers)} records were consumed")
            continue
        if message.error():
            raise KafkaException(message.error())
        idle_seconds = 0
        number, due = HEADER.unpack_from(message.value())
        if number in numbers:
            delays.setdefault(number, (time.monotonic_ns() - due) // 1000)
    return list(delays.values())


def main() -> None:
    servers, topic, record_bytes = sys.argv[1:]
    # In one process, the producer and the consumer would wait for each other at Python's global lock.
    processes = multiprocessing.get_context("spawn")
    received_steps, steps = processes.Pipe(duplex=False)
    producer = processes.Process(target=produce, args=(servers, topic, int(record_bytes), received_steps), daemon=True)
    producer.start()
    consumer = Consumer({"bootstrap.servers": servers, "group.id": f"of-{topic}", "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])

    numbers = range(0)
    for line in sys.stdin:
        rate, count = map(int, line.split())
        numbers = range(numbers.stop, numbers.stop + count)
        steps.send((rate, numbers))
        print(" ".join(map(str, consume(consumer, numbers, producer.is_alive))), flush=True)
    steps.send(None)
    consumer.close()
    producer.join()
    sys.exit(producer.exitcode)


if __name__ == "__main__":
    main()
