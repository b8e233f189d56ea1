"""Faults of brokers and of their links."""

import pytest
from confluent_kafka import KafkaError

from clients import GLANCE_S, HOUR_MS, begin_send, send, until

pytestmark = pytest.mark.highwater(brokers=3, topics=["t:1:3"])


@pytest.fixture(autouse=True)
def broker_1_leads(cluster):
    if cluster.state().partition("t", 0).leader != 1:
        cluster.move_leader("t", 0, broker=1)


def states(cluster):
    return [broker.state for broker in cluster.state().brokers]


@pytest.mark.parametrize("call", ["stop_broker", "kill_broker"])
def test_a_follower_takes_over_and_the_leader_comes_back_with_all_records(cluster, clients, call):
    producer = clients.producer(enable_idempotence=True)
    send(producer, "before")
    addresses = [broker.address for broker in cluster.state().brokers]

    getattr(cluster, call)(1)
    leader, isr = clients.leader_and_isr(asking=2)
    assert leader in (2, 3)
    assert isr == [2, 3]
    assert states(cluster) == ["stopped", "running", "running"]
    assert not clients.answers(1, GLANCE_S)
    send(producer, "meanwhile")

    cluster.start_broker(1)
    assert clients.leader_and_isr(asking=1) == (leader, [1, 2, 3])
    assert [broker.address for broker in cluster.state().brokers] == addresses
    cluster.move_leader("t", 0, broker=1)
    send(producer, "after")
    assert clients.read() == ["before", "meanwhile", "after"]


def test_every_broker_may_be_killed(cluster, clients):
    send(clients.producer(), "kept")
    for broker in (1, 2, 3):
        cluster.kill_broker(broker)
    assert cluster.state().partition("t", 0).leader is None
    for broker in (3, 2, 1):
        cluster.start_broker(broker)
    send(clients.producer(), "after")
    assert clients.read() == ["kept", "after"]


def test_a_killed_leader_loses_what_it_had_not_replicated(cluster, clients):
    send(clients.producer(), "replicated")
    cluster.cut_link(1, "brokers")
    send(clients.producer(acks=1), "lost")
    cluster.kill_broker(1)
    cluster.heal_links()
    send(clients.producer(), "after")
    assert clients.read() == ["replicated", "after"]


def test_a_paused_broker_answers_when_it_is_resumed(cluster, clients):
    producer = clients.producer(retries=0)
    send(producer, "before")
    cluster.pause_broker(1)
    assert states(cluster) == ["paused", "running", "running"]
    delivery = begin_send(producer, "waits")
    assert producer.flush(GLANCE_S) == 1

    cluster.resume_broker(1)
    assert until(lambda: delivery, producer) == [KafkaError.NO_ERROR]
    assert clients.read() == ["before", "waits"]


@pytest.mark.highwater(settings={"broker.session.timeout.ms": 1500, "broker.heartbeat.interval.ms": 100})
@pytest.mark.parametrize("fault", ["pause", "cut"])
def test_a_leader_that_the_controller_does_not_hear_is_replaced(cluster, clients, fault):
    if fault == "pause":
        cluster.pause_broker(1)
    else:
        cluster.cut_link(1, "controller")
    # A new client each time, because one that knows all brokers might keep asking broker 1, whose metadata is stale.
    until(lambda: clients.leader_and_isr(asking=2)[0] in (2, 3))
    assert 1 not in cluster.state().partition("t", 0).isr

    if fault == "pause":
        cluster.resume_broker(1)
    else:
        cluster.heal_links()
    assert 1 in clients.leader_and_isr(asking=1)[1]


def test_a_cut_from_clients_holds_their_requests_until_it_is_healed(cluster, clients):
    producer = clients.producer(retries=0)
    send(producer, "before")
    cluster.cut_link(1, "clients")
    delivery = begin_send(producer, "waits")
    assert producer.flush(GLANCE_S) == 1
    assert clients.answers(2)

    cluster.heal_links()
    assert until(lambda: delivery, producer) == [KafkaError.NO_ERROR]
    assert clients.read() == ["before", "waits"]


@pytest.mark.parametrize("peer", ["brokers", 2])
def test_a_cut_from_a_follower_holds_acks_all_but_not_acks_1(cluster, clients, peer):
    cluster.cut_link(1, peer)
    send(clients.producer(acks=1), "one")
    producer = clients.producer(acks="all")
    delivery = begin_send(producer, "all")
    until(lambda: sum(request.api == "Produce" for request in cluster.requests()) == 2, producer)
    assert producer.flush(GLANCE_S) == 1

    cluster.heal_links()
    assert until(lambda: delivery, producer) == [KafkaError.NO_ERROR]
    assert clients.read() == ["one", "all"]


def test_a_delayed_link_is_slow_until_the_delay_ends(cluster, clients):
    cluster.delay_link(1, "clients", HOUR_MS)
    assert not clients.answers(1, GLANCE_S)
    assert clients.answers(2)
    cluster.delay_link(1, "clients", 0)
    assert clients.answers(1)


def test_records_cross_delayed_links(cluster, clients):
    cluster.delay_link(1, "clients", 10)
    cluster.delay_link(1, "brokers", 10)
    send(clients.producer(), "slow")
    assert clients.read() == ["slow"]
