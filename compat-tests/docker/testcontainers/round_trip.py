"""Starts an image in both modes of Testcontainers' Kafka module, and prints a record that went through it."""

import sys

from confluent_kafka import Consumer, Producer
from testcontainers.community.kafka import KafkaContainer


def start(kafka):
    try:
        kafka.start(timeout=60)
    except (RuntimeError, TimeoutError):
        # The library runs its start script as soon as the file exists. With any image, it may still be empty.
        if any(kafka.get_logs()):
            raise
        kafka.get_wrapped_container().remove(force=True, v=True)
        kafka.start(timeout=60)


def round_trip(kafka, value):
    try:
        start(kafka)
        settings = {"bootstrap.servers": kafka.get_bootstrap_server()}
        producer = Producer(settings)
        producer.produce("greetings", value)
        assert producer.flush(60) == 0
        consumer = Consumer({**settings, "group.id": "readers", "auto.offset.reset": "earliest"})
        consumer.subscribe(["greetings"])
        print(consumer.poll(60).value().decode())
        consumer.close()
    finally:
        kafka.stop()


round_trip(KafkaContainer(sys.argv[1]), "default")
round_trip(KafkaContainer(sys.argv[1]).with_kraft(), "kraft")
