"""Brokers in racks, and consumers that read from followers."""

import pytest
from confluent_kafka import TopicPartition

from clients import Clients, receive, send
from highwater import Cluster, StartError


@pytest.mark.highwater(brokers=3, topics=["t:1:3"], racks=["a", "b"], strict=True)
def test_a_consumer_reads_from_the_follower_in_its_rack_while_that_is_in_sync(
    cluster: Cluster, clients: Clients
) -> None:
    if cluster.state().partition("t", 0).leader != 1:
        cluster.move_leader("t", 0, broker=1)
    producer, consumer = clients.producer(), clients.consumer(client_rack="b")
    send(producer, "near")
    consumer.assign([TopicPartition("t", 0, 0)])
    assert receive(consumer) == "near"
    assert [request.broker for request in cluster.requests() if request.api == "Fetch"][-1] == 2

    cluster.hold_follower("t", 0, 2)
    send(producer, "far")
    assert receive(consumer) == "far"


@pytest.mark.highwater(brokers=3, racks=["a", "b"])
def test_the_brokers_get_the_racks_in_turn_also_after_a_reset(cluster: Cluster, clients: Clients) -> None:
    cluster.reset()
    admin = clients.admin()
    assert {node.id: node.rack for node in admin.describe_cluster().result().nodes} == {1: "a", 2: "b", 3: "a"}


def test_racks_that_cannot_take_effect_are_refused() -> None:
    with pytest.raises(StartError, match="2 racks need at least 2 brokers"):
        Cluster(racks=["a", "b"])
    with pytest.raises(StartError, match="name of a rack is empty"):
        Cluster(2, racks=["a", ""])
    with pytest.raises(StartError, match="cannot be set together with racks"):
        Cluster(racks=["a"], settings={"broker.rack": "b"})
    with pytest.raises(TypeError, match="list of names"):
        Cluster(racks="a")
