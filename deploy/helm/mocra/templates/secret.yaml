{{- if not .Values.existingSecret }}
{{- $new := randAlphaNum 48 | b64enc }}
{{- $old := lookup "v1" "Secret" .Release.Namespace (include "mocra.name" .) }}
apiVersion: v1
kind: Secret
metadata: {{- include "mocra.metadata" . | nindent 2 }}
data:
  # Upgrades preserve the key generated at install time.
  keys: {{ .Values.keys | b64enc | default (dig "data" "keys" $new $old) }}
{{- end }}
