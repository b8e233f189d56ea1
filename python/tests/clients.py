"""confluent-kafka's clients for a cluster, and ways to wait for them."""

import time
from collections.abc import Callable
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from highwater import Cluster

# How long a test waits for what must happen.
PATIENCE_S = 60
# How long a test waits for what must never happen. A slow machine cannot make such a test fail.
GLANCE_S = 0.3
# A delay that does not end during a test.
HOUR_MS = 3_600_000

# librdkafka's own pauses would be most of the tests' time.
QUICK = {"reconnect_backoff_ms": 10, "reconnect_backoff_max_ms": 50, "retry_backoff_ms": 10, "retry_backoff_max_ms": 50}


def until(condition: Callable[[], Any], client: Producer | Consumer | None = None) -> Any:
    """Returns the first true result of `condition`, and serves the client's callbacks meanwhile."""
    deadline = time.monotonic() + PATIENCE_S
    while not (result := condition()):
        assert time.monotonic() < deadline, "it does not happen"
        if client is not None:
            client.poll(0.01)
    return result


def begin_send(producer: Producer, value: str, topic: str = "t", partition: int = 0, **more: Any) -> list[int]:
    """Returns a list that gets the error code of the delivery, which is 0 for success."""
    codes: list[int] = []

    def on_delivery(error: KafkaError | None, _: Message) -> None:
        codes.append(KafkaError.NO_ERROR if error is None else error.code())

    producer.produce(topic, value, partition=partition, on_delivery=on_delivery, **more)
    return codes


def try_send(producer: Producer, value: str, topic: str = "t", partition: int = 0, **more: Any) -> int:
    """Returns the error code of the delivery."""
    codes = begin_send(producer, value, topic, partition, **more)
    assert producer.flush(PATIENCE_S) == 0
    return codes[0]


def send(producer: Producer, value: str, topic: str = "t", partition: int = 0, **more: Any) -> None:
    assert try_send(producer, value, topic, partition, **more) == KafkaError.NO_ERROR


def receive(consumer: Consumer) -> str:
    message = consumer.poll(PATIENCE_S)
    assert message is not None
    assert message.error() is None
    return message.value().decode()


def commit(consumer: Consumer, offset: int) -> None:
    """Commits an offset for partition 0 of the topic `t`."""
    [result] = consumer.commit(offsets=[TopicPartition("t", 0, offset)], asynchronous=False)
    if result.error is not None:
        raise KafkaException(result.error)


def committed(consumer: Consumer) -> int:
    return consumer.committed([TopicPartition("t", 0)], PATIENCE_S)[0].offset


class Clients:
    """Makes clients. Their settings are keywords, with underscores for dots."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._consumers: list[Consumer] = []

    def close(self) -> None:
        for consumer in self._consumers:
            consumer.close()

    def producer(self, **settings: Any) -> Producer:
        return Producer(self._config({"linger_ms": 0, **settings}))

    def consumer(self, **settings: Any) -> Consumer:
        defaults = {
            "group_id": "g",
            "auto_offset_reset": "earliest",
            "enable_auto_commit": False,
            "fetch_wait_max_ms": 10,
            "fetch_error_backoff_ms": 10,
        }
        self._consumers.append(Consumer(self._config({**defaults, **settings})))
        return self._consumers[-1]

    def admin(self, broker: int | None = None) -> AdminClient:
        """With a broker, a client that knows only that one's address."""
        if broker is None:
            return AdminClient(self._config({}))
        [address] = [found.address for found in self._cluster.state().brokers if found.id == broker]
        return AdminClient(self._config({"bootstrap_servers": address}))

    def answers(self, broker: int, within_s: float = PATIENCE_S) -> bool:
        """Whether a new client gets metadata from the broker."""
        try:
            self.admin(broker).list_topics(timeout=within_s)
        except KafkaException as error:
            if error.args[0].code() not in (KafkaError._TRANSPORT, KafkaError._TIMED_OUT):
                raise
            return False
        return True

    def leader_and_isr(self, asking: int | None = None) -> tuple[int, list[int]]:
        """What a client is told of partition 0 of the topic `t`."""
        partition = self.admin(asking).list_topics("t", PATIENCE_S).topics["t"].partitions[0]
        return partition.leader, sorted(partition.isrs)

    def read(self, topic: str = "t", partition: int = 0, **settings: Any) -> list[str]:
        """The values up to the high watermark. That of a new leader may lag, until it has acknowledged a record."""
        consumer = self.consumer(group_id="reader", enable_partition_eof=True, **settings)
        # Without the leader's address at hand, the consumer would ask for the offset only half a second later.
        consumer.list_topics(topic, PATIENCE_S)
        consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING)])
        values = []
        while True:
            message = consumer.poll(PATIENCE_S)
            assert message is not None
            if message.error() is not None:
                assert message.error().code() == KafkaError._PARTITION_EOF
                self._consumers.pop().close()
                return values
            values.append(message.value().decode())

    def _config(self, settings: dict[str, Any]) -> dict[str, Any]:
        settings = {**self._cluster.client_settings, **QUICK, **settings}
        return {key.replace("_", "."): value for key, value in settings.items()}
