"""confluent-kafka's serializers. Each gets a client of its own, so that nothing comes from a cache."""

import json
import struct

from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, timestamp_pb2

from support import check, field, get, name, one, record, registry_url, same


def client():
    return SchemaRegistryClient({"url": registry_url()})


def context(topic, headers=None):
    return SerializationContext(topic, MessageField.VALUE, headers)


@check
def client_avro_with_evolution():
    topic, old = name(), json.dumps(one("int"))
    new = json.dumps(record(field("a", "long"), field("b", "string", default="-")))
    data = AvroSerializer(client(), old)({"a": 1}, context(topic))
    same(data, b"\0" + struct.pack(">i", get(f"/subjects/{topic}-value/versions/1")["id"]) + b"\2")
    AvroSerializer(client(), new)({"a": 2, "b": "x"}, context(topic))
    same(AvroSerializer(client(), old, conf={"auto.register.schemas": False})({"a": 1}, context(topic)), data)
    same(AvroDeserializer(client(), conf={"use.latest.version": True})(data, context(topic)), {"a": 1, "b": "-"})


def protobuf_class():
    """`Second.Inner`, which uses a file of its own and a built-in one."""
    package, pool = name(), descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
    part = descriptor_pb2.FileDescriptorProto(name=f"{package}/part.proto", package=package, syntax="proto3")
    part.message_type.add(name="Part").field.add(name="n", number=1, label=1, type=5)
    main = descriptor_pb2.FileDescriptorProto(
        name=f"{package}/main.proto",
        package=package,
        syntax="proto3",
        dependency=[part.name, timestamp_pb2.DESCRIPTOR.name],
    )
    main.message_type.add(name="First")
    inner = main.message_type.add(name="Second").nested_type.add(name="Inner")
    inner.field.add(name="part", number=1, label=1, type=11, type_name=f".{package}.Part")
    inner.field.add(name="at", number=2, label=1, type=11, type_name=".google.protobuf.Timestamp")
    inner.oneof_decl.add(name="_note")
    inner.field.add(name="note", number=3, label=1, type=9, oneof_index=0, proto3_optional=True)
    entry = inner.nested_type.add(name="TagsEntry", options={"map_entry": True})
    entry.field.add(name="key", number=1, label=1, type=9)
    entry.field.add(name="value", number=2, label=1, type=5)
    inner.field.add(name="tags", number=4, label=3, type=11, type_name=f".{package}.Second.Inner.TagsEntry")
    for file in (part, main):
        pool.AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(f"{package}.Second.Inner"))


@check
def client_protobuf_with_imports():
    topic, kind = name(), protobuf_class()
    value = kind(part={"n": 7}, at={"seconds": 9}, note="x", tags={"a": 1})
    data = ProtobufSerializer(kind, client())(value, context(topic))
    same(data[5:8], bytes([4, 2, 0]))
    same(ProtobufSerializer(kind, client(), {"auto.register.schemas": False})(value, context(topic)), data)
    same(ProtobufDeserializer(kind, schema_registry_client=client())(data, context(topic)), value)


@check
def client_id_in_a_header():
    where, value = context(name(), []), {"a": "letters"}
    data = AvroSerializer(
        client(), json.dumps(one("string")), conf={"schema.id.serializer": header_schema_id_serializer}
    )(value, where)
    same(
        (data, [(key, guid[0], len(guid)) for key, guid in where.headers]),
        (b"\x0eletters", [("__value_schema_id", 1, 17)]),
    )
    same(AvroDeserializer(client())(data, where), value)
