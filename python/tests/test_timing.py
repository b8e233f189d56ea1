"""Kafka's timing: the clients under test meet the outages and the waits that Apache Kafka has."""

import pytest
from confluent_kafka import KafkaError
from confluent_kafka.admin import ConfigResource

from clients import HOUR_MS, PATIENCE_S, Clients, send, try_send
from highwater import Cluster, StartError

pytestmark = pytest.mark.highwater(brokers=3, topics=["t:1:3"], kafka_timing=True, strict=True)

DELAY = "group.initial.rebalance.delay.ms"


def delay_of(cluster: Cluster) -> str:
    admin = Clients(cluster).admin()
    [described] = admin.describe_configs([ConfigResource("broker", "1")]).values()
    return str(described.result(PATIENCE_S)[DELAY].value)


@pytest.mark.highwater(settings={"broker.session.timeout.ms": HOUR_MS})
def test_a_timeout_that_is_shorter_than_the_session_fails(cluster: Cluster, clients: Clients) -> None:
    cluster.kill_broker(cluster.move_leader("t", 0))
    assert try_send(clients.producer(message_timeout_ms=3000), "lost") == KafkaError._MSG_TIMED_OUT
    cluster.reset()
    cluster.wait_for_failover()


def test_a_patient_producer_outlasts_the_failover(cluster: Cluster, clients: Clients) -> None:
    cluster.kill_broker(cluster.move_leader("t", 0))
    send(clients.producer(), "late")


def test_calls_that_need_a_leader_wait_for_the_failover(cluster: Cluster) -> None:
    cluster.produce("t", "before")
    leader = cluster.move_leader("t", 0)
    cluster.kill_broker(leader)
    assert [record.value for record in cluster.records("t")] == [b"before"]
    cluster.start_broker(leader)
    assert len(cluster.state().partition("t", 0).isr) == 3


def test_the_variable_applies_to_every_cluster_and_settings_win(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HIGHWATER_KAFKA_TIMING", "true")
    with Cluster() as plain, Cluster(settings={DELAY: 7}) as with_setting:
        assert (delay_of(plain), delay_of(with_setting)) == ("3000", "7")
    monkeypatch.setenv("HIGHWATER_KAFKA_TIMING", "ture")
    with pytest.raises(StartError, match="HIGHWATER_KAFKA_TIMING"):
        Cluster()
