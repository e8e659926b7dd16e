# Alerts for mocra nodes. The runbook of each is the section of its name in docs/guides/operations.md,
# which the package has in /usr/share/doc/mocra.
groups:
  - name: mocra
    rules:
      - alert: MocraDown
        expr: up{job="mocra"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          runbook: docs/guides/operations.md#mocradown

      - alert: MocraRestarts
        expr: changes(mocra_process_start_time_seconds[30m]) >= 3
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has started {{ $value }} times in half an hour"
          runbook: docs/guides/operations.md#mocrarestarts

      # Fetching pauses below store.disk_reserve, which is 1 GiB unless the configuration says otherwise.
      - alert: MocraDiskLow
        expr: mocra_disk_free_bytes < 3 * 2 ^ 30
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left"
          runbook: docs/guides/operations.md#mocradisklow

      - alert: MocraStalled
        expr: |
          mocra_runs{state="running"} > 0
          unless on (instance) sum by (instance) (increase(mocra_fetch_requests_total[30m])) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has runs that go on, and no page is answered"
          runbook: docs/guides/operations.md#mocrastalled

      - alert: MocraFetchErrors
        expr: |
          sum by (instance) (rate(mocra_fetch_errors_total[15m]))
            / (sum by (instance) (rate(mocra_fetch_requests_total[15m]))
              + sum by (instance) (rate(mocra_fetch_errors_total[15m]))) > 0.2
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the pages of {{ $labels.instance }} fail"
          runbook: docs/guides/operations.md#mocrafetcherrors

      - alert: MocraRunFailed
        expr: delta(mocra_runs{state="failed"}[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "A run of {{ $labels.instance }} has failed"
          runbook: docs/guides/operations.md#mocrarunfailed

      # A node that was just started may have a miss in its first look, which increase() alone does not see.
      - alert: MocraRunMissed
        expr: |
          increase(mocra_cron_misfires_total[1h]) > 0
          or (mocra_cron_misfires_total > 0 unless mocra_cron_misfires_total offset 1h)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.module }} on {{ $labels.instance }} did not run at its time"
          runbook: docs/guides/operations.md#mocrarunmissed

      - alert: MocraRunsDropped
        expr: increase(mocra_limits_enforced_total{policy="shed"}[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has dropped runs, since too many wait"
          runbook: docs/guides/operations.md#mocrarunsdropped

      - alert: MocraDeadLetters
        expr: sum without (queue) (delta(mocra_dlq_messages[1h])) > 10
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
          summary: "Somebody tries keys at the API of {{ $labels.instance }}"
          runbook: docs/guides/operations.md#mocrawrongkeys

      - alert: MocraLedgerImbalance
        expr: mocra_ledger_imbalance > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has lost count of URLs: a fault of mocra"
          runbook: docs/guides/operations.md#mocraledgerimbalance
