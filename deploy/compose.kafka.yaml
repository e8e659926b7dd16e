# Two workers that share the tasks of one Kafka broker. See docs/guides/containers.md.
# The broker has no replicas or authentication, and is published on 127.0.0.1:9092 only.
name: mocra-kafka

x-worker: &worker
  image: mocra
  restart: unless-stopped
  stop_grace_period: 40s
  depends_on: { kafka: { condition: service_healthy } }
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true", "seccomp=seccomp.json"]
  ulimits: { memlock: -1, nofile: 65536 }
  environment:
    MOCRA_CHANNEL_CONFIG__KAFKA__BROKERS: kafka:19092
    MOCRA_API: http://127.0.0.1:8080
    MOCRA_API_KEY_FILE: /etc/mocra/keys

x-config: &config ./mocra.toml:/etc/mocra/mocra.toml:ro
x-keys: &keys ./keys:/etc/mocra/keys:ro

services:
  kafka:
    image: apache/kafka:4.0.0
    restart: unless-stopped
    ports: ["127.0.0.1:9092:9092"]
    volumes: ["kafka:/var/lib/kafka/data"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LOG_DIRS: /var/lib/kafka/data
      KAFKA_LISTENERS: INTERNAL://:19092,HOST://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka:19092,HOST://127.0.0.1:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      # The workers create their topics, with the configured number of partitions.
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
    healthcheck:
      test: [CMD, /opt/kafka/bin/kafka-topics.sh, --bootstrap-server, "kafka:19092", --list]
      interval: 10s
      retries: 12

  worker1:
    <<: *worker
    build: { context: .., dockerfile: deploy/Dockerfile }
    hostname: worker1
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["data1:/var/lib/mocra", *config, *keys]

  worker2:
    <<: *worker
    pull_policy: never
    hostname: worker2
    ports: ["127.0.0.1:8082:8080"]
    volumes: ["data2:/var/lib/mocra", *config, *keys]

volumes: { kafka: {}, data1: {}, data2: {} }
