apiVersion: v1
kind: ConfigMap
metadata: {{- include "mocra.metadata" . | nindent 2 }}
data:
  mocra.toml: |
    {{- .Values.config | nindent 4 }}
  {{- if .Values.raft.enabled }}
  peers: {{ include "mocra.peers" . }}
  {{- end }}
  {{- if or .Values.raft.enabled (include "mocra.needsKeysJob" .) }}
  {{- (.Files.Glob "scripts/*").AsConfig | nindent 2 }}
  {{- end }}
