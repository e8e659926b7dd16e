{{/*
A Job that runs one of the chart's scripts. Takes `root`, `command`, `env` and `sources` as YAML, and
optionally `serviceAccount`. A Job's pod is immutable, so its name has a hash of the pod.
*/}}
{{- define "mocra.job" -}}
{{- $pod := include "mocra.jobPod" . -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "mocra.name" .root }}-{{ sha256sum $pod | trunc 8 }}
  {{- include "mocra.labels" .root | nindent 2 }}
spec:
  # A finished Job would keep `kubectl apply` from running the same one again.
  ttlSecondsAfterFinished: 600
  # The pod has none of the nodes' labels, so that the Service and the disruption budget ignore it.
  template:
    spec: {{- $pod | nindent 6 }}
{{- end }}

{{- define "mocra.jobPod" -}}
{{- $values := .root.Values -}}
{{- $extra := $values.podSpec | default dict -}}
{{- with .serviceAccount }}{{ $extra = set (omit $extra "serviceAccount") "serviceAccountName" . }}{{ end -}}
restartPolicy: OnFailure
automountServiceAccountToken: false
enableServiceLinks: false
# The shell ignores SIGTERM as process 1, and has nothing to save.
terminationGracePeriodSeconds: 1
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  fsGroup: 10001
  seccompProfile: { type: RuntimeDefault }
{{- with $values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $extra }}
{{ toYaml . }}
{{- end }}
containers:
  - name: script
    image: {{ include "mocra.image" .root }}
    imagePullPolicy: {{ $values.image.pullPolicy }}
    command: {{ toJson .command }}
    env: {{- .env | nindent 6 }}
    resources: { requests: { cpu: 10m, memory: 32Mi }, limits: { memory: 128Mi } }
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: { drop: [ALL] }
    volumeMounts: [{ name: config, mountPath: /etc/mocra, readOnly: true }]
volumes:
  - name: config
    projected:
      defaultMode: 0440
      sources:
        - configMap: { name: {{ include "mocra.name" .root }} }
        {{- .sources | nindent 8 }}
{{- end }}

{{/* Grants one rule to a service account. Takes `root`, `name`, `serviceAccount`, and `rule` as YAML. */}}
{{- define "mocra.role" -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .name }}
  {{- include "mocra.labels" .root | nindent 2 }}
rules: [{{ .rule }}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .name }}
  {{- include "mocra.labels" .root | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .name }} }
subjects: [{ kind: ServiceAccount, name: {{ quote .serviceAccount }}, namespace: {{ quote .root.Release.Namespace }} }]
{{- end }}
