{{- if .Values.keda.enabled }}
{{- $kafka := .Values.kafka }}
{{- if .Values.raft.enabled }}{{ fail "keda.enabled excludes raft.enabled: scaling in would lose the quorum" }}{{ end }}
{{- if not $kafka.brokers }}{{ fail "keda.enabled needs kafka.brokers" }}{{ end }}
{{- /* Top-level keys precede the tables in TOML, so the first `name` is the node's. */}}
{{- $name := regexFind "(?m)^\\s*name\\s*=\\s*[\"'][a-z0-9_-]+" .Values.config | regexFind "[a-z0-9_-]+$" }}
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {{- include "mocra.metadata" . | nindent 2 }}
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: StatefulSet, name: {{ include "mocra.name" . }} }
  minReplicaCount: {{ .Values.keda.minReplicas }}
  maxReplicaCount: {{ .Values.keda.maxReplicas }}
  triggers:
    - type: kafka
      metadata:
        bootstrapServers: {{ join "," $kafka.brokers | quote }}
        topic: {{ required "keda.enabled needs a name in config" $name }}.task
        consumerGroup: {{ .Values.keda.consumerGroup | default $name | quote }}
        lagThreshold: {{ int .Values.keda.lagThreshold | quote }}
        offsetResetPolicy: earliest
        tls: {{ ternary "enable" "disable" $kafka.tls }}
        {{- if $kafka.saslSecret }}
        {{- $mechanisms := dict "PLAIN" "plaintext" "SCRAM-SHA-256" "scram_sha256" "SCRAM-SHA-512" "scram_sha512" }}
        sasl: {{ index $mechanisms $kafka.saslMechanism | required "kafka.saslMechanism is unknown" }}
        {{- end }}
{{- if or $kafka.saslSecret $kafka.caSecret }}
      authenticationRef: { name: {{ include "mocra.name" . }} }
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
