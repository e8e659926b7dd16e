{{- /* KEDA owns an autoscaler of its own, and refuses a workload that has another. */}}
{{- if and (.Values.autoscaling).enabled (not .Values.keda.enabled) }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {{- include "mocra.metadata" . | nindent 2 }}
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: {{ include "mocra.workloadKind" . }}, name: {{ include "mocra.name" . }} }
  minReplicas: {{ .Values.autoscaling.minReplicas | default 1 }}
  maxReplicas: {{ .Values.autoscaling.maxReplicas | default 12 }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: { type: Utilization, averageUtilization: {{ .Values.autoscaling.cpuUtilization | default 70 }} }
{{- end }}
