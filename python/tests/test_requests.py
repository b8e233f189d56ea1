"""Faults of requests, and the list of the last requests."""

import time

import pytest
from confluent_kafka import OFFSET_BEGINNING, OFFSET_INVALID, KafkaError, KafkaException, TopicPartition

from clients import GLANCE_S, HOUR_MS, PATIENCE_S, begin_send, commit, committed, receive, send, try_send, until
from highwater import CallError, Request, RequestFault, RequestPartition
from wire import produce_to_partitions

pytestmark = pytest.mark.highwater(topics=["t:2", "other"])

DENIED = KafkaError.TOPIC_AUTHORIZATION_FAILED


def outcomes(cluster, api):
    return [(request.fault, request.error) for request in cluster.requests() if request.api == api]


@pytest.mark.parametrize("error", ["INVALID_RECORD", KafkaError.INVALID_RECORD])
def test_a_failed_produce_writes_nothing(cluster, clients, error):
    producer = clients.producer()
    cluster.fail_requests("Produce", error)
    assert try_send(producer, "refused") == KafkaError.INVALID_RECORD
    send(producer, "taken")
    assert clients.read() == ["taken"]


def test_requests_are_equal_whenever_they_were_sent(cluster, clients):
    cluster.fail_requests("Produce", "NOT_ENOUGH_REPLICAS", count=2)
    send(clients.producer(), "taken")
    first, second, last = [request for request in cluster.requests() if request.api == "Produce"]
    assert first == second != last
    assert first.id < second.id
    assert last == Request(last.broker, "Produce", last.version, last.client_id, ["t"], None, None)


def test_a_producer_retries_as_often_as_it_is_refused(cluster, clients):
    cluster.fail_requests("Produce", "NOT_ENOUGH_REPLICAS", count=3)
    assert cluster.state().request_faults == [RequestFault(api="Produce", kind="fail", remaining=3)]
    send(clients.producer(), "once")
    assert outcomes(cluster, "Produce") == [("fail", "NOT_ENOUGH_REPLICAS")] * 3 + [(None, None)]
    assert cluster.state().request_faults == []
    assert clients.read() == ["once"]


def test_only_the_topic_partition_and_client_that_match_fail(cluster, clients):
    victim = clients.producer(client_id="victim")
    cluster.fail_requests("Produce", "INVALID_RECORD", topic="t", partition=0, client_id="victim")
    send(clients.producer(client_id="bystander"), "other client")
    send(victim, "other topic", topic="other")
    send(victim, "other partition", partition=1)
    assert try_send(victim, "matches") == KafkaError.INVALID_RECORD


@pytest.mark.highwater(brokers=2, topics=["t:2:1"])
def test_only_the_broker_that_matches_fails(cluster, clients):
    state = cluster.state()
    assert state.partition("t", 0).leader != state.partition("t", 1).leader
    producer = clients.producer()
    cluster.fail_requests("Produce", "INVALID_RECORD", broker=state.partition("t", 1).leader)
    send(producer, "other broker", partition=0)
    assert try_send(producer, "matches", partition=1) == KafkaError.INVALID_RECORD


def test_the_other_partition_of_a_failed_produce_is_written(cluster, clients):
    cluster.fail_requests("Produce", "INVALID_RECORD", topic="t", partition=1)
    codes = produce_to_partitions(cluster.bootstrap_servers, "t", {0: b"written", 1: b"refused"})
    assert codes == {0: KafkaError.NO_ERROR, 1: KafkaError.INVALID_RECORD}
    assert clients.read(partition=0) == ["written"]
    assert clients.read(partition=1) == []


def test_a_fetch_fails_for_one_partition_and_serves_the_other(cluster, clients):
    producer = clients.producer()
    send(producer, "zero", partition=0)
    send(producer, "one", partition=1)
    cluster.fail_requests("Fetch", "TOPIC_AUTHORIZATION_FAILED", topic="t", partition=1, count=1_000_000)
    consumer = clients.consumer()
    consumer.assign([TopicPartition("t", partition, 0) for partition in (0, 1)])
    seen = set()
    while len(seen) < 2:
        message = consumer.poll(PATIENCE_S)
        seen.add((message.partition(), message.error().code() if message.error() else message.value()))
    assert seen == {(0, b"zero"), (1, DENIED)}

    cluster.clear_request_faults()
    assert cluster.state().request_faults == []
    message = until(lambda: next((found for found in consumer.consume(1, 0.1) if not found.error()), None))
    assert message.value() == b"one"


