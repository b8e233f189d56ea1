// @kafkajs/confluent-schema-registry; see "Programs for the schema registry" in ../README.md.
'use strict'

const assert = require('node:assert/strict')
const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry')
const { order, schemas, throughTopic } = require('./orders')

async function main (bootstrap, writerUrl, readerUrl) {
  const [writer, reader] = [writerUrl, readerUrl].map(host => new SchemaRegistry({ host }))
  for (const [type, schema] of Object.entries(schemas)) {
    const topic = type.toLowerCase()
    const subject = `${topic}-value`
    const { id } = await writer.register({ type, schema }, { subject })
    // The second time, the client checks the compatibility level that it has set the first time.
    assert.equal((await writer.register({ type, schema }, { subject })).id, id)
    const value = await throughTopic(bootstrap, topic, await writer.encode(id, order))
    assert.deepEqual({ ...await reader.decode(value) }, order)
    assert.equal(await reader.getLatestSchemaId(subject), id)
    assert.equal(await reader.getRegistryIdBySchema(subject, { type, schema }), id)
    console.log(topic)
  }
}

main(...process.argv.slice(2))
