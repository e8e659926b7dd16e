{{- if not .Values.existingSecret }}
{{- $name := include "mocra.name" . }}
apiVersion: v1
kind: Secret
metadata: {{- include "mocra.metadata" . | nindent 2 }}
{{- if not (include "mocra.needsKeysJob" .) }}
{{- $new := randAlphaNum 48 | b64enc }}
{{- $old := lookup "v1" "Secret" .Release.Namespace $name }}
data:
  # Upgrades preserve the key generated at install time.
  keys: {{ .Values.keys | b64enc | default (dig "data" "keys" $new $old) }}
{{- else }}
---
# A key made here would differ at every rendering, so a Job fills the Secret once. The nodes wait for it.
{{- $account := printf "%s-keys" $name }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account }}
  {{- include "mocra.labels" . | nindent 2 }}
---
{{- $rule := printf "{ apiGroups: [''], resources: [secrets], resourceNames: [%s], verbs: [get, patch] }" $name }}
{{ include "mocra.role" (dict "root" . "name" $account "serviceAccount" $account "rule" $rule) }}
---
{{- $job := dict "root" . "command" (list "sh" "/etc/mocra/keys.sh") "serviceAccount" $account }}
{{- $job = set $job "env" (printf "- { name: SECRET_PATH, value: /api/v1/namespaces/%s/secrets/%s }" .Release.Namespace $name) }}
{{ include "mocra.job" (set $job "sources" (include "mocra.kubernetesCredentials" .)) }}
{{- end }}
{{- end }}
