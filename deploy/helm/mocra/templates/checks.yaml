{{- /* `helm upgrade --reuse-values` omits the defaults of newer values, so no template may rely on those. */}}
{{- $nats := .Values.nats | default dict }}
{{- if and .Values.kafka.brokers $nats.url }}{{ fail "set kafka.brokers or nats.url, not both" }}{{ end }}
{{- if and $nats.userSecret $nats.tokenSecret }}{{ fail "set nats.userSecret or nats.tokenSecret, not both" }}{{ end }}
{{- $modes := dict "stateless" .Values.stateless "keda.enabled" .Values.keda.enabled }}
{{- range $mode, $isOn := set $modes "autoscaling.enabled" (.Values.autoscaling).enabled }}
{{- if and $isOn $.Values.raft.enabled }}
{{- fail (printf "%s excludes raft.enabled: members need their volumes and a stable quorum" $mode) }}
{{- end }}
{{- if and $isOn (not (or $.Values.kafka.brokers $nats.url)) }}
{{- fail (printf "%s needs kafka.brokers or nats.url" $mode) }}
{{- end }}
{{- end }}
{{- if and (.Values.autoscaling).enabled (not (or ((.Values.resources).requests).cpu ((.Values.resources).limits).cpu)) }}
{{- fail "autoscaling.enabled needs resources.requests.cpu" }}
{{- end }}
