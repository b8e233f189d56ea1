"""Writing and reading records, and waiting for a group."""

import contextlib
from concurrent.futures import ThreadPoolExecutor
from concurrent.futures import TimeoutError as FutureTimeout

import pytest
from confluent_kafka import TopicPartition

from clients import GLANCE_S, PATIENCE_S, commit, receive, send
from highwater import CallError, Record

pytestmark = pytest.mark.highwater(topics=["t", "three:3", "compacted:1:1:compact"], strict=True)


def values(cluster, topic="t", **more):
    return [record.value for record in cluster.records(topic, **more)]


def test_any_bytes_go_both_ways_between_the_calls_and_a_client(cluster, clients):
    headers = [("a", b"\xff"), ("a", None), ("ü", b"")]
    assert cluster.produce("t", b"\0\xfe", key="ключ", headers=headers, timestamp=1234) == (0, 0)
    assert cluster.produce("t", key=b"", headers={"x": "y"}).offset == 1
    consumer = clients.consumer()
    consumer.assign([TopicPartition("t", 0, 0)])
    first, second = consumer.poll(PATIENCE_S), consumer.poll(PATIENCE_S)
    assert (first.key(), first.value(), first.headers()) == ("ключ".encode(), b"\0\xfe", headers)
    assert (second.key(), second.value(), second.headers()) == (b"", None, [("x", b"y")])

    send(clients.producer(compression_type="zstd"), "x" * 900_000)
    records = cluster.records("t")
    assert records[0] == Record(0, 0, 1234, "ключ".encode(), b"\0\xfe", headers)
    assert [record.value for record in records[1:]] == [None, b"x" * 900_000]


def test_a_key_goes_where_javas_producer_sends_it(cluster, clients):
    producer = clients.producer(partitioner="murmur2")
    for key in "abcdef":
        cluster.produce("three", key=key)
        send(producer, "", "three", -1, key=key)
    records = cluster.records("three")
    assert len({(record.key, record.partition) for record in records}) == len(records) / 2 == 6
    assert cluster.records("three", partition=2) == [record for record in records if record.partition == 2] != []


@pytest.mark.highwater(brokers=3, topics=["t:1:3"])
def test_the_calls_meet_no_fault_of_clients(cluster):
    for broker in (1, 2, 3):
        cluster.cut_link(broker, "clients")
    cluster.fail_requests("Produce", "INVALID_RECORD", optional=True)
    cluster.produce("t", "before")
    cluster.kill_broker(cluster.state().partition("t", 0).leader)
    cluster.produce("t", "after")
    assert values(cluster) == [b"before", b"after"]
    assert (cluster.requests(), len(cluster.state().request_faults)) == ([], 1)


@pytest.mark.highwater(topics=["t:1:1:max.message.bytes=11000000"])
def test_the_largest_record_is_taken_and_the_answer_is_bounded(cluster):
    for _ in range(6):
        cluster.produce("t", b"x" * (10 << 20))
    assert len(cluster.records("t")) == 6
    cluster.produce("t", "x" * (10 << 20))
    with pytest.raises(CallError, match="more than 64 MiB"):
        cluster.records("t")
    with pytest.raises(CallError, match="MESSAGE_TOO_LARGE"):
        cluster.produce("t", "x" * 11_000_000)


@pytest.mark.highwater(topics=["t:1:1:retention.bytes=0", "compacted:1:1:compact"])
def test_records_are_those_that_upkeep_has_left(cluster):
    for topic, upkeep in [("t", cluster.apply_retention), ("compacted", cluster.compact)]:
        cluster.produce(topic, "old", key="k")
        cluster.produce(topic, "last", key="k")
        upkeep(topic)
        cluster.produce(topic, "new", key="other")
    assert (values(cluster), values(cluster, "compacted")) == ([b"new"], [b"last", b"new"])


def test_transactions_are_read_and_waited_for_as_a_consumer_sees_them(cluster, clients):
    producer = clients.producer(transactional_id="x")
    producer.init_transactions(PATIENCE_S)
    for value, end in [("kept", producer.commit_transaction), ("aborted", producer.abort_transaction), ("open", None)]:
        producer.begin_transaction()
        send(producer, value)
        if end:
            end(PATIENCE_S)
    assert values(cluster) == [b"kept"]
    assert values(cluster, uncommitted=True) == [b"kept", b"aborted", b"open"]
    # librdkafka commits the offset after the record, which is before the markers.
    commit(clients.consumer(), 1)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(cluster.wait_for_committed, "g")
        with pytest.raises(FutureTimeout):
            waiting.result(GLANCE_S)
        producer.abort_transaction(PATIENCE_S)
        waiting.result(PATIENCE_S)


@pytest.mark.highwater(brokers=3, topics=["t:1:3"])
def test_a_committed_transaction_is_there_although_its_markers_are_on_their_way(cluster, clients):
    producer = clients.producer(transactional_id="x")
    producer.init_transactions(PATIENCE_S)
    cluster.delay_link(cluster.state().partition("t", 0).leader, "brokers", 100)
    producer.begin_transaction()
    send(producer, "kept")
    producer.commit_transaction(PATIENCE_S)
    assert values(cluster) == [b"kept"]

    producer.begin_transaction()
    send(producer, "open")
    leader = cluster.state().partition("t", 0).leader
    cluster.pause_broker(cluster.move_coordinator(transactional_id="x", broker=leader % 3 + 1))
    with pytest.raises(CallError, match="may have been committed"):
        values(cluster)
    assert values(cluster, uncommitted=True) == [b"kept", b"open"]


@pytest.mark.highwater(brokers=2, topics=["t:1:2:min.insync.replicas=2"])
def test_a_new_leader_that_cannot_tell_what_is_committed_hides_no_record(cluster):
    leader = cluster.state().partition("t", 0).leader
    cluster.produce("t", "acknowledged")
    cluster.kill_broker(leader)
    # Whether the follower has learned the high watermark before the kill is a race.
    with contextlib.suppress(CallError):
        assert values(cluster) == [b"acknowledged"]
    cluster.start_broker(leader)
    assert values(cluster) == [b"acknowledged"]


def test_the_wait_ends_only_when_the_group_has_committed_all_of_its_topics(cluster, clients):
    cluster.produce("t", "one")
    cluster.produce("three", "two", partition=2)
    consumer = clients.consumer()
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(cluster.wait_for_committed, "g")
        consumer.subscribe(["t", "three"])
        assert {receive(consumer), receive(consumer)} == {"one", "two"}
        commit(consumer, 1)
        cluster.wait_for_committed("g", topic="t")
        cluster.wait_for_committed("g", topic="three", partition=1)
        with pytest.raises(FutureTimeout):
            waiting.result(GLANCE_S)
        consumer.commit(asynchronous=False)
        waiting.result(PATIENCE_S)


def test_a_wait_that_gives_up_says_what_is_lacking(cluster, clients):
    cluster.produce("t", "one")
    cluster.produce("t", "two")
    commit(clients.consumer(), 1)
    with ThreadPoolExecutor() as pool:
        behind, misspelt = (pool.submit(cluster.wait_for_committed, group) for group in ("g", "gg"))
    assert "has not committed the record at offset 1 of t-0\n" in str(behind.exception())
    assert "0 0 2 g 1 1 no members" in " ".join(str(behind.exception()).split())
    assert "no group gg" in str(misspelt.exception())
