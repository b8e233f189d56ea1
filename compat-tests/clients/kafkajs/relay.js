// Copies the topic `in` to `out` at least once, and exits if the consumer gives up.
const { Kafka } = require('kafkajs');

async function main() {
  const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(',') });
  const consumer = kafka.consumer({ groupId: 'relay' });
  const producer = kafka.producer();
  consumer.on(consumer.events.CRASH, ({ payload }) => {
    if (!payload.restart) process.exit(1);
  });
  await producer.connect();
  await consumer.connect();
  await consumer.subscribe({ topics: ['in'], fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ message: { key, value } }) => {
      await producer.send({ topic: 'out', messages: [{ key, value }] });
    },
  });
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
