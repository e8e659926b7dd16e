{{/* The name of every object. At most 52 characters: a pod label adds 11 and is limited to 63. */}}
{{- define "mocra.name" -}}
{{- $name := printf "%s-%s" .Release.Name .Chart.Name }}
{{- if contains .Chart.Name .Release.Name }}{{ $name = .Release.Name }}{{ end }}
{{- trunc 52 $name | trimSuffix "-" }}
{{- end }}

{{/* Selector labels for the node's pod. They must never change. */}}
{{- define "mocra.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "mocra.metadata" -}}
name: {{ include "mocra.name" . }}
{{ include "mocra.labels" . }}
{{- end }}

{{- define "mocra.labels" -}}
labels:
  {{- include "mocra.selector" . | nindent 2 }}
  app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* Helm reads a number in a values file as a float, which prints as 2.0261229e+07. */}}
{{- define "mocra.image" -}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion }}
{{- if kindIs "float64" $tag }}
{{- if ge $tag 1e15 }}{{ fail "image.tag has too many digits for a number: put it in quotes" }}{{ end }}
{{- if eq $tag (floor $tag) }}{{ $tag = int64 $tag }}{{ end }}
{{- end -}}
"{{ .Values.image.repository }}:{{ $tag }}"
{{- end }}

{{- define "mocra.keysSecret" -}}
{{ .Values.existingSecret | default (include "mocra.name" .) }}
{{- end }}

{{/* The DNS suffix of the pods. */}}
{{- define "mocra.domain" -}}
{{ include "mocra.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The pods' Raft addresses, separated by commas. */}}
{{- define "mocra.peers" -}}
{{- range $index := until (int (max 1 .Values.replicas)) }}
{{- if $index }},{{ end }}{{ include "mocra.name" $ }}-{{ $index }}.{{ include "mocra.domain" $ }}:7000
{{- end }}
{{- end }}

{{- define "mocra.workloadKind" -}}
{{ if .Values.stateless }}Deployment{{ else }}StatefulSet{{ end }}
{{- end }}

{{/* The node's `name`: from `env`, or else from the part of mocra.toml before its first table. */}}
{{- define "mocra.configName" -}}
{{- $top := regexSplit "(?m)^\\s*\\[" .Values.config 2 | first }}
{{- $name := regexFind "(?m)^\\s*[\"']?name[\"']?\\s*=\\s*[\"']+[a-z0-9_-]+" $top | regexFind "[a-z0-9_-]+$" }}
{{- range .Values.env }}{{ if eq .name "MOCRA_NAME" }}{{ $name = .value }}{{ end }}{{ end }}
{{- required "keda.enabled needs a top-level name in config" $name }}
{{- end }}

{{/* KEDA runs in another namespace, where the bare name of a Service in HOST:PORT does not resolve. */}}
{{- define "mocra.qualified" -}}
{{- regexReplaceAll "(^|,)([A-Za-z0-9-]+):" .addresses (printf "${1}${2}.%s.svc:" .namespace) }}
{{- end }}

{{/* True if the chart cannot see the cluster, as in `helm template`, and has to leave the key to a Job. */}}
{{- define "mocra.needsKeysJob" -}}
{{- if not (or .Values.existingSecret .Values.keys) }}
{{- if not (lookup "v1" "Secret" .Release.Namespace "") }}true{{ end }}
{{- end }}
{{- end }}
