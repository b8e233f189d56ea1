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
USERS = {"admin": "s3:cret", "alice": "wonder land"}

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
    ("principal", "login"),
    [
        pytest.param("User:ANONYMOUS", {}, marks=pytest.mark.highwater(settings=AUTHORIZER)),
        pytest.param(
            "User:alice",
            {"sasl_username": "alice", "sasl_password": USERS["alice"]},
            marks=pytest.mark.highwater(settings=AUTHORIZER, sasl=USERS),
        ),
    ],
)
def test_acls_bind_the_clients_and_not_the_nodes(cluster, clients, principal, login):
    assert try_send(clients.producer(**login), "refused") == KafkaError.TOPIC_AUTHORIZATION_FAILED
    allow_writes(cluster, principal)
    until(lambda: try_send(clients.producer(**login), "allowed") == KafkaError.NO_ERROR)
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
            ("SSL", {"tls": True, "settings": AUTHORIZER}),
            ("SASL_SSL", {"tls": True, "sasl": USERS, "settings": AUTHORIZER}),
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
