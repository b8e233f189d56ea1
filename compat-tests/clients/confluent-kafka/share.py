"""The command `share` of ../README.md."""

import os
import sys
import threading
import traceback

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer


def consume(member, settings, topic, ending):
    with ShareConsumer(settings) as consumer:
        consumer.subscribe([topic])
        is_explicit = "share.acknowledgement.mode" in settings
        while not ending.is_set():
            messages = consumer.poll(0.1)
            for message in messages:
                if message.error():
                    raise KafkaException(message.error())
                count = message.delivery_count()
                os.write(1, f"delivered {member} {message.partition()} {message.offset()} {count} {len(messages)}\n".encode())
                if is_explicit:
                    consumer.acknowledge(message, AcknowledgeType[message.value().decode().split(",")[count - 1].upper()])
            if is_explicit:
                for error in filter(None, consumer.commit_sync().values()):
                    raise error


def fail(raised):
    traceback.print_exception(raised.exc_value)
    os._exit(1)


def share(bootstrap, topic, group, members, mode):
    settings = {"bootstrap.servers": bootstrap, "group.id": group}
    if mode == "explicit":
        settings["share.acknowledgement.mode"] = mode
    threading.excepthook = fail
    ending = threading.Event()
    for member in range(int(members)):
        threading.Thread(target=consume, args=(member, settings, topic, ending)).start()
    sys.stdin.read()
    ending.set()
