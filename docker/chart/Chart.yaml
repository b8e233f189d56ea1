apiVersion: v2
name: highwater
description: Brokers that speak Apache Kafka's protocol.
version: 0.1.49
appVersion: 0.1.49
# Pods have their index as a label since then.
kubeVersion: ">=1.28.0-0"
