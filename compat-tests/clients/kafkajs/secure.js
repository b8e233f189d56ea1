// The command `secure`; see ../README.md.
'use strict'

const assert = require('node:assert')
const fs = require('node:fs')
const readline = require('node:readline')
const { Kafka } = require('kafkajs')

const ROUND = 3
const value = index => Buffer.alloc(40000, `record ${index} `)

function connect ({ bootstrap, tls, login }) {
  const identity = tls?.identity ? fs.readFileSync(tls.identity) : undefined
  return new Kafka({
    brokers: [bootstrap],
    logLevel: 0,
    connectionTimeout: 60000,
    authenticationTimeout: 60000,
    retry: { retries: 0, restartOnFailure: async () => false },
    ssl: tls && { ca: fs.readFileSync(tls.trusted), key: identity, cert: identity },
    sasl: login && {
      mechanism: login.mechanism.toLowerCase(),
      username: login.user,
      password: login.secret,
      oauthBearerProvider: async () => ({ value: login.secret })
    }
  })
}

async function writeAndRead (trial) {
  const { topic, group } = trial
  const kafka = connect(trial)
  const producer = kafka.producer()
  const consumer = kafka.consumer({ groupId: group, maxWaitTimeInMs: 100 })
  try {
    await producer.connect()
    await producer.send({ topic, messages: Array.from({ length: ROUND }, (_, i) => ({ value: value(i) })) })
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    const read = []
    await new Promise((resolve, reject) => {
      consumer.on(consumer.events.CRASH, ({ payload }) => reject(payload.error))
      consumer.on(consumer.events.COMMIT_OFFSETS, () => read.length >= ROUND && resolve())
      consumer.run({ eachMessage: async ({ message }) => read.push(message.value) }).catch(reject)
    })
    assert(read.every((found, i) => found.equals(value(i))), 'damaged')
    return read.length
  } finally {
    await Promise.allSettled([producer.disconnect(), consumer.disconnect()])
  }
}

module.exports = async function secure () {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const outcome = await writeAndRead(JSON.parse(line)).then(records => ({ records }), error => ({ error: String(error) }))
    console.log(JSON.stringify(outcome))
  }
}
