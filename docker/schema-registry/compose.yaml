# Turns on the schema registry. In the folder above: docker compose -f compose.yaml -f schema-registry/compose.yaml up -d
services:
  kafka1:
    ports: ["127.0.0.1:8081:8081"]
    environment: &registry {KAFKA_SCHEMA_REGISTRY_LISTENERS: "0.0.0.0:8081"}
  kafka2:
    ports: ["127.0.0.1:8082:8081"]
    environment: *registry
  kafka3:
    ports: ["127.0.0.1:8083:8081"]
    environment: *registry
