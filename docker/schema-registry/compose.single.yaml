# Turns on the schema registry of ../compose.single.yaml, when it is given to Compose as the second file.
services:
  kafka:
    ports: ["127.0.0.1:8081:8081"]
    environment: {KAFKA_SCHEMA_REGISTRY_LISTENERS: "0.0.0.0:8081"}
