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
labels:
  {{- include "mocra.selector" . | nindent 2 }}
  app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "mocra.image" -}}
"{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
{{- end }}

{{- define "mocra.keysSecret" -}}
{{ .Values.existingSecret | default (include "mocra.name" .) }}
{{- end }}

{{/* The DNS suffix of the pods. */}}
{{- define "mocra.domain" -}}
{{ include "mocra.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The pods' DNS names, separated by spaces. */}}
{{- define "mocra.hosts" -}}
{{- range $index := until (int .Values.replicas) }}
{{- if $index }} {{ end }}{{ include "mocra.name" $ }}-{{ $index }}.{{ include "mocra.domain" $ }}
{{- end }}
{{- end }}
