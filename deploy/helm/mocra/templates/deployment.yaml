{{- if .Values.stateless }}
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "mocra.metadata" . | nindent 2 }}
spec:
  {{- if not (or .Values.keda.enabled (.Values.autoscaling).enabled) }}
  replicas: {{ .Values.replicas }}
  {{- end }}
  selector:
    matchLabels: {{- include "mocra.selector" . | nindent 6 }}
  template: {{- include "mocra.pod" . | nindent 4 }}
{{- end }}
