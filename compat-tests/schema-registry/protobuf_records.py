"""Random Protobuf records go through `consume` and `produce --schema`, and keep their values.

confluent-kafka's serializer writes the records, and its deserializer reads the copies, with Google's library.
The serializer also has to find the texts that other registries have stored for its file.
Usage: protobuf_records.py HIGHWATER BOOTSTRAP REGISTRY_URL [SEED]
"""

import math
import random
import struct
import subprocess
import sys
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import (
    any_pb2,
    descriptor_pool,
    duration_pb2,
    empty_pb2,
    field_mask_pb2,
    message_factory,
    struct_pb2,
    timestamp_pb2,
    wrappers_pb2,
)
from google.protobuf.descriptor import FieldDescriptor as Field
from google.protobuf.descriptor_pb2 import EDITION_2023, FeatureSet, FileDescriptorProto
from google.protobuf.message import Message

RECORDS = 100
MODULES = [any_pb2, duration_pb2, empty_pb2, field_mask_pb2, struct_pb2, timestamp_pb2, wrappers_pb2]
SCALARS = [kind for kind in range(1, 19) if kind not in (Field.TYPE_GROUP, Field.TYPE_MESSAGE, Field.TYPE_ENUM)]
KEYS = [kind for kind in SCALARS if kind not in (Field.TYPE_DOUBLE, Field.TYPE_FLOAT, Field.TYPE_BYTES)]
INTEGERS = {
    Field.CPPTYPE_INT32: (-(2**31), 2**31),
    Field.CPPTYPE_INT64: (-(2**63), 2**63),
    Field.CPPTYPE_UINT32: (0, 2**32),
    Field.CPPTYPE_UINT64: (0, 2**64),
}
# The value 1 in field 2047.
EXTRA_FIELD = b"\xf8\x7f\x01"


def row_class(file: FileDescriptorProto) -> type[Message]:
    added = descriptor_pool.Default().AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(added.message_types_by_name["Row"])


def file_with_all_types(syntax: str) -> FileDescriptorProto:
    """Each type is a single field, a list, the value of a map, and a member of a oneof."""
    file = FileDescriptorProto(name=f"{syntax}.proto", package=syntax, syntax=syntax)
    file.enum_type.add(name="Sign", value=[{"name": "ZERO", "number": 0}, {"name": "MINUS", "number": -1}])
    types: list[dict[str, Any]] = [{"type": kind} for kind in SCALARS]
    types.append({"type": Field.TYPE_ENUM, "type_name": f".{syntax}.Sign"})
    types.append({"type": Field.TYPE_MESSAGE, "type_name": f".{syntax}.Row"})
    for module in MODULES:
        file.dependency.append(module.DESCRIPTOR.name)
        names = module.DESCRIPTOR.message_types_by_name
        types += [{"type": Field.TYPE_MESSAGE, "type_name": f".google.protobuf.{name}"} for name in names]
    row = file.message_type.add(name="Row", oneof_decl=[{"name": "choice"}])

    def add(name: str, label: int, **more: object) -> None:
        row.field.add(name=name, number=len(row.field) + 1, label=label, **more)

    for at, kind in enumerate(types):
        entry = row.nested_type.add(name=f"Map{at}Entry", options={"map_entry": True})
        entry.field.add(name="key", number=1, label=Field.LABEL_OPTIONAL, type=random.choice(KEYS))
        entry.field.add(name="value", number=2, label=Field.LABEL_OPTIONAL, **kind)
        add(f"map{at}", Field.LABEL_REPEATED, type=Field.TYPE_MESSAGE, type_name=f".{syntax}.Row.{entry.name}")
        add(f"single_{at}", Field.LABEL_OPTIONAL, **kind)
        add(f"list_{at}", Field.LABEL_REPEATED, **kind)
    for at, kind in enumerate(types):
        add(f"member_{at}", Field.LABEL_OPTIONAL, oneof_index=0, **kind)
    if syntax == "editions":
        file.edition = EDITION_2023
        file.options.features.field_presence = FeatureSet.IMPLICIT
        file.options.features.message_encoding = FeatureSet.DELIMITED
    return file


def scalar(field: Field) -> object:
    if field.cpp_type in INTEGERS:
        least, end = INTEGERS[field.cpp_type]
        return random.choice([0, least, end - 1, random.randrange(least, end) >> random.randrange(40)])
    if field.type in (Field.TYPE_FLOAT, Field.TYPE_DOUBLE):
        layout = "<f" if field.type == Field.TYPE_FLOAT else "<d"
        (value,) = struct.unpack(layout, random.randbytes(struct.calcsize(layout)))
        return random.choice([math.nan, math.inf, -math.inf, -0.0, 0.1, 0.0 if math.isnan(value) else value])
    if field.type == Field.TYPE_STRING:
        return random.choice(["", "NaN", "a_b", "aB", "[fields]", "@type", '"\\\n\0ä,\u2028😀'])
    if field.type == Field.TYPE_BYTES:
        return random.randbytes(random.randrange(5))
    return random.choice([0, field.enum_type.values[-1].number] if field.enum_type else [False, True])


