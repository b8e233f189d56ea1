"""A client with the faults that `highwater doctor` names. Usage: misconfigured.py ROLE TOPIC [SETTING=VALUE ...]"""

import sys
import time
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer

RECORDS: dict[str, dict[str, Any]] = {
    "good": {"key": b"key", "value": b"confidential"},
    "keyless": {"value": b"confidential"},
    "large": {"key": b"key", "value": b"confidential" * 1000},
    "microseconds": {"key": b"key", "value": b"confidential", "timestamp": time.time_ns() // 1000},
}
PAUSE = 0.1


def send(producer: Producer, topic: str, record: str = "good") -> None:
    try:
        producer.produce(topic, on_delivery=lambda error, _: print(error or "delivered"), **RECORDS[record])
    except KafkaException as error:
        print(error)
    producer.flush(5)
    time.sleep(PAUSE)


def transact(topic: str, settings: dict[str, Any]) -> None:
    """Runs transactions until one fails."""
    producer = Producer(settings)
    try:
        producer.init_transactions()
        while True:
            producer.begin_transaction()
            # No delivery callback: confluent-kafka would call it with the fatal error pending, and end in a SystemError.
            producer.produce(topic, **RECORDS["good"])
            time.sleep(PAUSE)
            producer.commit_transaction()
    # A fatal error may be raised without its wrapper.
    except (KafkaException, KafkaError) as error:
        print(error)


def main(role: str, topic: str, *pairs: str) -> None:
    settings: dict[str, Any] = dict(pair.split("=", 1) for pair in pairs)
    if role == "consumer":
        consumer = Consumer(settings)
        consumer.subscribe([topic])
        while True:
            if (message := consumer.poll(1)) is not None:
                print(message.error() or "received")
    elif role == "transactions":
        while True:
            transact(topic, settings)
    elif role == "producer-per-record":
        while True:
            send(Producer(settings), topic)
    else:
        producer = Producer(settings)
        while True:
            send(producer, topic, role)


if __name__ == "__main__":
    main(*sys.argv[1:])
