apiVersion: v1
kind: Service
metadata: {{- include "mocra.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  # A paused node is not ready, but its API must stay reachable to resume it.
  # Raft members also need each other's DNS names before any of them is ready.
  publishNotReadyAddresses: true
  selector: {{- include "mocra.selector" . | nindent 4 }}
  ports:
    - { name: http, port: 8080, targetPort: http }
    {{- if .Values.raft.enabled }}
    - { name: raft, port: 7000, targetPort: raft }
    {{- end }}
