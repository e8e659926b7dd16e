{{- if .Values.keda.enabled }}
{{- $keda := .Values.keda }}
{{- $kafka := .Values.kafka }}
{{- $name := include "mocra.configName" . }}
{{- $threshold := int $keda.lagThreshold | quote }}
{{- $authenticates := and $kafka.brokers (not $keda.prometheusAddress) (or $kafka.saslSecret $kafka.caSecret) }}
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {{- include "mocra.metadata" . | nindent 2 }}
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: {{ include "mocra.workloadKind" . }}, name: {{ include "mocra.name" . }} }
  minReplicaCount: {{ $keda.minReplicas }}
  maxReplicaCount: {{ $keda.maxReplicas }}
  triggers:
    {{- if $keda.prometheusAddress }}
    {{- if lt (int $keda.minReplicas) 1 }}
    {{- fail "keda.prometheusAddress needs keda.minReplicas of 1 or more: the workers export the metric" }}
    {{- end }}
    {{- $series := printf "mocra_queue_lag{namespace=%q,topic=\"%s.task\"}" .Release.Namespace $name }}
    - type: prometheus
      metadata:
        serverAddress: {{ regexReplaceAll "//([A-Za-z0-9-]+)([:/]|$)" $keda.prometheusAddress (printf "//${1}.%s.svc${2}" .Release.Namespace) | quote }}
        # Every worker reports every partition.
        query: {{ $keda.prometheusQuery | default (printf "sum(max by (partition) (%s))" $series) | quote }}
        threshold: {{ $threshold }}
        # Workers that cannot reach the broker report nothing, which must not read as an empty queue.
        ignoreNullValues: "false"
    {{- else if $kafka.brokers }}
    - type: kafka
      metadata:
        bootstrapServers: {{ include "mocra.qualified" (dict "addresses" (join "," $kafka.brokers) "namespace" .Release.Namespace) | quote }}
        topic: {{ $name }}.task
        consumerGroup: {{ $keda.consumerGroup | default $name | quote }}
        lagThreshold: {{ $threshold }}
        offsetResetPolicy: earliest
        tls: {{ ternary "enable" "disable" $kafka.tls }}
        {{- if $kafka.saslSecret }}
        {{- $mechanisms := dict "PLAIN" "plaintext" "SCRAM-SHA-256" "scram_sha256" "SCRAM-SHA-512" "scram_sha512" }}
        sasl: {{ index $mechanisms $kafka.saslMechanism | required "kafka.saslMechanism is unknown" }}
        {{- end }}
      {{- if $authenticates }}
      authenticationRef: { name: {{ include "mocra.name" . }} }
      {{- end }}
    {{- else if (.Values.nats).url }}
    {{- $endpoint := required "keda.enabled on NATS needs keda.natsMonitoring or keda.prometheusAddress" $keda.natsMonitoring }}
    {{- /* mocra doubles the underscores in the names of streams and consumers. */}}
    {{- $consumer := replace "_" "__" $name }}
    - type: nats-jetstream
      metadata:
        natsServerMonitoringEndpoint: {{ include "mocra.qualified" (dict "addresses" $endpoint "namespace" .Release.Namespace) | quote }}
        account: {{ $keda.natsAccount | default "$G" | quote }}
        stream: {{ $keda.natsStream | default (printf "%s_task" $consumer) | quote }}
        consumer: {{ quote $consumer }}
        lagThreshold: {{ $threshold }}
    {{- end }}
    {{- if (.Values.autoscaling).enabled }}
    - type: cpu
      metricType: Utilization
      metadata: { value: {{ .Values.autoscaling.cpuUtilization | default 70 | quote }} }
    {{- end }}
{{- if $authenticates }}
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata: {{- include "mocra.metadata" . | nindent 2 }}
spec:
  secretTargetRef:
    {{- with $kafka.saslSecret }}
    - { parameter: username, name: {{ . }}, key: username }
    - { parameter: password, name: {{ . }}, key: password }
    {{- end }}
    {{- with $kafka.caSecret }}
    - { parameter: ca, name: {{ . }}, key: ca.pem }
    {{- end }}
{{- end }}
{{- end }}
