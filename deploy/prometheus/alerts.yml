# Alerts for mocra nodes. Each has a runbook section in docs/guides/operations.md,
# which the package installs under /usr/share/doc/mocra.
#
# increase() and delta() miss whatever happened before the first scrape of a series.
# The `unless … offset 1h` clauses cover that case.
groups:
  - name: mocra
    rules:
      - alert: MocraDown
        expr: up{job="mocra"} == 0 or absent(up{job="mocra"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: '{{ or $labels.instance "Every mocra node" }} is unreachable'
          runbook: docs/guides/operations.md#mocradown

      - alert: MocraRestarts
        expr: changes(mocra_process_start_time_seconds[30m]) >= 3
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} restarted {{ $value }} times in 30 minutes"
          runbook: docs/guides/operations.md#mocrarestarts

      # Fetching pauses below store.disk_reserve (default 1 GiB).
      - alert: MocraDiskLow
        expr: mocra_disk_free_bytes < 3 * 2 ^ 30
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of free disk space"
          runbook: docs/guides/operations.md#mocradisklow

      - alert: MocraBackupOld
        expr: mocra_backup_age_seconds > 2 * mocra_backup_interval_seconds
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has made no backup for {{ $value | humanizeDuration }}"
          runbook: docs/guides/operations.md#mocrabackupold

      - alert: MocraStalled
        expr: |
          mocra_runs{state="running"} > 0
          unless on (instance) sum by (instance) (increase(mocra_fetch_requests_total[30m])) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has active runs but receives no responses"
          runbook: docs/guides/operations.md#mocrastalled

      - alert: MocraSinkDown
        expr: mocra_sink_up == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot deliver items to {{ $labels.sink }}"
          runbook: docs/guides/operations.md#mocrasinkdown

      # The first clause is 1 (100%) if every fetch since start-up has failed. The ratio cannot detect that,
      # because mocra_fetch_requests_total has no series until a response arrives.
      - alert: MocraFetchErrors
        expr: |
          (group by (instance) (mocra_fetch_errors_total > 0)
            unless on (instance) mocra_fetch_requests_total{status_class=~"2xx|3xx"} > 0)
          or sum by (instance) (rate(mocra_fetch_errors_total[15m]))
            / (sum by (instance) (rate(mocra_fetch_requests_total[15m]))
              + sum by (instance) (rate(mocra_fetch_errors_total[15m]))) > 0.2
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of pages are failing on {{ $labels.instance }}"
          runbook: docs/guides/operations.md#mocrafetcherrors

      - alert: MocraRunFailed
        expr: |
          delta(mocra_runs{state="failed"}[1h]) > 0
          or (mocra_runs{state="failed"} and ignoring (state) (
            increase(mocra_runs_failed_total[1h]) > 0
            or (mocra_runs_failed_total > 0 unless mocra_runs_failed_total offset 1h)))
        labels: { severity: warning }
        annotations:
          summary: "A run failed on {{ $labels.instance }}"
          runbook: docs/guides/operations.md#mocrarunfailed

      - alert: MocraRunMissed
        expr: |
          increase(mocra_cron_misfires_total[1h]) > 0
          or (mocra_cron_misfires_total > 0 unless mocra_cron_misfires_total offset 1h)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.module }} on {{ $labels.instance }} missed a scheduled run"
          runbook: docs/guides/operations.md#mocrarunmissed

      - alert: MocraRunsDropped
        expr: |
          increase(mocra_limits_enforced_total{policy="shed"}[1h]) > 0
          or (mocra_limits_enforced_total{policy="shed"} > 0 unless mocra_limits_enforced_total offset 1h)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} dropped runs because its run queue is full"
          runbook: docs/guides/operations.md#mocrarunsdropped

      - alert: MocraDeadLetters
        expr: |
          sum without (queue) (delta(mocra_dlq_messages[1h])) > 10
          or (sum without (queue, kind) (mocra_dlq_total unless mocra_dlq_total offset 1h) > 10
            and sum without (queue) (mocra_dlq_messages unless mocra_dlq_messages offset 1h) > 10)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize }} more dead letters than an hour ago"
          runbook: docs/guides/operations.md#mocradeadletters

      - alert: MocraPaused
        expr: mocra_paused == 1
        for: 1d
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.scope }} has been paused on {{ $labels.instance }} for a day"
          runbook: docs/guides/operations.md#mocrapaused

      - alert: MocraWrongKeys
        expr: sum without (method) (rate(mocra_api_auth_total{result="wrong"}[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is receiving requests with invalid API keys"
          runbook: docs/guides/operations.md#mocrawrongkeys

      - alert: MocraCertificateExpiry
        expr: (mocra_certificate_expiry_timestamp_seconds - time()) / 86400 < 14
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.key }} on {{ $labels.instance }} has {{ printf "%.0f" $value }} days left'
          runbook: docs/guides/operations.md#mocracertificateexpiry

      - alert: MocraLedgerImbalance
        expr: mocra_ledger_imbalance > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "URL counts do not balance on {{ $labels.instance }}: this is a bug in mocra"
          runbook: docs/guides/operations.md#mocraledgerimbalance

  # Every member reports on the whole cluster, so most of these use only the leader's series.
  - name: mocra-cluster
    rules:
      - alert: MocraNoLeader
        expr: mocra_raft_has_leader == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no Raft leader"
          runbook: docs/guides/operations.md#mocranoleader

      - alert: MocraPeerDown
        expr: mocra_raft_peers - mocra_raft_peers_healthy > 0 and on (instance) mocra_raft_is_leader == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $value }} of its peers"
          runbook: docs/guides/operations.md#mocrapeerdown

      - alert: MocraLeaderChanges
        expr: changes(mocra_raft_term[15m]) > 5 and on (instance) mocra_raft_is_leader == 1
        labels: { severity: warning }
        annotations:
          summary: "The cluster of {{ $labels.instance }} had {{ $value }} elections in 15 minutes"
          runbook: docs/guides/operations.md#mocraleaderchanges

      - alert: MocraRunsUnplaced
        expr: mocra_cluster_runs_unplaced > 0 and on (instance) mocra_raft_is_leader == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} runs wait for a node in the cluster of {{ $labels.instance }}"
          runbook: docs/guides/operations.md#mocrarunsunplaced

      - alert: MocraShardUnavailable
        expr: mocra_shards_unavailable > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} reports {{ $value }} unavailable shards"
          runbook: docs/guides/operations.md#mocrashardunavailable

      - alert: MocraBrokerDown
        expr: mocra_broker_up == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot use its {{ $labels.broker }} broker"
          runbook: docs/guides/operations.md#mocrabrokerdown

      # Every node reports the lag of all partitions.
      - alert: MocraQueueLag
        expr: |
          sum by (topic) (max by (topic, partition) (mocra_queue_lag)) > 1000
          > sum by (topic) (max by (topic, partition) (mocra_queue_lag offset 15m))
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.topic }} has a growing backlog of {{ $value | humanize }} tasks"
          runbook: docs/guides/operations.md#mocraqueuelag