def test_a_failed_offset_commit_stores_nothing(cluster, clients):
    consumer = clients.consumer()
    cluster.fail_requests("OffsetCommit", "OFFSET_METADATA_TOO_LARGE")
    with pytest.raises(KafkaException) as raised:
        commit(consumer, 5)
    assert raised.value.args[0].code() == KafkaError.OFFSET_METADATA_TOO_LARGE
    assert committed(consumer) == OFFSET_INVALID
    commit(consumer, 6)
    assert committed(consumer) == 6


def test_metadata_fails_for_one_topic(cluster, clients):
    admin = clients.admin()
    cluster.fail_requests("Metadata", "TOPIC_AUTHORIZATION_FAILED", topic="t", count=1_000_000)
    assert admin.list_topics("t", PATIENCE_S).topics["t"].error.code() == DENIED
    assert admin.list_topics("other", PATIENCE_S).topics["other"].error is None
    cluster.clear_request_faults()
    assert sorted(admin.list_topics("t", PATIENCE_S).topics["t"].partitions) == [0, 1]


def test_a_failed_end_of_a_transaction_commits_nothing(cluster, clients):
    producer = clients.producer(transactional_id="x")
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    send(producer, "open")
    cluster.fail_requests("EndTxn", "PRODUCER_FENCED")
    with pytest.raises(KafkaException) as raised:
        producer.commit_transaction(PATIENCE_S)
    assert raised.value.args[0].code() == KafkaError._FENCED
    assert clients.read(isolation_level="read_committed") == []
    assert clients.read(isolation_level="read_uncommitted") == ["open"]


@pytest.mark.parametrize(("when", "values"), [("before", []), ("after", ["delayed"])])
def test_a_delayed_request_has_its_effect_only_if_the_delay_is_after(cluster, clients, when, values):
    producer = clients.producer()
    cluster.delay_requests("Produce", HOUR_MS, when=when)
    delivery = begin_send(producer, "delayed")
    until(lambda: not cluster.state().request_faults, producer)
    assert producer.flush(GLANCE_S) == 1
    until(lambda: clients.read() == values)

    cluster.clear_request_faults()
    assert until(lambda: delivery, producer) == [KafkaError.NO_ERROR]
    assert clients.read() == ["delayed"]


@pytest.mark.parametrize("when", ["before", "after"])
def test_a_delay_ends_and_keeps_the_order_of_its_connection(cluster, clients, when):
    producer = clients.producer(batch_num_messages=1)
    cluster.delay_requests("Produce", 100, when=when)
    begin_send(producer, "first")
    send(producer, "second")
    assert outcomes(cluster, "Produce") == [("delay", None), (None, None)]
    assert clients.read() == ["first", "second"]


@pytest.mark.parametrize(("when", "values"), [("before", ["sent"]), ("after", ["sent", "sent"])])
def test_a_retry_after_a_disconnect_is_a_duplicate_only_if_that_was_after(cluster, clients, when, values):
    cluster.disconnect_requests("Produce", when=when)
    send(clients.producer(enable_idempotence=False), "sent")
    assert outcomes(cluster, "Produce") == [("disconnect", None), (None, None)]
    assert clients.read() == values


def test_a_consumer_goes_on_after_disconnects(cluster, clients):
    send(clients.producer(), "record")
    cluster.disconnect_requests("Fetch", topic="t", count=2)
    consumer = clients.consumer()
    consumer.assign([TopicPartition("t", 0, OFFSET_BEGINNING)])
    assert receive(consumer) == "record"
    assert [fault for fault, _ in outcomes(cluster, "Fetch")][:3] == ["disconnect", "disconnect", None]


