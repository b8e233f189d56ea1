"""Writing and reading records with librdkafka."""

import itertools
import threading
import time
from collections.abc import Iterable, Mapping

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from nodes import PATIENCE_S, until

Settings = Mapping[str, object]


def write(producer: Producer, records: Iterable[tuple[str, str | None, bytes | None]]) -> None:
    """Sends records, each a topic, a key and a value, and raises unless all are acknowledged."""
    outcomes: list[object] = []
    sent = 0
    for topic, key, value in records:
        producer.produce(topic, value, key, on_delivery=lambda error, _: outcomes.append(error))
        sent += 1
    until("the records are answered", lambda: producer.flush(1) == 0)
    if outcomes != [None] * sent:
        raise RuntimeError(f"{sent} records were sent, and the outcomes are {set(map(str, outcomes))}")


def read(settings: Settings, topic: str) -> list[Message]:
    """All committed records of a topic, with their checksums checked."""
    consumer = Consumer({**settings, "group.id": "unused", "enable.auto.commit": False} | _TO_THE_END)
    try:
        unread = set(consumer.list_topics(topic, PATIENCE_S).topics[topic].partitions)
        consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in unread])
        messages: list[Message] = []
        while unread:
            message = consumer.poll(PATIENCE_S)
            if message is None:
                raise TimeoutError(f"the partitions {unread} of {topic} were not read to their end")
            if (error := message.error()) is None:
                messages.append(message)
            elif error.code() == KafkaError._PARTITION_EOF:
                unread.discard(message.partition())
            else:
                raise KafkaException(error)
        return messages
    finally:
        consumer.close()


_TO_THE_END = {"enable.partition.eof": True, "check.crcs": True}


def in_sync(settings: Settings, topic: str) -> list[set[int]]:
    """The ISR of each partition."""
    partitions = AdminClient(dict(settings)).list_topics(topic, PATIENCE_S).topics[topic].partitions
    return [set(partition.isrs) for partition in partitions.values()]


class Writer:
    """Writes numbers with acks=all, 200 a second, until `check` is called."""

    def __init__(self, settings: Settings, topic: str) -> None:
        self._settings, self._topic = settings, topic
        self._producer = Producer({**settings, "enable.idempotence": True})
        self._outcomes: list[object] = []
        self._sent = 0
        self._ending = threading.Event()
        self._thread = threading.Thread(target=self._write, daemon=True)
        self._thread.start()

    def _write(self) -> None:
        for number in itertools.takewhile(lambda _: not self._ending.is_set(), itertools.count()):
            value, key = bytes(500), str(number)
            self._producer.produce(self._topic, value, key, on_delivery=lambda error, _: self._outcomes.append(error))
            self._sent += 1
            self._producer.poll(0)
            time.sleep(0.005)

    def until_more_are_acknowledged(self) -> None:
        sent = self._sent
        until("later records are answered", lambda: len(self._outcomes) > sent + 100)

    def check(self) -> None:
        """Ends the writing. No write may have failed, and each number has to be there once."""
        self._ending.set()
        self._thread.join()
        until("the records are answered", lambda: self._producer.flush(1) == 0)
        assert self._outcomes == [None] * self._sent, set(map(str, self._outcomes))
        numbers = sorted(int(message.key() or b"") for message in read(self._settings, self._topic))
        assert numbers == list(range(self._sent)), f"{len(numbers)} records were read, and {self._sent} written"
        print(f"  {self._sent} records were written without an error, and read once each", flush=True)
