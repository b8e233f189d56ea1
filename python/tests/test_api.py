"""The control API's description, and what it refuses."""

import dataclasses
import http.client
import inspect
import json
import pickle
from contextlib import closing
from urllib.parse import urlsplit

import pytest
from openapi_spec_validator import validate

import highwater
from clients import PATIENCE_S, Clients
from highwater import CallError, Cluster


@pytest.fixture(scope="module")
def cluster():
    """Shared, because a refused call changes nothing."""
    with Cluster(brokers=2, topics=["t:1:2", "compacted:1:1:compact"]) as cluster:
        yield cluster


def ask(cluster, method, call, body=None, headers=()):
    """The status and the body of the answer to a request that the package would not make."""
    url = urlsplit(cluster.control_url)
    with closing(http.client.HTTPConnection(url.netloc, timeout=PATIENCE_S)) as connection:
        connection.request(method, f"{url.path}/{call}", body, {"Content-Type": "application/json", **dict(headers)})
        with connection.getresponse() as response:
            return response.status, response.read()


@pytest.fixture(scope="module")
def openapi(cluster):
    status, body = ask(cluster, "GET", "openapi.json")
    assert status == 200
    return json.loads(body)


def test_the_description_is_valid_openapi(openapi):
    validate(openapi)


def test_the_methods_are_the_operations(openapi):
    """Compares names, and for each parameter its default or that it is required."""
    required = inspect.Parameter.empty
    operations = {}
    for path, item in openapi["paths"].items():
        [operation] = item.values()
        assert path == f"/{operation['operationId']}"
        schema = operation["requestBody"]["content"]["application/json"]["schema"] if "requestBody" in operation else {}
        operations[operation["operationId"]] = {
            name: required if name in schema.get("required", []) else field.get("default")
            for name, field in schema.get("properties", {}).items()
        }
    methods = {
        name: {field.name: field.default for field in list(inspect.signature(method).parameters.values())[1:]}
        for name, method in inspect.getmembers(Cluster, inspect.isfunction)
        if not name.startswith("_") and name not in ("close", "log")
    }
    assert methods == operations


def test_each_method_sends_all_its_arguments_to_its_operation(cluster, openapi, monkeypatch):
    class SentError(Exception):
        pass

    def intercept(*request):
        raise SentError(*request)

    monkeypatch.setattr(cluster, "_request", intercept)
    for path, item in openapi["paths"].items():
        method = getattr(cluster, path[1:])
        arguments = {name: {name: name} for name in inspect.signature(method).parameters}
        with pytest.raises(SentError) as raised:
            method(**arguments)
        verb, call, body = raised.value.args
        if "headers" in arguments:
            arguments["headers"] = [["headers", "headers"]]
            arguments.update({name: {"json": json.dumps(arguments[name])} for name in ("key", "value")})
        assert ([verb.lower()], f"/{call}", body or {}) == (list(item), path, arguments)


@pytest.mark.parametrize(
    "name",
    [name for name in highwater.__all__ if dataclasses.is_dataclass(getattr(highwater, name)) and name != "State"],
)
def test_the_results_have_the_fields_of_the_schemas(openapi, name):
    fields = [field.name for field in dataclasses.fields(getattr(highwater, name))]
    assert fields == list(openapi["components"]["schemas"][name.removeprefix("Decoded")]["properties"])


def test_the_replicas_of_a_topic_have_their_roles(cluster):
    [partition] = cluster.replicas("t")
    assert partition.is_healthy
    assert sorted(replica.role for replica in partition.replicas) == ["in_sync", "leader"]