def test_requests_are_listed_until_they_are_cleared(cluster, clients):
    producer = clients.producer(client_id="shop")
    send(producer, "record")
    requests = cluster.requests()
    assert requests[0].api == "ApiVersions"
    [produce] = [request for request in requests if request.api == "Produce"]
    assert (produce.broker, produce.client_id, produce.topics, produce.error) == (1, "shop", ["t"], None)
    assert produce.version >= 3

    cluster.clear_requests()
    assert outcomes(cluster, "Produce") == []


@pytest.mark.highwater(topics=["t:1:1:max.message.bytes=100"])
def test_the_brokers_own_errors_are_listed(cluster, clients):
    assert try_send(clients.producer(), "x" * 200) == KafkaError.MSG_SIZE_TOO_LARGE
    assert outcomes(cluster, "Produce") == [(None, "MESSAGE_TOO_LARGE")]


@pytest.mark.parametrize(("idempotence", "copies"), [(False, 2), (True, 1)])
def test_a_produce_that_fails_after_its_effect_is_stored(cluster, clients, idempotence, copies):
    cluster.fail_requests("Produce", "NOT_ENOUGH_REPLICAS_AFTER_APPEND", when="after")
    send(clients.producer(enable_idempotence=idempotence), "retried")
    assert outcomes(cluster, "Produce") == [("fail", "NOT_ENOUGH_REPLICAS_AFTER_APPEND"), (None, None)]
    assert clients.read() == ["retried"] * copies


def test_each_partition_of_a_produce_that_partly_fails_afterwards_is_written_once(cluster, clients):
    cluster.fail_requests("Produce", "REQUEST_TIMED_OUT", when="after", topic="t", partition=1)
    codes = produce_to_partitions(cluster.bootstrap_servers, "t", {0: b"zero", 1: b"one"})
    assert codes == {0: KafkaError.NO_ERROR, 1: KafkaError.REQUEST_TIMED_OUT}
    assert [clients.read(partition=partition) for partition in (0, 1)] == [["zero"], ["one"]]


def test_only_the_group_and_the_transactional_id_that_match_fail(cluster, clients):
    cluster.fail_requests("OffsetCommit", "GROUP_AUTHORIZATION_FAILED", group="victim")
    commit(clients.consumer(group_id="bystander"), 1)
    with pytest.raises(KafkaException, match="GROUP_AUTHORIZATION_FAILED"):
        commit(clients.consumer(group_id="victim"), 1)

    cluster.fail_requests("InitProducerId", "TRANSACTIONAL_ID_AUTHORIZATION_FAILED", transactional_id="victim")
    clients.producer(transactional_id="bystander").init_transactions(PATIENCE_S)
    with pytest.raises(KafkaException, match="TRANSACTIONAL_ID_AUTHORIZATION_FAILED"):
        clients.producer(transactional_id="victim").init_transactions(PATIENCE_S)


def test_a_test_can_wait_until_its_fault_has_met_a_request(cluster, clients):
    cluster.delay_requests("Produce", HOUR_MS)
    producer = clients.producer(linger_ms=200)
    codes = begin_send(producer, "held")
    cluster.wait_for_request_faults()
    assert outcomes(cluster, "Produce") == [("delay", None)]
    cluster.clear_request_faults()
    assert until(lambda: codes, producer) == [KafkaError.NO_ERROR]


@pytest.mark.highwater(brokers=3, topics=["t:1:3"], strict=True)
@pytest.mark.parametrize(
    ("call", "arguments"), [("disconnect_requests", ()), ("fail_requests", ("NOT_ENOUGH_REPLICAS_AFTER_APPEND",))]
)
def test_a_request_that_the_old_leader_refuses_does_not_use_up_a_fault_after_it(cluster, clients, call, arguments):
    producer = clients.producer(enable_idempotence=False)
    send(producer, "first")
    cluster.move_leader("t", 0)
    getattr(cluster, call)("Produce", *arguments, when="after")
    send(producer, "pay")
    assert [record.value for record in cluster.records("t")] == [b"first", b"pay", b"pay"]


