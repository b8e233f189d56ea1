"""The command `secure`; see ../README.md."""

import json
import logging
import os
import sys

from kafka import KafkaConsumer, KafkaProducer
from kafka.net.sasl.oauth import AbstractTokenProvider

ROUND = 3
LIMIT = 120


def value(index):
    return (b"record %d " % index * 5000)[:40_000]


def end(**outcome):
    print(json.dumps(outcome), flush=True)
    os._exit(0)


class FirstFailure(logging.Handler):
    """The client only logs why it cannot connect, and tries again; see FINDINGS.md."""

    def emit(self, record):
        if record.msg.startswith("Bootstrap connection"):
            end(error=str(record.args[1]))


class Bearer(AbstractTokenProvider):
    def __init__(self, text):
        self.text = text

    def token(self):
        return self.text


def settings(trial):
    tls, login = trial["tls"], trial["login"]
    found = {
        "bootstrap_servers": trial["bootstrap"],
        "security_protocol": ("SASL_" if login else "") + ("SSL" if tls else "PLAINTEXT"),
    }
    if tls:
        found.update(ssl_cafile=tls["trusted"], ssl_certfile=tls["identity"], ssl_keyfile=tls["identity"])
    if login:
        found.update(
            sasl_mechanism=login["mechanism"],
            sasl_plain_username=login["user"],
            sasl_plain_password=login["secret"],
            sasl_oauth_token_provider=Bearer(login["secret"]),
        )
    return found


def write_and_read(trial):
    producer = KafkaProducer(max_block_ms=LIMIT * 1000, **settings(trial))
    for i in range(ROUND):
        producer.send(trial["topic"], value(i)).get(LIMIT)
    producer.close()
    consumer = KafkaConsumer(
        trial["topic"],
        group_id=trial["group"],
        auto_offset_reset="earliest",
        enable_auto_commit=False,
        fetch_max_wait_ms=100,
        consumer_timeout_ms=LIMIT * 1000,
        **settings(trial),
    )
    consumer.topics()  # Fetches metadata before the first join; see FINDINGS.md.
    for i in range(ROUND):
        assert next(consumer).value == value(i), "damaged"
    consumer.commit()
    consumer.close()
    return ROUND


def secure():
    logging.getLogger("kafka").addHandler(FirstFailure(logging.WARNING))
    for line in sys.stdin.readlines():
        # A process for each, since nothing else ends a client that is bootstrapping.
        if os.fork() == 0:
            try:
                end(records=write_and_read(json.loads(line)))
            except Exception as error:
                end(error=str(error))
        os.wait()