def fill(message: Message, depth: int) -> Message:
    message.SetInParent()
    if isinstance(message, any_pb2.Any) and random.random() < 0.5:
        content = random.choice([wrappers_pb2.DoubleValue, duration_pb2.Duration, empty_pb2.Empty, any_pb2.Any])
        message.Pack(fill(content(), depth))
        return message
    fields = list(message.DESCRIPTOR.fields)
    for field in random.sample(fields, min(len(fields), 5 * depth)):
        target = getattr(message, field.name)
        if field.message_type and field.message_type.GetOptions().map_entry:
            key, value = field.message_type.fields
            if value.message_type:
                fill(target[scalar(key)], depth - 1)
            else:
                target.update({scalar(key): scalar(value) for _ in range(3)})
        elif field.message_type:
            fill(target.add() if field.is_repeated else target, depth - 1)
        elif field.is_repeated:
            target.extend(scalar(field) for _ in range(random.randrange(3)))
        else:
            setattr(message, field.name, scalar(field))
    if random.random() < 0.1:
        message.MergeFromString(EXTRA_FIELD)
    return message


def check_copy(binary: str, bootstrap: str, registry: SchemaRegistryClient, topic: str) -> None:
    kind = row_class(file_with_all_types(topic))
    context = SerializationContext(topic, MessageField.VALUE)
    originals = [fill(kind(), 4) for _ in range(RECORDS)]
    write = ProtobufSerializer(kind, registry)
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
    for original in originals:
        producer.produce(topic, write(original, context))
    assert producer.flush(60) == 0

    lines = subprocess.check_output([binary, "consume", topic, "-e", "-b", bootstrap], timeout=120)
    produce = [binary, "produce", topic, "--schema", f"{topic}-value", "-b", bootstrap]
    subprocess.check_output(produce, input=lines, timeout=120)

    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, RECORDS)])
    # The client has kept the text from the registration, but the deserializer needs a descriptor.
    registry.clear_caches()
    read = ProtobufDeserializer(kind, schema_registry_client=registry)
    copies = [read(record.value(), context) for record in consumer.consume(RECORDS, 60)]
    consumer.close()
    for original, copy, line in zip(originals, copies, lines.splitlines(), strict=True):
        # Unlike equality, the bytes tell -0.0 from 0.0, and find NaN equal to itself.
        assert copy.SerializeToString(deterministic=True) == original.SerializeToString(deterministic=True), line


def check_look_ups(registry: SchemaRegistryClient) -> None:
    file = FileDescriptorProto(name="shop.proto", package="shop", syntax="proto3")
    file.dependency.append("google/protobuf/descriptor.proto")
    flag = {"label": Field.LABEL_OPTIONAL, "type": Field.TYPE_BOOL}
    file.extension.add(name="hidden", number=2047, extendee=".google.protobuf.FieldOptions", **flag)
    file.message_type.add(name="Row").field.add(name="paid", number=1, **flag).options.MergeFromString(EXTRA_FIELD)
    kind = row_class(file)
    for topic, options, normalize in [
        ("descriptor-by-0.1.17", "[(shop.hidden) = true]", False),
        ("normalised-by-0.1.17", "[(hidden) = true]", True),
        ("descriptor-by-confluent", "", False),
        ("normalised-by-confluent", "", True),
    ]:
        text = f"""syntax = "proto3"; package shop; import "google/protobuf/descriptor.proto";
            message Row {{ bool paid = 1 {options}; }} extend .google.protobuf.FieldOptions {{ bool hidden = 2047; }}"""
        stored_id = registry.register_schema(f"{topic}-value", Schema(text, "PROTOBUF"))
        for registers in False, True:
            registry.clear_caches()
            settings = {"auto.register.schemas": registers, "normalize.schemas": normalize}
            data = ProtobufSerializer(kind, registry, settings)(kind(), SerializationContext(topic, MessageField.VALUE))
            assert int.from_bytes(data[1:5]) == stored_id, topic


def main(binary: str, bootstrap: str, url: str, seed: str = "1") -> None:
    random.seed(int(seed))
    registry = SchemaRegistryClient({"url": url})
    check_look_ups(registry)
    for syntax in "proto2", "proto3", "editions":
        check_copy(binary, bootstrap, registry, syntax)
        print(syntax)


if __name__ == "__main__":
    main(*sys.argv[1:])
