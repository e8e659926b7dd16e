image:
  repository: mocra             # the image built from deploy/Dockerfile
  tag: ""                       # defaults to the chart's appVersion; quote a tag such as "1.10"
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
  manualRemoval: false          # if true, a scale-down removes no member, and the chart needs no Role

# Makes the replicas share the tasks of a Kafka topic. See docs/guides/queues.md.
kafka:
  brokers: []                   # such as ["kafka:9092"]
  tls: false
  caSecret: ""                  # an existing Secret with ca.pem, for a private CA
  saslSecret: ""                # an existing Secret with `username` and `password`
  saslMechanism: PLAIN          # or SCRAM-SHA-256 or SCRAM-SHA-512

# Or the tasks of a NATS JetStream subject.
nats:
  url: ""                       # such as nats://nats:4222, or several separated by commas
  tls: false
  caSecret: ""                  # an existing Secret with ca.pem, for a private CA
  userSecret: ""                # an existing Secret with `username` and `password`
  tokenSecret: ""               # or one with `token`

# Runs the workers of a broker as a Deployment without persistent volumes. Needs a network sink.
stateless: false

# Scales workers on CPU use, in place of `replicas`. Excludes Raft. With KEDA, its replica limits apply instead.
autoscaling:
  enabled: false
  minReplicas: 1
  maxReplicas: 12
  cpuUtilization: 70            # percent of resources.requests.cpu

# Scales workers on the backlog of tasks, in place of `replicas`. Needs KEDA, and excludes Raft.
keda:
  enabled: false
  minReplicas: 1
  maxReplicas: 12               # on Kafka, replicas beyond the topic's partitions would be idle
  lagThreshold: 100             # tasks per replica
  # A Prometheus that scrapes the workers, such as http://prometheus.monitoring.svc:9090. KEDA then counts
  # unfinished tasks. Without it KEDA asks the broker, and Kafka also counts finished tasks behind a slow one.
  prometheusAddress: ""
  prometheusQuery: ""           # replaces the default query, which needs the label `namespace`
  consumerGroup: ""             # set this if `config` sets channel_config.kafka.group
  natsMonitoring: ""            # HOST:PORT of the server's HTTP monitoring, such as nats:8222
  natsAccount: $G
  natsStream: ""                # set this if you created the task stream yourself

keys: ""                        # API keys, one per line; if empty, the first install generates one
existingSecret: ""              # or an existing Secret with the API keys under `keys`
moduleSecrets: ""               # an existing Secret whose entries modules read as {{secret.NAME}}
env: []                         # extra variables, e.g. [{ name: https_proxy, value: "http://proxy:3128" }]

storage:
  size: 10Gi                    # for runs and items; an upgrade cannot change a persistent volume
  className: ""                 # defaults to the cluster's default storage class

resources:
  requests: { cpu: 250m, memory: 256Mi }
  limits: { memory: 1Gi }       # sets threads and budgets; see docs/guides/high-volume-node.md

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