@pytest.mark.highwater(topics=["t:1:1:max.message.bytes=100"], strict=True)
def test_a_fault_after_requests_that_were_all_refused_is_reported(cluster, clients):
    cluster.delay_requests("Produce", 1, when="after")
    assert try_send(clients.producer(), "x" * 200) == KafkaError.MSG_SIZE_TOO_LARGE
    assert outcomes(cluster, "Produce") == [(None, "MESSAGE_TOO_LARGE")]
    with pytest.raises(CallError, match="the broker refused 1 of the matching requests"):
        cluster.check_request_faults()


def test_a_fault_after_a_request_goes_by_the_partitions_that_it_is_about(cluster):
    cluster.fail_requests("Produce", "REQUEST_TIMED_OUT", when="after", topic="t", partition=7, optional=True)
    values = {0: b"written", 7: b"refused"}
    assert produce_to_partitions(cluster.bootstrap_servers, "t", values) == {0: 0, 7: KafkaError.UNKNOWN_TOPIC_OR_PART}
    cluster.fail_requests("Produce", "REQUEST_TIMED_OUT", when="after")
    assert produce_to_partitions(cluster.bootstrap_servers, "t", values)[0] == KafkaError.REQUEST_TIMED_OUT


def test_metadata_that_fails_afterwards_keeps_its_brokers(cluster, clients):
    cluster.fail_requests("Metadata", "TOPIC_AUTHORIZATION_FAILED", when="after", topic="t", count=1_000_000)
    metadata = clients.admin().list_topics("t", PATIENCE_S)
    assert (list(metadata.brokers), metadata.topics["t"].error.code()) == ([1], DENIED)


def test_a_fault_after_a_produce_without_a_response_closes_the_connection(cluster, clients):
    cluster.disconnect_requests("Produce", when="after")
    send(clients.producer(acks=0), "unacknowledged")
    cluster.wait_for_request_faults()
    assert outcomes(cluster, "Produce") == [("disconnect", None)]
    assert clients.read() == ["unacknowledged"]


@pytest.mark.parametrize("when", ["before", "after"])
def test_skip_selects_the_third_request(cluster, clients, when):
    cluster.fail_requests("Produce", "INVALID_RECORD", skip=2, when=when)
    producer = clients.producer()
    assert [try_send(producer, "record") for _ in range(4)] == [0, 0, KafkaError.INVALID_RECORD, 0]


@pytest.mark.parametrize(
    ("when", "end", "arguments", "code", "values"),
    [
        ("before", "release_requests", {}, 0, ["held"]),
        ("after", "release_requests", {}, 0, ["held"]),
        ("before", "release_requests", {"error": "INVALID_RECORD"}, KafkaError.INVALID_RECORD, []),
        ("after", "release_requests", {"error": "INVALID_RECORD"}, KafkaError.INVALID_RECORD, ["held"]),
        ("before", "drop_requests", {}, 0, ["held"]),
        ("after", "drop_requests", {}, 0, ["held", "held"]),
    ],
)
def test_a_held_request_waits_until_it_is_released_or_dropped(cluster, clients, when, end, arguments, code, values):
    producer = clients.producer(enable_idempotence=False)
    cluster.hold_requests("Produce", when=when)
    delivery = begin_send(producer, "held")
    cluster.wait_for_request_faults()
    assert producer.flush(GLANCE_S) == 1
    assert clients.read() == ["held"] * (when == "after")
    assert [(it.fault, it.answered) for it in cluster.requests() if it.api == "Produce"] == [("hold", False)]

    assert getattr(cluster, end)(**arguments) == 1
    assert until(lambda: delivery, producer) == [code]
    assert clients.read() == values


def test_dropping_discards_the_requests_behind_the_held_one_and_ends_only_the_holds_that_have_begun(cluster, clients):
    producer = clients.producer(batch_num_messages=1, retries=0)
    send(producer, "first")
    cluster.hold_requests("Produce", count=1_000_000)
    cluster.hold_requests("OffsetCommit", optional=True)
    for value in ("held", "behind it"):
        begin_send(producer, value)
    cluster.wait_for_held_requests()
    assert cluster.state().held_requests == 1
    assert producer.flush(GLANCE_S) == 2
    producer.purge()

    assert cluster.drop_requests() == 1
    assert cluster.state().request_faults == [RequestFault(api="OffsetCommit", kind="hold", remaining=1)]
    assert cluster.state().held_requests == 0
    send(clients.producer(), "last")
    assert clients.read() == ["first", "last"]