def test_a_wrong_call_gets_400_with_its_field(cluster):
    partition = {"topic": "t", "partition": 0}
    produce = {"api": "Produce", "error": "INVALID_RECORD"}
    wrong_calls = [
        ("kill_broker", {"broker": 3}, "broker"),
        ("stop_broker", {"broker": "one"}, "broker"),
        ("pause_broker", {"broker": None}, "broker"),
        ("cut_link", {"broker": 1, "peer": "everybody"}, "peer"),
        ("cut_link", {"broker": 1, "peer": 1}, "peer"),
        ("delay_link", {"broker": 1, "peer": "clients", "ms": -1}, "ms"),
        ("move_leader", {**partition, "topic": "absent"}, "topic"),
        ("move_leader", {**partition, "partition": 1}, "partition"),
        ("hold_follower", {**partition, "broker": 9}, "broker"),
        ("find_coordinator", {}, "group"),
        ("fail_requests", {**produce, "api": "Produse"}, "api"),
        ("fail_requests", {**produce, "api": "SaslHandshake"}, "api"),
        ("fail_requests", {**produce, "error": "NO_SUCH_ERROR"}, "error"),
        ("fail_requests", {**produce, "count": 0}, "count"),
        ("fail_requests", {**produce, "partition": 0}, "partition"),
        ("delay_requests", {"api": "Fetch", "ms": 3_600_001}, "ms"),
        ("disconnect_requests", {"api": "Fetch", "when": "during"}, "when"),
        ("hold_requests", {"api": "Fetch", "skip": -1}, "skip"),
        ("wait_for_held_requests", {"count": 0}, "count"),
        ("release_requests", {"error": "NO_SUCH_ERROR"}, "error"),
        ("rebalance_group", {"group": "absent"}, "group"),
        ("evict_member", {"group": "absent"}, "group"),
        ("wait_for_stable_group", {"group": ""}, "group"),
        ("wait_for_stable_group", {"group": "g", "members": -1}, "members"),
        ("produce", {"topic": "absent"}, "topic"),
        ("produce", {"topic": "t", "partition": 1}, "partition"),
        ("produce", {"topic": "t", "value": {"a": 1}}, "value"),
        ("records", {"topic": "absent"}, "topic"),
        ("replicas", {"topic": "absent"}, "topic"),
        ("wait_for_committed", {"group": "g", "topic": "absent"}, "topic"),
        ("wait_for_committed", {"group": "g", "partition": 0}, "partition"),
        ("roll", {"topic": "absent"}, "topic"),
        ("compact", {"topic": "t"}, "topic"),
        ("apply_retention", {"topic": "compacted"}, "topic"),
        ("create_topic", {"topic": "no spaces"}, "topic"),
        ("create_topic", {"topic": "new", "partitions": 0}, "partitions"),
        ("create_topic", {"topic": "new", "replicas": 3}, "replicas"),
        ("create_topic", {"topic": "new", "settings": {"no.such.key": 1}}, "settings"),
    ]
    before = cluster.state()
    answers = []
    for call, arguments, _ in wrong_calls:
        with pytest.raises(CallError) as raised:
            getattr(cluster, call)(**arguments)
        answers.append((raised.value.call, arguments, raised.value.status, raised.value.field))
    assert answers == [(call, arguments, 400, field) for call, arguments, field in wrong_calls]
    assert cluster.state() == before


@pytest.mark.parametrize(
    ("api", "error", "meant"),
    [
        ("Produce", "NOT_ENOUGH_REPLICA", "NOT_ENOUGH_REPLICAS"),
        ("Produce", "not_coordinator", "NOT_COORDINATOR"),
        ("Produce", "NOT_LEADER_FOR_PARTITION", "NOT_LEADER_OR_FOLLOWER"),
        ("Produce", "MSG_SIZE_TOO_LARGE", "MESSAGE_TOO_LARGE"),
        ("Produce", "ProducerFencedException", "PRODUCER_FENCED"),
        ("OFFSET_COMMIT", "NOT_COORDINATOR", "OffsetCommit"),
    ],
)
def test_an_unknown_name_is_answered_with_the_nearest(cluster, api, error, meant):
    with pytest.raises(CallError, match=f"did you mean {meant}\\?"):
        cluster.fail_requests(api, error)


def test_requests_can_be_read_from_an_id_on(highwater_broker):
    Clients(highwater_broker).admin().list_topics(timeout=PATIENCE_S)

    def ids(query):
        return [it["id"] for it in json.loads(ask(highwater_broker, "GET", f"requests{query}")[1])["requests"]]

    assert (ids("")[:2], ids("?from=2")[0], ids("?from=1000000")) == ([1, 2], 2, [])
    assert ask(highwater_broker, "GET", "requests?form=2")[0] == 400


@pytest.mark.parametrize(("body", "field"), [('{"broker": 1, "brocker": 1}', "brocker"), ("{", "body"), ("[]", "body")])
def test_a_wrong_body_gets_400(cluster, body, field):
    status, answer = ask(cluster, "POST", "kill_broker", body)
    assert (status, json.loads(answer)["field"]) == (400, field)


def test_a_call_that_the_state_does_not_allow_gets_409(highwater_cluster):
    highwater_cluster.create_topic("t")
    highwater_cluster.kill_broker(3)
    with pytest.raises(CallError) as raised:
        highwater_cluster.move_leader("t", 0, broker=3)
    assert raised.value.status == 409


def test_the_exception_names_call_and_field_also_in_another_process(cluster):
    with pytest.raises(CallError) as raised:
        cluster.kill_broker(3)
    copy = pickle.loads(pickle.dumps(raised.value))
    assert str(copy) == f"kill_broker: {raised.value.message} (status 400, field broker)"


@pytest.mark.parametrize(
    "headers",
    [{"Origin": "http://shop.example"}, {"Origin": "http://127.0.0.1:1"}, {"Origin": "null"}, {"Host": "shop.example"}],
    ids=str,
)
def test_a_page_of_another_origin_gets_403(cluster, headers):
    assert ask(cluster, "POST", "kill_broker", '{"broker": 1}', headers)[0] == 403
    assert ask(cluster, "GET", "state", None, headers)[0] == 403
    assert cluster.state().brokers[0].state == "running"
