# Three brokers and three controllers. From the host the brokers are at localhost:9092, 9094 and 9096, from other
# containers at kafka1:19092, kafka2:19092 and kafka3:19092. Web console and metrics: localhost:9644, 9645, 9646.
#
#   docker compose up -d --build      # start
#   docker compose down -v            # stop, and remove the data
#   docker compose -f compose.yaml -f schema-registry/compose.yaml up -d      # with a schema registry
#
# The controllers run as separate nodes, so that leader elections still work when two of the three brokers are down.

# Only controller1 builds or pulls the image, because parallel builds of one tag can fail. Every other node depends on
# controller1, so that the image is there whichever services are started.
x-image: &image
  image: &tag ${HIGHWATER_IMAGE:-highwater:latest}
  pull_policy: never

x-cluster: &cluster
  CLUSTER_ID: Highwater-in-compose-w
  KAFKA_CONTROLLER_QUORUM_VOTERS: 101@controller1:9093,102@controller2:9093,103@controller3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT
  # Defaults for new topics. They are set here because the controllers create the topics.
  KAFKA_DEFAULT_REPLICATION_FACTOR: "3"
  KAFKA_MIN_INSYNC_REPLICAS: "2"

x-controller: &controller
  <<: *cluster
  KAFKA_PROCESS_ROLES: controller
  KAFKA_LISTENERS: CONTROLLER://:9093

x-broker: &broker
  <<: *cluster
  KAFKA_PROCESS_ROLES: broker
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "3"
  KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: "3"

services:
  controller1:
    image: *tag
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
    container_name: controller1
    environment:
      <<: *controller
      KAFKA_NODE_ID: "101"
    volumes: [controller1:/var/lib/highwater]

  controller2:
    <<: *image
    container_name: controller2
    depends_on: [controller1]
    environment:
      <<: *controller
      KAFKA_NODE_ID: "102"
    volumes: [controller2:/var/lib/highwater]

  controller3:
    <<: *image
    container_name: controller3
    depends_on: [controller1]
    environment:
      <<: *controller
      KAFKA_NODE_ID: "103"
    volumes: [controller3:/var/lib/highwater]

  kafka1:
    <<: *image
    container_name: kafka1
    depends_on: [controller1, controller2, controller3]
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: "1"
      KAFKA_LISTENERS: EXTERNAL://:9092,INTERNAL://:19092
      KAFKA_ADVERTISED_LISTENERS: EXTERNAL://localhost:9092,INTERNAL://kafka1:19092
    volumes: [kafka1:/var/lib/highwater]

  kafka2:
    <<: *image
    container_name: kafka2
    depends_on: [controller1, controller2, controller3]
    ports: ["127.0.0.1:9094:9094", "127.0.0.1:9645:9644"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: "2"
      KAFKA_LISTENERS: EXTERNAL://:9094,INTERNAL://:19092
      KAFKA_ADVERTISED_LISTENERS: EXTERNAL://localhost:9094,INTERNAL://kafka2:19092
    volumes: [kafka2:/var/lib/highwater]

  kafka3:
    <<: *image
    container_name: kafka3
    depends_on: [controller1, controller2, controller3]
    ports: ["127.0.0.1:9096:9096", "127.0.0.1:9646:9644"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: "3"
      KAFKA_LISTENERS: EXTERNAL://:9096,INTERNAL://:19092
      KAFKA_ADVERTISED_LISTENERS: EXTERNAL://localhost:9096,INTERNAL://kafka3:19092
    volumes: [kafka3:/var/lib/highwater]

volumes:
  controller1: {}
  controller2: {}
  controller3: {}
  kafka1: {}
  kafka2: {}
  kafka3: {}
