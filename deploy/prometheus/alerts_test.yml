# Tests for `promtool test rules`: when the compound alerts fire, and when they must not.
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  # a: no backup succeeds. b: one does every hour.
  - interval: 1m
    input_series:
      - series: mocra_backup_age_seconds{instance="a"}
        values: 0+60x180
      - series: mocra_backup_age_seconds{instance="b"}
        values: 0+60x59 0+60x59 0+60x60
      - series: mocra_backup_interval_seconds{instance="a"}
        values: 3600x180
      - series: mocra_backup_interval_seconds{instance="b"}
        values: 3600x180
    alert_rule_test:
      - eval_time: 125m
        alertname: MocraBackupOld
        exp_alerts: []
      - eval_time: 150m
        alertname: MocraBackupOld
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: a has made no backup for 2h 30m 0s
              runbook: docs/guides/operations.md#mocrabackupold

  # titles: a miss before the first scrape. prices: only old misses. new: a new node with no misses.
  - interval: 1m
    input_series:
      - series: mocra_cron_misfires_total{instance="a", module="titles"}
        values: _x89 1x90
      - series: mocra_cron_misfires_total{instance="a", module="prices"}
        values: 4x180
      - series: mocra_cron_misfires_total{instance="b", module="new"}
        values: _x89 0x90
    alert_rule_test:
      - eval_time: 88m
        alertname: MocraRunMissed
        exp_alerts: []
      - eval_time: 100m
        alertname: MocraRunMissed
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, module: titles }
            exp_annotations:
              summary: titles on a missed a scheduled run
              runbook: docs/guides/operations.md#mocrarunmissed
      - eval_time: 170m
        alertname: MocraRunMissed
        exp_alerts: []

  # a: 40 responses and 20 errors per minute. b: 40 and 1, with an active run. c: a run with no responses.
  - interval: 1m
    input_series:
      - series: mocra_fetch_requests_total{instance="a", module="titles", status_class="2xx"}
        values: 0+40x120
      - series: mocra_fetch_errors_total{instance="a", kind="dns"}
        values: 0+20x120
      - series: mocra_fetch_requests_total{instance="b", module="titles", status_class="2xx"}
        values: 0+40x120
      - series: mocra_fetch_errors_total{instance="b", kind="dns"}
        values: 0+1x120
      - series: mocra_runs{instance="b", state="running"}
        values: 1x120
      - series: mocra_runs{instance="c", state="running"}
        values: 1x120
    alert_rule_test:
      - eval_time: 1h
        alertname: MocraFetchErrors
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: 33.33% of pages are failing on a
              runbook: docs/guides/operations.md#mocrafetcherrors
      - eval_time: 1h
        alertname: MocraStalled
        exp_alerts:
          - exp_labels: { severity: warning, instance: c, state: running }
            exp_annotations:
              summary: c has active runs but receives no responses
              runbook: docs/guides/operations.md#mocrastalled

  # Every fetch has failed since start-up. a: steadily, with no response series. b: before the first scrape.
  # c: with server errors. d recovers after 20 minutes.
  - interval: 1m
    input_series:
      - series: mocra_fetch_errors_total{instance="a", kind="dns"}
        values: 0+20x60
      - series: mocra_fetch_errors_total{instance="b", kind="connect"}
        values: 3x60
      - series: mocra_fetch_errors_total{instance="c", kind="http_5xx"}
        values: 3x60
      - series: mocra_fetch_requests_total{instance="c", module="titles", status_class="5xx"}
        values: 3x60
      - series: mocra_fetch_errors_total{instance="d", kind="connect"}
        values: 3x60
      - series: mocra_fetch_requests_total{instance="d", module="titles", status_class="2xx"}
        values: _x20 1+40x40
    alert_rule_test:
      - eval_time: 10m
        alertname: MocraFetchErrors
        exp_alerts: []
      - eval_time: 30m
        alertname: MocraFetchErrors
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: 100% of pages are failing on a
              runbook: docs/guides/operations.md#mocrafetcherrors
          - exp_labels: { severity: warning, instance: b }
            exp_annotations:
              summary: 100% of pages are failing on b
              runbook: docs/guides/operations.md#mocrafetcherrors
          - exp_labels: { severity: warning, instance: c }
            exp_annotations:
              summary: 100% of pages are failing on c
              runbook: docs/guides/operations.md#mocrafetcherrors

  # The target is down, then disappears from service discovery.
  - interval: 1m
    input_series:
      - series: up{job="mocra", instance="a"}
        values: 1x9 0x9 stale
    alert_rule_test:
      - eval_time: 9m
        alertname: MocraDown
        exp_alerts: []
      - eval_time: 15m
        alertname: MocraDown
        exp_alerts:
          - exp_labels: { severity: critical, job: mocra, instance: a }
            exp_annotations:
              summary: a is unreachable
              runbook: docs/guides/operations.md#mocradown
      - eval_time: 30m
        alertname: MocraDown
        exp_alerts:
          - exp_labels: { severity: critical, job: mocra }
            exp_annotations:
              summary: Every mocra node is unreachable
              runbook: docs/guides/operations.md#mocradown

  # a: failures before the first scrape. b: a new pod with old failures on its disk. c: later failures.
  - interval: 1m
    input_series:
      - series: mocra_runs{instance="a", state="failed"}
        values: 1x90
      - series: mocra_runs{instance="b", state="failed"}
        values: 4x90
      - series: mocra_runs{instance="c", state="failed"}
        values: 0x4 1x85
      - series: mocra_runs_failed_total{instance="a"}
        values: 1x90
      - series: mocra_runs_failed_total{instance="b"}
        values: 0x90
      - series: mocra_runs_failed_total{instance="c"}
        values: 0x4 1x85
      - series: mocra_limits_enforced_total{instance="a", policy="shed"}
        values: 2x90
      - series: mocra_limits_enforced_total{instance="b", policy="shed"}
        values: 0x90
      - series: mocra_limits_enforced_total{instance="c", policy="shed"}
        values: 0x4 1x85
      - series: mocra_dlq_messages{instance="a", queue="titles"}
        values: 50x90
      - series: mocra_dlq_messages{instance="b", queue="titles"}
        values: 50x90
      - series: mocra_dlq_total{instance="a", queue="titles", kind="parse"}
        values: 50x90
    alert_rule_test:
      - eval_time: 10m
        alertname: MocraRunFailed
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, state: failed }
            exp_annotations:
              summary: A run failed on a
              runbook: docs/guides/operations.md#mocrarunfailed
          - exp_labels: { severity: warning, instance: c, state: failed }
            exp_annotations:
              summary: A run failed on c
              runbook: docs/guides/operations.md#mocrarunfailed
      - eval_time: 10m
        alertname: MocraRunsDropped
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, policy: shed }
            exp_annotations:
              summary: a dropped runs because its run queue is full
              runbook: docs/guides/operations.md#mocrarunsdropped
          - exp_labels: { severity: warning, instance: c, policy: shed }
            exp_annotations:
              summary: c dropped runs because its run queue is full
              runbook: docs/guides/operations.md#mocrarunsdropped
      - eval_time: 10m
        alertname: MocraDeadLetters
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: a has 50 more dead letters than an hour ago
              runbook: docs/guides/operations.md#mocradeadletters
      - eval_time: 80m
        alertname: MocraRunFailed
        exp_alerts: []
      - eval_time: 80m
        alertname: MocraRunsDropped
        exp_alerts: []
      - eval_time: 80m
        alertname: MocraDeadLetters
        exp_alerts: []

  # a leads and b follows. c is cut off at minute 10. From minute 30, there is an election every minute.
  - interval: 1m
    input_series:
      - series: mocra_raft_is_leader{instance="a"}
        values: 1x90
      - series: mocra_raft_is_leader{instance="b"}
        values: 0x90
      - series: mocra_raft_has_leader{instance="b"}
        values: 1 1 0 1x87
      - series: mocra_raft_has_leader{instance="c"}
        values: 1x9 0x80
      - series: mocra_raft_peers{instance="a"}
        values: 2x90
      - series: mocra_raft_peers{instance="b"}
        values: 2x90
      - series: mocra_raft_peers_healthy{instance="a"}
        values: 2x9 1x80
      - series: mocra_raft_peers_healthy{instance="b"}
        values: 2x9 1x80
      - series: mocra_raft_term{instance="a"}
        values: 1x29 2+1x6 8x53
      - series: mocra_raft_term{instance="b"}
        values: 1x29 2+1x6 8x53
      - series: mocra_cluster_runs_unplaced{instance="a"}
        values: 4x90
      - series: mocra_cluster_runs_unplaced{instance="b"}
        values: 4x90
    alert_rule_test:
      - eval_time: 2m
        alertname: MocraNoLeader
        exp_alerts: []
      - eval_time: 12m
        alertname: MocraNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, instance: c }
            exp_annotations:
              summary: c has no Raft leader
              runbook: docs/guides/operations.md#mocranoleader
      - eval_time: 12m
        alertname: MocraPeerDown
        exp_alerts: []
      - eval_time: 16m
        alertname: MocraPeerDown
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: a cannot reach 1 of its peers
              runbook: docs/guides/operations.md#mocrapeerdown
      - eval_time: 33m
        alertname: MocraLeaderChanges
        exp_alerts: []
      - eval_time: 40m
        alertname: MocraLeaderChanges
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: The cluster of a had 7 elections in 15 minutes
              runbook: docs/guides/operations.md#mocraleaderchanges
      - eval_time: 50m
        alertname: MocraRunsUnplaced
        exp_alerts: []
      - eval_time: 70m
        alertname: MocraRunsUnplaced
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: 4 runs wait for a node in the cluster of a
              runbook: docs/guides/operations.md#mocrarunsunplaced

  # growing: two nodes report partition 0. draining: a large backlog that shrinks. small: a few tasks.
  - interval: 1m
    input_series:
      - series: mocra_queue_lag{instance="a", topic="growing", partition="0"}
        values: 0+50x60
      - series: mocra_queue_lag{instance="b", topic="growing", partition="0"}
        values: 0+50x60
      - series: mocra_queue_lag{instance="b", topic="growing", partition="1"}
        values: 0+50x60
      - series: mocra_queue_lag{instance="a", topic="draining", partition="0"}
        values: 900000-100x60
      - series: mocra_queue_lag{instance="a", topic="small", partition="0"}
        values: 0+1x60
      - series: mocra_broker_up{instance="a", broker="kafka"}
        values: 1x58 0x1
      - series: mocra_broker_up{instance="b", broker="kafka"}
        values: 1x49 0x10
      - series: mocra_sink_up{instance="a", sink="brief"}
        values: 1x57 0x2
      - series: mocra_sink_up{instance="a", sink="stuck"}
        values: 1x49 0x10
      - series: mocra_shards_unavailable{instance="a"}
        values: 0x58 1x1
      - series: mocra_shards_unavailable{instance="b"}
        values: 0x49 2x10
    alert_rule_test:
      - eval_time: 1h
        alertname: MocraShardUnavailable
        exp_alerts:
          - exp_labels: { severity: critical, instance: b }
            exp_annotations:
              summary: b reports 2 unavailable shards
              runbook: docs/guides/operations.md#mocrashardunavailable
      - eval_time: 1h
        alertname: MocraSinkDown
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, sink: stuck }
            exp_annotations:
              summary: a cannot deliver items to stuck
              runbook: docs/guides/operations.md#mocrasinkdown
      - eval_time: 1h
        alertname: MocraBrokerDown
        exp_alerts:
          - exp_labels: { severity: critical, instance: b, broker: kafka }
            exp_annotations:
              summary: b cannot use its kafka broker
              runbook: docs/guides/operations.md#mocrabrokerdown
      - eval_time: 1h
        alertname: MocraQueueLag
        exp_alerts:
          - exp_labels: { severity: warning, topic: growing }
            exp_annotations:
              summary: growing has a growing backlog of 6k tasks
              runbook: docs/guides/operations.md#mocraqueuelag

  # The CA expires 14 days and one hour after the start, and is replaced after three hours.
  - interval: 1m
    input_series:
      - series: mocra_certificate_expiry_timestamp_seconds{instance="a", key="raft.tls_ca"}
        values: 1213200x180 31536000x60
      - series: mocra_certificate_expiry_timestamp_seconds{instance="a", key="raft.tls_cert"}
        values: 31536000x240
    alert_rule_test:
      - eval_time: 50m
        alertname: MocraCertificateExpiry
        exp_alerts: []
      - eval_time: 70m
        alertname: MocraCertificateExpiry
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, key: raft.tls_ca }
            exp_annotations:
              summary: raft.tls_ca on a has 14 days left
              runbook: docs/guides/operations.md#mocracertificateexpiry
      - eval_time: 200m
        alertname: MocraCertificateExpiry
        exp_alerts: []
