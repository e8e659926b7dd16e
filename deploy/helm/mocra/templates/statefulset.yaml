{{- if not .Values.stateless }}
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "mocra.metadata" . | nindent 2 }}
spec:
  {{- if not (or .Values.keda.enabled (.Values.autoscaling).enabled) }}
  replicas: {{ .Values.replicas }}
  {{- end }}
  # OrderedReady updates only ready pods, and a paused or failing node never becomes ready.
  # Raft members also become ready only together.
  podManagementPolicy: Parallel
  serviceName: {{ include "mocra.name" . }}
  selector:
    matchLabels: {{- include "mocra.selector" . | nindent 6 }}
  template: {{- include "mocra.pod" . | nindent 4 }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ .Values.storage.size }} } }
{{- end }}
