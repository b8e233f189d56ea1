// @confluentinc/schemaregistry; see "Programs for the schema registry" in ../README.md.
'use strict'

const assert = require('node:assert/strict')
const { create, createFileRegistry, createMutableRegistry, fromJson } = require('@bufbuild/protobuf')
const { FileDescriptorProtoSchema } = require('@bufbuild/protobuf/wkt')
const sr = require('@confluentinc/schemaregistry')
const { order, schemas, throughTopic } = require('./orders')

const { VALUE } = sr.SerdeType

// What protoc would generate for the Protobuf schema.
function orderDescriptor () {
  const field = (name, number, type) => ({ name, number, type, label: 'LABEL_OPTIONAL' })
  const file = fromJson(FileDescriptorProtoSchema, {
    name: 'order.proto',
    package: 'shop',
    syntax: 'proto3',
    messageType: [{ name: 'Order', field: [field('item', 1, 'TYPE_STRING'), field('count', 2, 'TYPE_INT32')] }]
  })
  return createFileRegistry(file, () => undefined).getMessage('shop.Order')
}

async function main (bootstrap, writerUrl, readerUrl) {
  const [writer, reader] = [writerUrl, readerUrl].map(url => new sr.SchemaRegistryClient({ baseURLs: [url] }))
  const roundTrip = async (topic, sent, serializer, Deserializer) => {
    const value = await throughTopic(bootstrap, topic, await serializer.serialize(topic, sent))
    assert.deepEqual({ ...await new Deserializer(reader, VALUE, {}).deserialize(topic, value) }, { ...sent })
    const schemaType = topic.toUpperCase()
    assert.equal(await reader.getId(`${topic}-value`, { schemaType, schema: schemas[schemaType] }), value.readInt32BE(1))
    console.log(topic)
  }

  await writer.register('avro-value', { schemaType: 'AVRO', schema: schemas.AVRO })
  await roundTrip('avro', order, new sr.AvroSerializer(writer, VALUE, { useLatestVersion: true }), sr.AvroDeserializer)

  await writer.register('json-value', { schemaType: 'JSON', schema: schemas.JSON })
  const validating = { useLatestVersion: true, validate: true }
  await roundTrip('json', order, new sr.JsonSerializer(writer, VALUE, validating), sr.JsonDeserializer)

  const descriptor = orderDescriptor()
  const registering = { autoRegisterSchemas: true, registry: createMutableRegistry(descriptor) }
  const serializer = new sr.ProtobufSerializer(writer, VALUE, registering)
  await roundTrip('protobuf', create(descriptor, order), serializer, sr.ProtobufDeserializer)
}

main(...process.argv.slice(2))
