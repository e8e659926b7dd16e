{{- define "mocra.reconcileEnv" -}}
- name: MOCRA_API
  value: http://{{ include "mocra.name" . }}-0.{{ include "mocra.domain" . }}:8080
- { name: MOCRA_API_KEY_FILE, value: /etc/mocra/keys }
- { name: REPLICAS, value: "{{ .Values.replicas }}" }
{{- include "mocra.scaleEnv" . }}
{{- end }}

{{- define "mocra.reconcileSources" -}}
- secret: { name: {{ include "mocra.keysSecret" . }}, items: [{ key: keys, path: keys }] }
{{- if not .Values.raft.manualRemoval }}
{{ include "mocra.kubernetesCredentials" . }}
{{- end }}
{{- end }}

{{- if .Values.raft.enabled }}
{{- $name := include "mocra.name" . }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "mocra.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "mocra.selector" . | nindent 6 }}
---
# Founds the cluster if there is none, and removes members that were scaled away. It is not a hook, because
# `helm --wait` runs hooks only once the pods are ready, and pod 0 is not ready without a cluster.
{{- $job := dict "root" . "command" (list "sh" "/etc/mocra/raft.sh" "reconcile") }}
{{- $job = set $job "env" (include "mocra.reconcileEnv" .) }}
{{ include "mocra.job" (set $job "sources" (include "mocra.reconcileSources" .)) }}
{{- if not .Values.raft.manualRemoval }}
---
# Lets a stopping pod tell a scale-down from a restart.
{{- $account := (.Values.podSpec).serviceAccountName | default "default" }}
{{- $rule := printf "{ apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [%s], verbs: [get] }" $name }}
{{ include "mocra.role" (dict "root" . "name" $name "serviceAccount" $account "rule" $rule) }}
{{- end }}
{{- end }}
