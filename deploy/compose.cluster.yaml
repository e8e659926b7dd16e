# A Raft cluster of three nodes, with their APIs on 127.0.0.1:8081 to 8083. See docs/guides/containers.md.
name: mocra-cluster

x-node: &node
  image: mocra
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 40s
  depends_on: { certs: { condition: service_completed_successfully } }
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true", "seccomp=seccomp.json"]
  ulimits: { memlock: -1, nofile: 65536 }

x-config: &config ./mocra.toml:/etc/mocra/mocra.toml:ro
x-keys: &keys ./keys:/etc/mocra/keys:ro
x-tls: &tls tls:/etc/mocra/tls:ro

# Every node has peers, so a node that loses its volume rejoins and cannot found a second cluster.
x-environment: &environment
  MOCRA_RAFT__ADDR: 0.0.0.0:7000
  MOCRA_RAFT__PEERS: node1:7000,node2:7000,node3:7000
  MOCRA_RAFT__TLS_CA: /etc/mocra/tls/ca.pem
  MOCRA_CACHE__BACKEND: raft_rocksdb
  MOCRA_API: http://127.0.0.1:8080
  MOCRA_API_KEY_FILE: /etc/mocra/keys

services:
  # Creates the certificates at the first start. --cluster must be the `name` in mocra.toml.
  certs:
    build: { context: .., dockerfile: deploy/Dockerfile }
    image: mocra
    entrypoint: [sh, -c]
    command: ["test -e node3.key || mocra cluster certs --dir . --cluster mocra node1 node2 node3"]
    volumes: ["tls:/var/lib/mocra"]

  node1:
    <<: *node
    hostname: node1
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["data1:/var/lib/mocra", *config, *keys, *tls]
    environment:
      <<: *environment
      MOCRA_RAFT__ADVERTISE: node1:7000
      MOCRA_RAFT__TLS_CERT: /etc/mocra/tls/node1.pem
      MOCRA_RAFT__TLS_KEY: /etc/mocra/tls/node1.key

  node2:
    <<: *node
    hostname: node2
    ports: ["127.0.0.1:8082:8080"]
    volumes: ["data2:/var/lib/mocra", *config, *keys, *tls]
    environment:
      <<: *environment
      MOCRA_RAFT__ADVERTISE: node2:7000
      MOCRA_RAFT__TLS_CERT: /etc/mocra/tls/node2.pem
      MOCRA_RAFT__TLS_KEY: /etc/mocra/tls/node2.key

  node3:
    <<: *node
    hostname: node3
    ports: ["127.0.0.1:8083:8080"]
    volumes: ["data3:/var/lib/mocra", *config, *keys, *tls]
    environment:
      <<: *environment
      MOCRA_RAFT__ADVERTISE: node3:7000
      MOCRA_RAFT__TLS_CERT: /etc/mocra/tls/node3.pem
      MOCRA_RAFT__TLS_KEY: /etc/mocra/tls/node3.key

  # Founds the cluster. At later starts `init` is refused, because the nodes already have one.
  init:
    image: mocra
    pull_policy: never
    depends_on:
      node1: { condition: service_healthy }
      node2: { condition: service_healthy }
      node3: { condition: service_healthy }
    entrypoint: [sh, -c]
    command: ["mocra cluster init; mocra cluster wait-healthy --nodes 3"]
    volumes: [*keys]
    environment: { MOCRA_API: "http://node1:8080", MOCRA_API_KEY_FILE: /etc/mocra/keys }

volumes: { data1: {}, data2: {}, data3: {}, tls: {} }
