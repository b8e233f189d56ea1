# One node, broker and controller. From the host it is at localhost:9092, from other containers at kafka:19092.
#
#   docker compose -f compose.single.yaml up -d --build      # start
#   docker compose -f compose.single.yaml down -v            # stop, and remove the data
#   docker compose -f compose.single.yaml -f schema-registry/compose.single.yaml up -d      # with a schema registry

services:
  kafka:
    image: ${HIGHWATER_IMAGE:-highwater:latest}
    build:
      context: ..
      dockerfile: docker/Dockerfile
      target: ${HIGHWATER_TARGET:-debian}
      args:
        BUILD_IMAGE: ${HIGHWATER_BUILD_IMAGE:-rust:1.100-bookworm}
        BASE_IMAGE: ${HIGHWATER_BASE_IMAGE:-debian:bookworm-slim}
        BINARY: ${HIGHWATER_BINARY:-}
        PROFILE: ${HIGHWATER_PROFILE:-release}
        JOBS: ${HIGHWATER_JOBS:-}
    container_name: kafka
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    environment:
      KAFKA_LISTENERS: EXTERNAL://:9092,INTERNAL://:19092
      KAFKA_ADVERTISED_LISTENERS: EXTERNAL://localhost:9092,INTERNAL://kafka:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
    volumes: [kafka:/var/lib/highwater]

volumes:
  kafka: {}
