"""For the benchmark: how long records are delayed when their leader ends or hangs.

    fail_over.py SERVERS TOPIC GROUP PARTITION LEADER_PID SIGNAL_NUMBER PHASE [KEY=VALUE...]

librdkafka looks for missing leaders once a second. PHASE, from 0 to 1, is when in that second the signal is sent.
Prints the longest delays in milliseconds, as JSON pairs of a name and a value.
"""

import json
import math
import os
import signal
import sys
import time
from collections.abc import Callable
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

SECONDS_BETWEEN_RECORDS = 0.01
# Clients and brokers treat new connections specially, and an application's connections are old.
SETTLING_SECONDS = 3
# A client may lose the new leader again at one of its next ticks.
SECONDS_AFTER_RECOVERY = 2
SMALL_BACKLOG = 3
POLL_SECONDS = 0.002
PATIENCE_SECONDS = 180


class Stream:
    """Numbered records on their way from a producer to a consumer in a group."""

    def __init__(self, settings: dict[str, str], topic: str, group: str, partition: int) -> None:
        self.topic = topic
        self.partition = partition
        self.producer = Producer({**settings})
        self.consumer = Consumer({**settings, "group.id": group, "auto.offset.reset": "earliest"})
        self.created_at = time.monotonic()
        self.sent_at: list[float] = []
        self.acknowledged_at: dict[int, float] = {}
        self.consumed_at: dict[int, float] = {}
        self.consumer.subscribe([topic])

    def run_until(self, what: str, is_done: Callable[[], bool]) -> None:
        deadline = time.monotonic() + PATIENCE_SECONDS
        while not is_done():
            if time.monotonic() > deadline:
                sys.exit(f"not within {PATIENCE_SECONDS} s: {what}")
            self.send_if_due()
            self.producer.poll(0)
            message = self.consumer.poll(POLL_SECONDS)
            if message is not None:
                note_arrival(self.consumed_at, message.error(), message)

    def run_for(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        self.run_until("the time is over", lambda: time.monotonic() >= end)

    def run_until_delivered(self, numbers: range) -> None:
        self.run_until(
            "the records are acknowledged and consumed",
            lambda: all(number in self.acknowledged_at and number in self.consumed_at for number in reversed(numbers)),
        )

    def send_if_due(self) -> None:
        now = time.monotonic()
        if self.sent_at and now < self.sent_at[-1] + SECONDS_BETWEEN_RECORDS:
            return
        self.producer.produce(
            self.topic,
            str(len(self.sent_at)),
            partition=self.partition,
            on_delivery=lambda error, message: note_arrival(self.acknowledged_at, error, message),
        )
        self.sent_at.append(now)

    def delivered(self) -> int:
        return min(len(self.acknowledged_at), len(self.consumed_at))

    def longest_ms(self, numbers: range, arrived_at: dict[int, float]) -> float:
        return 1000 * max(arrived_at[number] - self.sent_at[number] for number in numbers)


def note_arrival(arrived_at: dict[int, float], error: KafkaError | None, message: Message) -> None:
    if error is not None:
        raise KafkaException(error)
    # The default producer is not idempotent, so a retry may write a duplicate.
    arrived_at.setdefault(int(message.value()), time.monotonic())


def has_ended(pid: int) -> bool:
    """The benchmark reaps its broker only after this program has ended, so a zombie counts."""
    try:
        status = Path(f"/proc/{pid}/status").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return True
    return "\nState:\tZ" in status


def main() -> None:
    servers, topic, group = sys.argv[1:4]
    partition, leader_pid, signal_number = map(int, sys.argv[4:7])
    phase = float(sys.argv[7])
    settings = {"bootstrap.servers": servers, **dict(pair.split("=", 1) for pair in sys.argv[8:])}

    stream = Stream(settings, topic, group, partition)
    stream.run_until_delivered(range(1))
    stream.run_for(SETTLING_SECONDS)
    # A broker that has just started may fall behind, which is not to count as failover.
    stream.run_until("the brokers keep up", lambda: len(stream.sent_at) - stream.delivered() <= SMALL_BACKLOG)
    age = time.monotonic() - stream.created_at
    stream.run_for(math.ceil(age) + phase - age)

    first_under_way = stream.delivered()
    os.kill(leader_pid, signal_number)
    if signal_number != signal.SIGSTOP:
        stream.run_until("the leader has ended", lambda: has_ended(leader_pid))
    stream.run_until_delivered(range(first_under_way, len(stream.sent_at) + 1))
    stream.run_for(SECONDS_AFTER_RECOVERY)
    affected = range(first_under_way, len(stream.sent_at))
    stream.run_until_delivered(affected)

    delays = [
        ("acknowledged", stream.longest_ms(affected, stream.acknowledged_at)),
        ("consumed", stream.longest_ms(affected, stream.consumed_at)),
    ]
    stream.consumer.close()
    print(json.dumps(delays))


if __name__ == "__main__":
    main()