@pytest.mark.parametrize("end", ["stop_broker", "kill_broker"])
def test_a_broker_that_goes_ends_the_holds_of_its_requests(cluster, clients, end):
    cluster.hold_requests("Produce", count=2)
    producers = [clients.producer(), clients.producer()]
    for producer in producers:
        begin_send(producer, "held")
    cluster.wait_for_held_requests(count=2)
    getattr(cluster, end)(1)
    until(lambda: cluster.state().held_requests == 0)


def test_clearing_the_faults_releases_a_held_request(cluster, clients):
    cluster.hold_requests("Produce")
    with pytest.raises(CallError, match="no request is being held"):
        cluster.drop_requests()
    producer = clients.producer()
    delivery = begin_send(producer, "held")
    cluster.wait_for_request_faults()
    cluster.clear_request_faults()
    assert until(lambda: delivery, producer) == [KafkaError.NO_ERROR]


def test_requests_have_their_time_group_partitions_and_offsets(cluster, clients):
    began = int(time.time() * 1000)
    cluster.produce("t", "zero")
    cluster.fail_requests("Produce", "NOT_ENOUGH_REPLICAS")
    cluster.disconnect_requests("Produce", when="after")
    send(clients.producer(enable_idempotence=False), "doubled")
    consumer = clients.consumer()
    consumer.assign([TopicPartition("t", 0, 1)])
    receive(consumer)
    commit(consumer, 2)
    committed(consumer)
    requests = cluster.requests()

    def of(api):
        return [(it.group, it.answered, it.partitions) for it in requests if it.api == api]

    assert of("Produce") == [
        (None, True, [RequestPartition("t", 0, None, 1, "NOT_ENOUGH_REPLICAS")]),
        (None, False, [RequestPartition("t", 0, 1, 1, None)]),
        (None, True, [RequestPartition("t", 0, 2, 1, None)]),
    ]
    assert of("Fetch")[0] == (None, True, [RequestPartition("t", 0, 1, 2, None)])
    assert of("OffsetCommit") == of("OffsetFetch") == [("g", True, [RequestPartition("t", 0, 2, None, None)])]
    assert of("FindCoordinator")[0] == ("g", True, [])
    assert all(began <= it.time <= time.time() * 1000 for it in requests)


def test_requests_tell_a_commit_from_an_abort(cluster, clients):
    producer = clients.producer(transactional_id="x")
    producer.init_transactions(PATIENCE_S)
    for end in (producer.commit_transaction, producer.abort_transaction):
        producer.begin_transaction()
        send(producer, "record")
        end(PATIENCE_S)
    requests = [it for it in cluster.requests() if it.error is None]
    assert [it.commit for it in requests if it.api == "EndTxn"] == [True, False]
    of_producer = [it for it in requests if it.api in ("FindCoordinator", "Produce", "EndTxn")]
    assert {(it.group, it.transactional_id) for it in of_producer} == {(None, "x")}


def test_a_record_is_not_taken_for_the_retry_of_an_aborted_one(cluster, clients):
    """librdkafka reuses the sequence numbers of a batch that was waiting for its retry when the transaction aborted."""
    producer = clients.producer(transactional_id="x", retry_backoff_ms=300_000, retry_backoff_max_ms=300_000)
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    cluster.fail_requests("Produce", "REQUEST_TIMED_OUT", when="after")
    begin_send(producer, "aborted")
    cluster.wait_for_request_faults()
    # Responses come in order, so the producer has handled the error when this one is delivered.
    delivery = begin_send(producer, "aborted", topic="other")
    until(lambda: delivery, producer)
    producer.abort_transaction(PATIENCE_S)

    producer.begin_transaction()
    producer.produce("t", "paid", partition=0)
    with pytest.raises(KafkaException, match=r"(?i)out.of.order"):
        producer.commit_transaction(PATIENCE_S)
