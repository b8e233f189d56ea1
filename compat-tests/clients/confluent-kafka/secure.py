"""The command `secure`; see ../README.md."""

import json
import logging
import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer

ROUND = 3
LIMIT = 120


def value(index):
    return (b"record %d " % index * 5000)[:40_000]


class Watch(logging.Handler):
    """What a client tells by callbacks: its errors, and in its log that it logs in again."""

    def __init__(self):
        super().__init__()
        self.errors = []
        self.reauthentications = 0

    def emit(self, record):
        self.reauthentications += "-> REAUTH" in record.getMessage()

    def on_error(self, error, _message=None):
        if error is not None and error.code() != KafkaError._ALL_BROKERS_DOWN:
            self.errors.append(error)

    def until(self, probe):
        end = time.monotonic() + LIMIT
        while True:
            found = probe()
            if self.errors:
                raise KafkaException(self.errors[0])
            if found:
                return found
            assert time.monotonic() < end, f"not within {LIMIT} s"


def settings(trial, watch):
    tls, login = trial["tls"], trial["login"]
    logger = logging.Logger("client")
    logger.addHandler(watch)
    found = {
        "bootstrap.servers": trial["bootstrap"],
        "security.protocol": ("SASL_" if login else "") + ("SSL" if tls else "PLAINTEXT"),
        "error_cb": watch.on_error,
        "logger": logger,
    }
    if tls:
        found["ssl.ca.location"] = tls["trusted"]
    if tls and tls["identity"]:
        found["ssl.certificate.location"] = found["ssl.key.location"] = tls["identity"]
    if login:
        found["sasl.mechanism"] = login["mechanism"]
        if login["mechanism"] == "OAUTHBEARER":
            found["oauth_cb"] = lambda _: (login["secret"], time.time() + 3600)
        else:
            found.update({"sasl.username": login["user"], "sasl.password": login["secret"]})
    if trial["reauthentications"]:
        # On a busy machine a request can come after the end of its session, which closes the connection.
        found.update({"debug": "broker", "error_cb": lambda _: None})
    return found


def write(producer, watch, topic, first):
    for i in range(first, first + ROUND):
        producer.produce(topic, value(i), on_delivery=watch.on_error)
    watch.until(lambda: producer.flush(0.05) == 0)


def read(consumer, watch, first):
    for i in range(first, first + ROUND):
        [message] = watch.until(lambda: consumer.consume(1, 0.05))
        if message.error():
            raise KafkaException(message.error())
        assert message.value() == value(i), f"record {i} is damaged or missing"


def write_and_read(trial):
    topic, writing, reading = trial["topic"], Watch(), Watch()
    producer = Producer({"enable.idempotence": True, **settings(trial, writing)})
    write(producer, writing, topic, 0)
    own = {"group.id": trial["group"], "auto.offset.reset": "earliest", "enable.auto.commit": False, "fetch.wait.max.ms": 100}
    consumer = Consumer({**own, **settings(trial, reading)})
    try:
        consumer.subscribe([topic])
        read(consumer, reading, 0)
        written = ROUND
        while min(writing.reauthentications, reading.reauthentications) < trial["reauthentications"]:
            time.sleep(0.05)
            write(producer, writing, topic, written)
            read(consumer, reading, written)
            written += ROUND
        consumer.commit(asynchronous=False)
        return written
    finally:
        consumer.close()


def secure():
    for line in sys.stdin:
        try:
            outcome = {"records": write_and_read(json.loads(line))}
        except (KafkaException, AssertionError) as error:
            outcome = {"error": str(error)}
        print(json.dumps(outcome), flush=True)
