{{/* Every pod has peers, so a pod that loses its volume rejoins and cannot found a second cluster. */}}
{{- define "mocra.raftEnv" -}}
- { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
- { name: MOCRA_CRAWLER__NODE_ID, value: "$(POD)" }
- { name: MOCRA_RAFT__ADDR, value: "0.0.0.0:7000" }
- { name: MOCRA_RAFT__ADVERTISE, value: "$(POD).{{ include "mocra.domain" . }}:7000" }
- { name: MOCRA_RAFT__PEERS, value: "{{ include "mocra.hosts" . | replace " " ":7000," }}:7000" }
- { name: MOCRA_RAFT__TLS_CA, value: /etc/mocra/ca.pem }
- { name: MOCRA_RAFT__TLS_CERT, value: "/etc/mocra/$(POD).pem" }
- { name: MOCRA_RAFT__TLS_KEY, value: "/etc/mocra/$(POD).key" }
{{- end }}

{{- define "mocra.kafkaEnv" -}}
- { name: MOCRA_CHANNEL_CONFIG__KAFKA__BROKERS, value: "{{ join "," .Values.kafka.brokers }}" }
{{- if .Values.kafka.tls }}
- { name: MOCRA_CHANNEL_CONFIG__KAFKA__TLS, value: "true" }
{{- end }}
{{- if .Values.kafka.caSecret }}
- { name: MOCRA_CHANNEL_CONFIG__KAFKA__CA_FILE, value: /etc/mocra/kafka-ca.pem }
{{- end }}
{{- if .Values.kafka.saslSecret }}
- name: MOCRA_CHANNEL_CONFIG__KAFKA__USERNAME
  valueFrom: { secretKeyRef: { name: {{ .Values.kafka.saslSecret }}, key: username } }
- { name: MOCRA_CHANNEL_CONFIG__KAFKA__PASSWORD_FILE, value: /etc/mocra/kafka-password }
- { name: MOCRA_CHANNEL_CONFIG__KAFKA__SASL_MECHANISM, value: {{ .Values.kafka.saslMechanism }} }
{{- end }}
{{- end }}
