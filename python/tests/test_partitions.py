"""Moves of leaders and coordinators, and followers that are held back."""

import pytest
from confluent_kafka import KafkaError

from clients import PATIENCE_S, commit, committed, send, try_send

pytestmark = pytest.mark.highwater(brokers=3, topics=["t:1:3:min.insync.replicas=2"])


def last_broker_asked(cluster, api):
    return [request.broker for request in cluster.requests() if request.api == api and request.error is None][-1]


def test_a_producer_follows_the_leader(cluster, clients):
    producer = clients.producer()
    send(producer, "first")
    old = cluster.state().partition("t", 0)

    new = cluster.move_leader("t", 0)
    assert new != old.leader
    assert clients.leader_and_isr()[0] == new
    assert cluster.state().partition("t", 0).leader_epoch > old.leader_epoch
    send(producer, "second")
    assert last_broker_asked(cluster, "Produce") == new

    assert cluster.move_leader("t", 0, broker=old.leader) == old.leader
    assert clients.leader_and_isr()[0] == old.leader
    send(producer, "third")
    assert clients.read() == ["first", "second", "third"]


@pytest.mark.highwater(topics=["t:1:1"])
def test_a_leader_moves_with_its_records_to_a_broker_without_a_replica(cluster, clients):
    send(clients.producer(), "moves")
    other = cluster.state().partition("t", 0).leader % 3 + 1
    cluster.move_leader("t", 0, broker=other)
    assert clients.leader_and_isr() == (other, [other])
    send(clients.producer(), "after")
    assert clients.read() == ["moves", "after"]


def test_a_group_keeps_its_offsets_at_another_coordinator(cluster, clients):
    consumer = clients.consumer()
    commit(consumer, 7)
    old = cluster.find_coordinator(group="g")
    assert last_broker_asked(cluster, "OffsetCommit") == old

    new = cluster.move_coordinator(group="g")
    assert new != old
    assert cluster.find_coordinator(group="g") == new
    assert committed(clients.consumer()) == 7
    assert last_broker_asked(cluster, "OffsetFetch") == new


def test_a_transaction_ends_at_another_coordinator(cluster, clients):
    producer = clients.producer(transactional_id="x")
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    send(producer, "committed")
    old = cluster.find_coordinator(transactional_id="x")
    assert last_broker_asked(cluster, "InitProducerId") == old

    new = old % 3 + 1
    assert cluster.move_coordinator(transactional_id="x", broker=new) == new
    producer.commit_transaction(PATIENCE_S)
    assert last_broker_asked(cluster, "EndTxn") == new
    assert clients.read(isolation_level="read_uncommitted") == ["committed"]


def test_held_followers_leave_the_isr_until_they_are_released(cluster, clients):
    producer = clients.producer(retries=0)
    leader, _ = clients.leader_and_isr()
    first, second = sorted({1, 2, 3} - {leader})

    cluster.hold_follower("t", 0, first)
    assert clients.leader_and_isr() == (leader, sorted([leader, second]))
    send(producer, "two replicas")
    cluster.hold_follower("t", 0, second)
    assert sorted(cluster.state().partition("t", 0).held) == [first, second]
    assert try_send(producer, "one replica") == KafkaError.NOT_ENOUGH_REPLICAS

    cluster.release_follower("t", 0, first)
    assert clients.leader_and_isr() == (leader, sorted([leader, first]))
    cluster.move_leader("t", 0, broker=first)
    assert clients.leader_and_isr() == (first, sorted([leader, first]))
    send(clients.producer(retries=0), "two again")
    assert clients.read() == ["two replicas", "two again"]
