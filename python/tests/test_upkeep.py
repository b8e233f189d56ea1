"""Topics, the upkeep of logs, groups and transactions, and the reset."""

import pytest
from confluent_kafka import OFFSET_INVALID, KafkaException, TopicPartition
from confluent_kafka.admin import ConfigResource

from clients import PATIENCE_S, commit, committed, send, until

pytestmark = pytest.mark.highwater(topics=["t:2"])


def describe(admin, topic):
    """The number of replicas of each partition, and the settings that the topic has of its own."""
    partitions = admin.list_topics(topic, PATIENCE_S).topics[topic].partitions.values()
    [future] = admin.describe_configs([ConfigResource("topic", topic)]).values()
    settings = {name: entry.value for name, entry in future.result(PATIENCE_S).items() if entry.source == 1}
    return [len(partition.replicas) for partition in partitions], settings


@pytest.mark.highwater(
    brokers=3,
    topics=["plain", "full:2:2:compact:min.insync.replicas=2", "both:1:1:cleanup.policy=[compact,delete]"],
    settings={"num.partitions": 4, "auto.create.topics.enable": False},
)
def test_topics_exist_at_the_start_and_after_create_topic(cluster, clients):
    admin = clients.admin()
    assert describe(admin, "plain") == ([3] * 4, {})
    assert describe(admin, "full") == ([2, 2], {"cleanup.policy": "compact", "min.insync.replicas": "2"})
    assert describe(admin, "both") == ([1], {"cleanup.policy": "compact,delete"})

    cluster.create_topic("later")
    assert describe(admin, "later") == ([3] * 4, {})
    cluster.create_topic("chosen", partitions=1, replicas=2, settings={"retention.ms": 5, "preallocate": False})
    assert describe(admin, "chosen") == ([2], {"retention.ms": "5", "preallocate": "false"})


@pytest.mark.highwater(brokers=2, topics=["t:2:2"])
def test_roll_begins_a_segment_in_every_replica(cluster, clients):
    def base_offsets(partition):
        return sorted(int(segment.stem) for segment in cluster.data_dir.glob(f"**/t-{partition}/*.log"))

    producer = clients.producer()
    send(producer, "old", partition=0)
    send(producer, "old", partition=1)
    cluster.roll("t", partition=0)
    assert (base_offsets(0), base_offsets(1)) == ([0, 0, 1, 1], [0, 0])
    cluster.roll("t")
    assert (base_offsets(0), base_offsets(1)) == ([0, 0, 1, 1], [0, 0, 1, 1])
    send(producer, "new")
    assert clients.read() == ["old", "new"]


@pytest.mark.highwater(topics=["t:2:1:compact"])
def test_compact_keeps_the_last_value_of_each_key(cluster, clients):
    producer = clients.producer()
    for partition in (0, 1):
        for value in ("a1", "b1", "a2"):
            send(producer, value, partition=partition, key=value[0])
    cluster.compact("t", partition=0)
    assert clients.read(partition=0) == ["b1", "a2"]
    assert clients.read(partition=1) == ["a1", "b1", "a2"]
    cluster.compact("t")
    assert clients.read(partition=1) == ["b1", "a2"]


@pytest.mark.highwater(settings={"log.retention.hours": 24})
def test_apply_retention_deletes_only_expired_records(cluster, clients):
    producer = clients.producer()
    send(producer, "from 1970", timestamp=1)
    cluster.roll("t")
    send(producer, "from today")
    assert clients.read() == ["from 1970", "from today"]
    cluster.apply_retention("t")
    assert clients.read() == ["from today"]
    assert clients.consumer().get_watermark_offsets(TopicPartition("t", 0), PATIENCE_S) == (1, 2)


@pytest.mark.highwater(
    settings={"group.consumer.heartbeat.interval.ms": 500, "group.consumer.min.heartbeat.interval.ms": 500}
)
@pytest.mark.parametrize(
    "settings",
    [{"group_protocol": "classic", "heartbeat_interval_ms": 50}, {"group_protocol": "consumer"}],
    ids=["classic", "consumer"],
)
def test_a_member_whose_session_expires_loses_its_partitions_and_joins_again(cluster, clients, settings):
    events = []

    def note(event):
        return lambda _, partitions: events.append((event, len(partitions)))

    consumer = clients.consumer(**settings)
    consumer.subscribe(["t"], on_assign=note("assigned"), on_revoke=note("revoked"), on_lost=note("lost"))
    until(lambda: ("assigned", 2) in events, consumer)
    events.clear()

    assert cluster.expire_sessions("g") == 1
    until(lambda: ("assigned", 2) in events, consumer)
    assert events[0] == ("lost", 2)


def test_an_expired_transaction_is_aborted(cluster, clients):
    producer = clients.producer(transactional_id="x")
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    send(producer, "aborted")
    send(clients.producer(), "behind it")
    assert clients.read(isolation_level="read_committed") == []

    cluster.expire_transaction("x")
    assert clients.read(isolation_level="read_committed") == ["behind it"]
    with pytest.raises(KafkaException, match="FENCED"):
        producer.commit_transaction(PATIENCE_S)


@pytest.mark.highwater(brokers=3, topics=["t:1:3"])
def test_reset_leaves_no_records_groups_faults_or_later_topics(cluster, clients):
    brokers = cluster.state().brokers
    send(clients.producer(client_id="early"), "old")
    consumer = clients.consumer()
    commit(consumer, 1)
    cluster.create_topic("later")
    cluster.fail_requests("Produce", "INVALID_RECORD")
    cluster.kill_broker(3)
    cluster.cut_link(1, "clients")
    cluster.pause_broker(2)

    cluster.reset()
    assert cluster.state().brokers == brokers
    assert "early" not in [request.client_id for request in cluster.requests()]
    assert [name for name in clients.admin(1).list_topics(timeout=PATIENCE_S).topics if name[0] != "_"] == ["t"]
    assert clients.leader_and_isr()[1] == [1, 2, 3]
    assert committed(clients.consumer()) == OFFSET_INVALID
    send(clients.producer(), "new")
    assert clients.read() == ["new"]
