"""Schemas and records from files."""

from pathlib import Path

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient, avro
from confluent_kafka.serialization import SerializationContext

from highwater import CallError, Cluster, StartError

SHOP = Path(__file__).parents[2] / "examples/shop"
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}


@pytest.mark.highwater(schemas=SHOP / "schemas", records=SHOP / "records", sasl={"a": "b"}, settings=AUTHORIZER)
def test_a_deserializer_reads_the_shop(highwater_cluster: Cluster) -> None:
    with SchemaRegistryClient({"url": highwater_cluster.schema_registry_url}) as registry:
        value = highwater_cluster.records("customers")[1].value
        customer = avro.AvroDeserializer(registry)(value, SerializationContext("customers", "value"))
    assert customer == {"name": "Björn", "email": None, "address": {"city": "Malmö", "country": "SE"}}
    assert len(highwater_cluster.records("orders")) == 12


@pytest.mark.highwater(schemas=SHOP / "schemas", records=SHOP / "records", topics=["plain"])
def test_a_dict_is_encoded_and_records_are_decoded(highwater_cluster: Cluster) -> None:
    cluster = highwater_cluster
    for topic in ("customers", "orders", "products"):
        value = cluster.records(topic, decode=True)[0].value
        assert isinstance(value, dict)
        cluster.produce(topic, value, key="copy", partition=0)
        *_, last = cluster.records(topic, partition=0, decode=True)
        assert (last.key, last.value) == (b"copy", value)
    assert cluster.records("customers")[-1].value == cluster.records("customers")[0].value

    for topic, reason in (("customers", "nmae"), ("plain", "no subject plain-value")):
        with pytest.raises(CallError, match=reason):
            cluster.produce(topic, {"nmae": "Alice"})

    unknown_id = b"\0\0\0\0\x63\0\0\0"
    cluster.produce("plain", None, key=unknown_id)
    assert [(it.key, it.value) for it in cluster.records("plain", decode=True)] == [(unknown_id, None)]
    cluster.produce("customers", unknown_id)
    with pytest.raises(CallError, match="cannot be decoded"):
        cluster.records("customers", decode=True)


def test_a_mapping_names_the_topic_and_a_bad_line_is_named(tmp_path: Path) -> None:
    file = tmp_path / "day=1.txt"
    file.write_text('{"value": "a"}\n')
    with Cluster(records={"t": file}) as cluster:
        assert [record.value for record in cluster.records("t")] == [b"a"]
    file.write_text('{"value": "a"}\nb\n')
    with pytest.raises(StartError, match="Line 2"):
        Cluster(records={"t": file})


def test_a_mapping_binds_a_schema_to_a_topic(tmp_path: Path) -> None:
    schema, file = tmp_path / "day.avsc", tmp_path / "days.jsonl"
    schema.write_text('{"type": "array", "items": {"type": "int", "logicalType": "date"}}')
    file.write_text('{"value": ["1970-01-02"]}\n')
    with Cluster(schemas={"days": schema}, records=file) as cluster:
        assert cluster.records("days")[0].value == b"\0\0\0\0\x01\x02\x02\0"
