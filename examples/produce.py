"""Writes one record with confluent-kafka and acks=all, and prints the broker's answer."""

import argparse
import sys

from confluent_kafka import KafkaError, Message, Producer


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("topic")
    parser.add_argument("value")
    parser.add_argument("-b", "--bootstrap-server", default="127.0.0.1:9092,127.0.0.1:9094,127.0.0.1:9096")
    arguments = parser.parse_args()

    producer = Producer(
        {
            "bootstrap.servers": arguments.bootstrap_server,
            "acks": "all",
            # By default, the client retries a refused write for five minutes, and then reports only a timeout.
            "retries": 4,
            "message.timeout.ms": 30_000,
            # Otherwise it logs each attempt to reach a broker that is down.
            "log_level": 0,
        }
    )
    reports: list[tuple[KafkaError | None, Message]] = []
    producer.produce(arguments.topic, arguments.value, on_delivery=lambda *report: reports.append(report))
    while not reports:
        producer.poll(0.1)
    [(error, message)] = reports
    if error is not None:
        sys.exit(f"failed: {error.name()}")
    print(f"written at offset {message.offset()}")


if __name__ == "__main__":
    main()
