"""The three serializers; see "Programs for the schema registry" in ../README.md."""

import json
import sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

ORDER = {"item": "crème", "count": 3}
AVRO = {
    "type": "record",
    "name": "Order",
    "fields": [{"name": "item", "type": "string"}, {"name": "count", "type": "int"}],
}
JSON = {"title": "Order", "type": "object", "properties": {"item": {"type": "string"}, "count": {"type": "integer"}}}
# One record is written with each of these.
SETTINGS = [
    {},
    {"auto.register.schemas": False},
    {"auto.register.schemas": False, "use.latest.version": True},
    {"schema.id.serializer": header_schema_id_serializer},
]


def order_class():
    field = descriptor_pb2.FieldDescriptorProto
    file = descriptor_pb2.FileDescriptorProto(name="order.proto", package="shop", syntax="proto3")
    message = file.message_type.add(name="Order")
    message.field.add(name="item", number=1, label=field.LABEL_OPTIONAL, type=field.TYPE_STRING)
    message.field.add(name="count", number=2, label=field.LABEL_OPTIONAL, type=field.TYPE_INT32)
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


def round_trip(bootstrap, topic, value, serializers, deserializer):
    producer = Producer({"bootstrap.servers": bootstrap})
    for serializer in serializers:
        context = SerializationContext(topic, MessageField.VALUE, [])
        producer.produce(topic, serializer(value, context), headers=context.headers)
    assert producer.flush(60) == 0
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    records = consumer.consume(len(serializers), 60)
    consumer.close()
    read = [deserializer(it.value(), SerializationContext(topic, MessageField.VALUE, it.headers())) for it in records]
    assert read == [value] * len(serializers), read
    print(topic)


def main(bootstrap, writer_url, reader_url):
    def writer():
        return SchemaRegistryClient({"url": writer_url})

    reader = SchemaRegistryClient({"url": reader_url})

    serializers = [AvroSerializer(writer(), json.dumps(AVRO), conf=conf) for conf in SETTINGS]
    round_trip(bootstrap, "avro", ORDER, serializers, AvroDeserializer(reader))

    serializers = [JSONSerializer(json.dumps(JSON), writer(), conf=conf) for conf in SETTINGS]
    round_trip(bootstrap, "json", ORDER, serializers, JSONDeserializer(None, schema_registry_client=reader))

    order = order_class()
    serializers = [ProtobufSerializer(order, writer(), conf) for conf in SETTINGS]
    deserializer = ProtobufDeserializer(order, schema_registry_client=reader)
    round_trip(bootstrap, "protobuf", order(**ORDER), serializers, deserializer)


if __name__ == "__main__":
    main(*sys.argv[1:])
