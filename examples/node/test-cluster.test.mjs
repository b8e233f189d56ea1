import assert from "node:assert/strict";
import { test } from "node:test";
import { Kafka, Partitioners, logLevel } from "kafkajs";
import { startCluster } from "./test-cluster.mjs";

/** Starts a cluster with a connected producer and consumer. All end with the test, the clients first. */
async function connect(t, ...args) {
  const cluster = await startCluster("--strict", ...args);
  const brokers = cluster.bootstrapServers.split(",");
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 50, retries: 10 } });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 100, rackId: "near" });
  t.after(() => Promise.all([producer.disconnect(), consumer.disconnect()]).finally(cluster.stop));
  await Promise.all([producer.connect(), consumer.connect()]);
  const send = (value) => producer.send({ topic: "orders", messages: [{ value }] });
  return { cluster, send, consumer };
}

async function readUntil(consumer, last) {
  const values = [];
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  return new Promise((resolve, reject) => {
    const eachMessage = async ({ message }) => {
      values.push(message.value.toString());
      if (values.includes(last)) resolve(values);
    };
    consumer.run({ eachMessage }).catch(reject);
  });
}

test("a lost response makes a duplicate without idempotence", { timeout: 60_000 }, async (t) => {
  const { cluster, send, consumer } = await connect(t, "--topic", "orders");

  await cluster.call("disconnect_requests", { api: "Produce", when: "after" });
  await send("first");
  await send("second");

  assert.deepEqual(await readUntil(consumer, "second"), ["first", "first", "second"]);
});

test("the producer follows a leader that moves", { timeout: 60_000 }, async (t) => {
  const { cluster, send, consumer } = await connect(t, "--brokers", "3", "--topic", "orders:1:3");
  await send("first");

  const { broker } = await cluster.call("move_leader", { topic: "orders", partition: 0 });
  await cluster.call("clear_requests");
  await send("second");

  const produced = (await cluster.call("requests")).requests.filter((request) => request.api === "Produce");
  assert.equal(produced[0].error, "NOT_LEADER_OR_FOLLOWER");
  assert.equal(produced.at(-1).broker, broker);
  assert.deepEqual(await readUntil(consumer, "second"), ["first", "second"]);
});

test("the consumer leaves a follower that falls out of sync", { timeout: 60_000 }, async (t) => {
  const { cluster, send, consumer } = await connect(t, "--brokers", "2", "--racks", "far,near", "--topic", "orders");
  const orders = { topic: "orders", partition: 0 };
  const { leader } = (await cluster.call("state")).partitions.find(({ topic }) => topic === "orders");
  if (leader !== 1) await cluster.call("move_leader", { ...orders, broker: 1 });
  await send("first");
  const firstBatch = new Promise((resolve) => consumer.on(consumer.events.END_BATCH_PROCESS, resolve));
  const values = readUntil(consumer, "second");
  await firstBatch;
  assert.equal((await cluster.call("requests")).requests.findLast(({ api }) => api === "Fetch").broker, 2);

  await cluster.call("hold_follower", { ...orders, broker: 2 });
  await send("second");

  assert.deepEqual(await values, ["first", "second"]);
});

test("with Kafka's timing a dead broker is replaced only later", { timeout: 60_000 }, async (t) => {
  const cluster = await startCluster("--kafka-timing", "--brokers", "3");
  t.after(cluster.stop);
  const coordinator = () => cluster.call("find_coordinator", { group: "billing" });
  const first = await coordinator();

  await cluster.call("kill_broker", first);
  assert.deepEqual(await coordinator(), first);

  await cluster.call("wait_for_failover");
  assert.notDeepEqual(await coordinator(), first);
});

test("a refused call has the message of the server", async (t) => {
  const cluster = await startCluster();
  t.after(cluster.stop);
  await assert.rejects(cluster.call("roll", { topic: "absent" }), /absent/);
});

test("a failed start has its cause", async () => {
  await assert.rejects(startCluster("--topic", "orders:many"), /orders:many/);
});

test("a fault that met no request fails a strict cluster's end", async () => {
  const cluster = await startCluster("--strict");
  await cluster.call("disconnect_requests", { api: "Produce", topic: "ordres" });
  await assert.rejects(cluster.stop(), /no request met .*ordres/);
});

test("the schema registry answers", async (t) => {
  const cluster = await startCluster("--schema-registry");
  t.after(cluster.stop);
  const response = await fetch(`${cluster.schemaRegistryUrls[0]}/subjects`);
  assert.deepEqual(await response.json(), []);
});
