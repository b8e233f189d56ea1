"""Writes an invoice for each order. It has a bug that shows only under a fault, and that `highwater drill` finds."""

import json
import os

from confluent_kafka import Consumer, Producer

servers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
consumer = Consumer({**servers, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
producer = Producer({**servers, "enable.idempotence": True})
consumer.subscribe(["orders"])

while True:
    orders = [message for message in consumer.consume(10, 0.1) if not message.error()]
    for message in orders:
        order = json.loads(message.value())
        invoice = {"order": order["id"], "cents": order["count"] * order["price"]}
        producer.produce("invoices", json.dumps(invoice), message.key())
    if orders:
        # The bug: flush() returns when each write has succeeded or failed, and nothing here asks which.
        producer.flush()
        consumer.commit(asynchronous=False)
        print(f"billed {len(orders)} orders")
