// What both programs share: a record, its schemas, and the way through a topic.
'use strict'

const { Kafka, Partitioners, logLevel } = require('kafkajs')

exports.order = { item: 'crème', count: 3 }

exports.schemas = {
  AVRO: JSON.stringify({
    type: 'record',
    name: 'Order',
    namespace: 'shop',
    fields: [{ name: 'item', type: 'string' }, { name: 'count', type: 'int' }]
  }),
  JSON: JSON.stringify({ type: 'object', properties: { item: { type: 'string' }, count: { type: 'integer' } } }),
  PROTOBUF: 'syntax = "proto3"; package shop; message Order { string item = 1; int32 count = 2; }'
}

// Produces a value to an empty topic, and returns the value that a consumer gets.
exports.throughTopic = async (bootstrap, topic, value) => {
  const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  await producer.send({ topic, messages: [{ value }] })
  await producer.disconnect()
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  const { message } = await new Promise(resolve => consumer.run({ eachMessage: resolve }))
  await consumer.disconnect()
  return message.value
}
