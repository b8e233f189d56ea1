"""Random Avro and JSON Schema records go through `consume` and `produce --schema`, and keep their values.

confluent-kafka's serializers write the records, and its deserializers read the copies, with fastavro and jsonschema.
Usage: copied_records.py HIGHWATER BOOTSTRAP REGISTRY_URL [SEED]
"""

import decimal
import json
import math
import random
import struct
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.serialization import Deserializer, MessageField, SerializationContext, Serializer

RECORDS = 30
FIELDS = 100


@dataclass
class Type:
    schema: dict[str, Any] | list[Any] | str
    value: Callable[[], Any]


def text() -> str:
    return random.choice(["NaN", "double", "12", "".join(random.choices('a "\\\n\0ä\u2028😀', k=random.randrange(6)))])


def integer(bits: int) -> int:
    limit = 1 << (bits - 1)
    return random.choice([0, -limit, limit - 1, random.randrange(-limit, limit)])


def floating(layout: str) -> float:
    (value,) = struct.unpack(layout, random.randbytes(struct.calcsize(layout)))
    return random.choice([math.nan, math.inf, -math.inf, -0.0, 12.0, 0.0 if math.isnan(value) else value])


def name() -> str:
    return f"shop.T{random.getrandbits(64)}"


def avro_decimal(base: dict[str, Any]) -> Type:
    precision = random.randint(1, 90)
    scale = random.randint(0, precision)
    return Type(
        {**base, "logicalType": "decimal", "precision": precision, "scale": scale},
        lambda: decimal.Decimal(f"{random.randrange(1 - 10**precision, 10**precision)}e-{scale}"),
    )


def avro_record(fields: list[Type]) -> Type:
    listed = [{"name": f"f{at}", "type": field.schema} for at, field in enumerate(fields)]
    return Type(
        {"type": "record", "name": name(), "fields": listed},
        lambda: {f"f{at}": field.value() for at, field in enumerate(fields)},
    )


def avro_union(branches: list[Type]) -> Type:
    def value() -> tuple[str, Any]:
        """fastavro takes the name of the branch with the value."""
        branch = random.choice(branches)
        schema = branch.schema
        label = schema.get("name", schema["type"]) if isinstance(schema, dict) else schema
        return str(label), branch.value()

    return Type([branch.schema for branch in branches], value)


def avro_type(depth: int) -> Type:
    kinds = [
        Type("null", lambda: None),
        Type("boolean", lambda: random.random() < 0.5),
        Type("int", lambda: integer(32)),
        Type("long", lambda: integer(64)),
        Type("float", lambda: floating("<f")),
        Type("double", lambda: floating("<d")),
        Type("string", text),
        random.choice([Type("bytes", lambda: text().encode()), avro_decimal({"type": "bytes"})]),
        avro_decimal({"type": "fixed", "name": name(), "size": 40}),
        Type({"type": "fixed", "name": name(), "size": 2}, lambda: random.choice([b"12", random.randbytes(2)])),
        Type({"type": "enum", "name": name(), "symbols": ["A", "NaN"]}, lambda: random.choice(["A", "NaN"])),
    ]
    if depth > 0:
        item, entry, field = (avro_type(depth - 1) for _ in range(3))
        kinds += [
            Type({"type": "array", "items": item.schema}, lambda: [item.value() for _ in range(random.randrange(3))]),
            Type({"type": "map", "values": entry.schema}, lambda: {text(): entry.value()}),
            avro_record([field]),
        ]
    return random.choice(kinds) if random.random() < 0.3 else avro_union(random.sample(kinds, random.randint(2, 4)))


def json_object(members: list[Type]) -> dict[str, Any]:
    properties = {f"f{at}": member.schema for at, member in enumerate(members)}
    return {"allOf": [{"properties": properties}], "required": list(properties), "unevaluatedProperties": False}


def json_type(depth: int) -> Type:
    kinds = [
        Type({"type": "integer", "maximum": 2**63 - 1}, lambda: random.choice([integer(64), 100.0, 1e18])),
        Type({"type": "number"}, lambda: random.choice([-0.0, 5e-324, 1e308, random.random()])),
        Type({"multipleOf": 0.25}, lambda: integer(16) / 4),
        Type({"enum": [1, 2.0, None]}, lambda: random.choice([1.0, 2, None])),
        Type({"type": "string", "maxLength": 6}, text),
    ]
    if depth > 0:
        first, second = json_type(depth - 1), json_type(depth - 1)
        kinds += [
            Type({"anyOf": [first.schema, second.schema]}, lambda: random.choice([first, second]).value()),
            Type({"prefixItems": [first.schema], "items": second.schema}, lambda: [first.value(), second.value()]),
            Type(json_object([first]), lambda: {"f0": first.value()}),
        ]
    return random.choice(kinds)


@dataclass
class Cluster:
    binary: str
    bootstrap: str

    def tool(self, *arguments: str, lines: bytes = b"") -> bytes:
        return subprocess.check_output([self.binary, *arguments, "-b", self.bootstrap], input=lines, timeout=120)

    def check_copy(self, topic: str, value: Callable[[], Any], write: Serializer, read: Deserializer) -> None:
        context = SerializationContext(topic, MessageField.VALUE)
        originals = [write(value(), context) for _ in range(RECORDS)]
        producer = Producer({"bootstrap.servers": self.bootstrap, "enable.idempotence": True})
        for original in originals:
            producer.produce(topic, original)
        assert producer.flush(60) == 0

        self.tool("produce", topic, "--schema", f"{topic}-value", lines=self.tool("consume", topic, "-e"))

        consumer = Consumer({"bootstrap.servers": self.bootstrap, "group.id": topic, "enable.auto.commit": False})
        consumer.assign([TopicPartition(topic, 0, RECORDS)])
        copies = [record.value() for record in consumer.consume(RECORDS, 60)]
        consumer.close()
        for original, copy in zip(originals, copies, strict=True):
            # Unlike equality, the text tells -0.0 from 0.0, and finds NaN equal to itself.
            assert repr(read(copy, context)) == repr(read(original, context)), (original, copy)
            # Only the bytes show the branch of a union.
            assert copy == original or isinstance(write, JSONSerializer), (original, copy)
        print(topic)


def main(binary: str, bootstrap: str, url: str, seed: str = "1") -> None:
    random.seed(int(seed))
    cluster = Cluster(binary, bootstrap)
    registry = SchemaRegistryClient({"url": url})

    record = avro_record([avro_type(2) for _ in range(FIELDS)])
    for topic, kind in ("avro", record), ("bytes", Type("bytes", lambda: random.randbytes(random.randint(1, 9)))):
        write = AvroSerializer(registry, json.dumps(kind.schema))
        cluster.check_copy(topic, kind.value, write, AvroDeserializer(registry))

    members = [json_type(2) for _ in range(FIELDS)]
    schema = {"$schema": "https://json-schema.org/draft/2020-12/schema", "title": "Row", **json_object(members)}
    cluster.check_copy(
        "json",
        lambda: {f"f{at}": member.value() for at, member in enumerate(members)},
        JSONSerializer(json.dumps(schema), registry),
        JSONDeserializer(None, schema_registry_client=registry),
    )


if __name__ == "__main__":
    main(*sys.argv[1:])
