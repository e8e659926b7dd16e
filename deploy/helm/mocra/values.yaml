image:
  repository: mocra             # the image built from deploy/Dockerfile
  tag: ""                       # defaults to the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []            # such as [{ name: registry }]

# mocra.toml. The chart overrides the data directory, port and key file. A change restarts the node.
config: |
  name = "mocra"

  # A node needs at least one module. Without `cron`, it runs only when dispatched through the API.
  [[modules]]
  name = "titles"
  start = ["https://docs.example.org/"]
  [[modules.nodes]]
  key = "page"
  fields = { title = { css = "h1", required = true } }
  follow = ["css:a"]

# More than one needs Raft or a broker. Otherwise the nodes are independent, and each runs every schedule.
replicas: 1

# Makes the replicas one service. Use 3 or 5. See docs/guides/cluster.md.
raft:
  enabled: false
  tlsSecret: ""                 # an existing Secret with ca.pem, and POD.pem and POD.key for each pod

# Makes the replicas share the tasks of a Kafka topic. See docs/guides/queues.md.
kafka:
  brokers: []                   # such as ["kafka:9092"]
  tls: false
  caSecret: ""                  # an existing Secret with ca.pem, for a private CA
  saslSecret: ""                # an existing Secret with `username` and `password`
  saslMechanism: PLAIN          # or SCRAM-SHA-256 or SCRAM-SHA-512

# Scales Kafka workers on the lag of the task topic, in place of `replicas`. Needs KEDA, and excludes Raft.
keda:
  enabled: false
  minReplicas: 1
  maxReplicas: 12               # replicas beyond the topic's partitions would be idle
  lagThreshold: 100             # unfinished tasks per replica
  consumerGroup: ""             # set this if `config` sets channel_config.kafka.group

keys: ""                        # API keys, one per line; if empty, the first install generates one
existingSecret: ""              # or an existing Secret with the API keys under `keys`
moduleSecrets: ""               # an existing Secret whose entries modules read as {{secret.NAME}}
env: []                         # extra variables, e.g. [{ name: https_proxy, value: "http://proxy:3128" }]

storage:
  size: 10Gi                    # for runs and items; an upgrade cannot change it
  className: ""                 # defaults to the cluster's default storage class

resources:
  requests: { cpu: 250m, memory: 256Mi }
  limits: { memory: 1Gi }       # see the sizing advice in docs/guides/operations.md

# RuntimeDefault blocks io_uring, so mocra falls back to epoll. To allow io_uring, copy deploy/seccomp.json
# to /var/lib/kubelet/seccomp/mocra.json on each Kubernetes node and set
# { type: Localhost, localhostProfile: mocra.json }.
seccompProfile:
  type: RuntimeDefault

podSpec: {}                     # extra pod spec fields, such as nodeSelector, affinity, tolerations

# For the Prometheus Operator: a ServiceMonitor, and a PrometheusRule with the alerts in deploy/prometheus.
prometheus:
  enabled: false
  labels: {}                    # labels that your Prometheus selects, such as { release: prometheus }
