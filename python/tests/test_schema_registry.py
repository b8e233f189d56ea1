"""The brokers' schema registries, and what the faults do to them."""

import http.client
import json
from contextlib import closing
from urllib.parse import urlsplit

import pytest
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient, SchemaRegistryError

from clients import GLANCE_S, PATIENCE_S
from highwater import Cluster, HighwaterError, StartError

AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
TEXT, NUMBER = Schema('"string"', "AVRO"), Schema('"long"', "AVRO")

pytestmark = pytest.mark.highwater(brokers=3, schema_registry=True, strict=True)


def client(url, settings=None):
    """A new client has nothing in its cache."""
    return SchemaRegistryClient({"url": url, "max.retries": 0, "timeout": PATIENCE_S, **(settings or {})})


def get(url, timeout=PATIENCE_S):
    parts = urlsplit(url)
    with closing(http.client.HTTPConnection(parts.netloc, timeout=timeout)) as connection:
        connection.request("GET", parts.path)
        with connection.getresponse() as response:
            return json.load(response)


def test_a_schema_survives_the_killed_leader(cluster):
    with client(cluster.schema_registry_url) as registry:
        assert registry.register_schema("before", TEXT) == 1
        # The client asks broker 1 first.
        if cluster.state().partition("_schemas", 0).leader != 1:
            cluster.move_leader("_schemas", 0, broker=1)
        cluster.kill_broker(1)
        assert registry.register_schema("after", NUMBER) == 2
    with client(cluster.schema_registry_url) as registry:
        assert registry.get_schema(1).schema_str == TEXT.schema_str
    with pytest.raises(ConnectionRefusedError):
        get(cluster.schema_registry_urls[0])

    cluster.start_broker(1)
    assert [get(f"{url}/subjects") for url in cluster.schema_registry_urls] == [["after", "before"]] * 3


def test_a_held_followers_registry_still_reads_and_writes(cluster):
    with client(cluster.schema_registry_url) as registry:
        assert registry.register_schema("before", TEXT) == 1
    follower = cluster.state().partition("_schemas", 0).leader % 3 + 1
    cluster.hold_follower("_schemas", 0, follower)
    with client(cluster.schema_registry_urls[follower - 1]) as registry:
        assert registry.register_schema("held", NUMBER) == 2
        assert registry.get_subjects() == ["before", "held"]
    assert follower not in cluster.state().partition("_schemas", 0).isr


def test_a_paused_or_disconnected_brokers_registry_is_silent(cluster):
    paused, cut, _ = urls = cluster.schema_registry_urls
    cluster.pause_broker(1)
    cluster.cut_link(2, "clients")
    for url in (paused, cut):
        with pytest.raises(OSError, match="timed out"):
            get(url, GLANCE_S)
    assert get(urls[2]) == {}
    cluster.resume_broker(1)
    cluster.heal_links()
    assert [get(url) for url in urls] == [{}] * 3


@pytest.mark.highwater(console=True)
def test_a_reset_empties_the_registry_and_keeps_its_urls(cluster):
    for schema in (TEXT, NUMBER):
        with client(cluster.schema_registry_url) as registry:
            assert registry.register_schema("s", schema) == 1
        cluster.reset()
    assert get(f"{cluster.control_url}/state")["schema_registry_urls"] == cluster.schema_registry_urls
    assert len({urlsplit(url).port for url in cluster.console_urls + cluster.schema_registry_urls}) == 6


@pytest.mark.highwater(
    tls=True,
    sasl={"alice": "secret"},
    settings={**AUTHORIZER, "schema.registry.listeners": "https://127.0.0.1:0", "http.password": "other"},
)
def test_a_secured_cluster_serves_it_with_tls_and_a_login(cluster):
    trust = {"ssl.ca.location": cluster.client_settings["ssl.ca.location"]}
    for index, url in enumerate(cluster.schema_registry_urls):
        assert url.startswith("https://")
        with client(url, {**trust, "basic.auth.user.info": "admin:other"}) as registry:
            assert registry.register_schema(f"s{index}", TEXT) == 1
    with client(cluster.schema_registry_url, trust) as registry, pytest.raises(SchemaRegistryError) as raised:
        registry.get_subjects()
    assert raised.value.http_status_code == 401


def test_it_is_off_by_default_and_stays_on_loopback():
    with Cluster() as cluster:
        assert cluster.schema_registry_urls == []
        with pytest.raises(HighwaterError, match="schema_registry=True"):
            client(cluster.schema_registry_url)
    with pytest.raises(StartError, match=r"must be 127\.0\.0\.1"):
        Cluster(settings={"schema.registry.listeners": ":0"})
