"""An authorizer, TLS, users and the console."""

import json
import urllib.request

import pytest
from confluent_kafka import KafkaError, KafkaException
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ResourcePatternType,
    ResourceType,
)

from clients import GLANCE_S, PATIENCE_S, send, try_send, until

AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
USERS = {"alice": "wonder: land", "bob": "secret"}

pytestmark = pytest.mark.highwater(brokers=3, topics=["t:1:3"], strict=True)


def allow_writes(cluster, principal):
    pattern = (ResourceType.TOPIC, "t", ResourcePatternType.LITERAL)
    acl = AclBinding(*pattern, principal, "*", AclOperation.WRITE, AclPermissionType.ALLOW)
    admin = AdminClient(cluster.admin_settings)
    admin.create_acls([acl])[acl].result(PATIENCE_S)


def console(cluster, broker, call, **body):
    url = f"{cluster.console_urls[broker - 1]}console/{call}"
    request = urllib.request.Request(url, json.dumps(body).encode(), {"Content-Type": "application/json"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE_S) as answer:
        return json.load(answer)


@pytest.mark.parametrize(
    "principal",
    [
        pytest.param(principal, marks=pytest.mark.highwater(**{"settings": AUTHORIZER, **arguments}))
        for principal, arguments in [
            ("User:ANONYMOUS", {}),
            ("User:alice", {"sasl": USERS}),
            ("User:CN=client", {"tls": True}),
            (
                "User:client",
                {"tls": True, "settings": {**AUTHORIZER, "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/"}},
            ),
        ]
    ],
)
def test_acls_bind_the_clients_and_not_the_nodes(cluster, clients, principal):
    assert try_send(clients.producer(), "refused") == KafkaError.TOPIC_AUTHORIZATION_FAILED
    allow_writes(cluster, principal)
    until(lambda: try_send(clients.producer(), "allowed") == KafkaError.NO_ERROR)
    leader = cluster.state().partition("t", 0).leader
    cluster.kill_broker(leader)
    cluster.start_broker(leader)
    assert [record.value for record in cluster.records("t")] == [b"allowed"]


@pytest.mark.parametrize(
    "protocol",
    [
        pytest.param(protocol, marks=pytest.mark.highwater(console=True, **arguments))
        for protocol, arguments in [
            ("SSL", {"tls": True}),
            ("SASL_PLAINTEXT", {"sasl": USERS}),
            ("SASL_SSL", {"tls": True, "sasl": USERS, "settings": {**AUTHORIZER, "super.users": "User:alice"}}),
        ]
    ],
)
def test_clients_faults_and_consoles_work_behind_tls_and_logins(cluster, clients, protocol):
    assert cluster.client_settings["security.protocol"] == cluster.java_client_settings["security.protocol"] == protocol
    cluster.disconnect_requests("Produce", when="after")
    send(clients.producer(), "twice")
    follower = cluster.state().partition("t", 0).replicas[1]
    cluster.hold_follower("t", 0, follower)
    cluster.kill_broker(follower)
    cluster.start_broker(follower)
    assert clients.read() == ["twice", "twice"]
    assert len(console(cluster, follower, "records", topic="t", start="newest")["records"]) == 2
    assert console(cluster, follower, "create-topic", name="new")["known_here"]

    stranger = AdminClient({"bootstrap.servers": cluster.bootstrap_servers, "log_level": 0})
    with pytest.raises(KafkaException):
        stranger.list_topics(timeout=GLANCE_S)
    cluster.reset()
    send(clients.producer(), "after a reset")


@pytest.mark.highwater(tls=True, sasl=USERS, console=True)
def test_the_console_reaches_brokers_on_another_continent(cluster):
    """The login alone takes six round trips."""
    cluster.move_leader("t", 0, broker=2)
    cluster.produce("t", "far")
    cluster.delay_link(1, "brokers", 150)
    until(lambda: console(cluster, 1, "topics")["rows"][0]["records"] == 1)
