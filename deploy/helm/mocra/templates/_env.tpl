{{/* Every pod has peers, so a pod that loses its volume rejoins and cannot found a second cluster. */}}
{{- define "mocra.raftEnv" -}}
- { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
- { name: MOCRA_CRAWLER__NODE_ID, value: "$(POD)" }
- { name: MOCRA_RAFT__ADDR, value: "0.0.0.0:7000" }
- { name: MOCRA_RAFT__ADVERTISE, value: "$(POD).{{ include "mocra.domain" . }}:7000" }
{{- /* From the ConfigMap, so that scaling restarts no pod while others leave. */}}
- name: MOCRA_RAFT__PEERS
  valueFrom: { configMapKeyRef: { name: {{ include "mocra.name" . }}, key: peers } }
- { name: MOCRA_RAFT__TLS_CA, value: /etc/mocra/ca.pem }
- { name: MOCRA_RAFT__TLS_CERT, value: "/etc/mocra/$(POD).pem" }
- { name: MOCRA_RAFT__TLS_KEY, value: "/etc/mocra/$(POD).key" }
{{- include "mocra.scaleEnv" . }}
{{- end }}

{{/* Tells scripts/raft.sh where to read the number of replicas. Without it, no member is removed. */}}
{{- define "mocra.scaleEnv" -}}
{{- if not .Values.raft.manualRemoval }}
- name: SCALE_PATH
  value: /apis/apps/v1/namespaces/{{ .Release.Namespace }}/statefulsets/{{ include "mocra.name" . }}/scale
{{- end }}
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

{{- define "mocra.natsEnv" -}}
- { name: MOCRA_CHANNEL_CONFIG__NATS__URL, value: {{ quote .url }} }
{{- if .tls }}
- { name: MOCRA_CHANNEL_CONFIG__NATS__TLS, value: "true" }
{{- end }}
{{- if .caSecret }}
- { name: MOCRA_CHANNEL_CONFIG__NATS__CA_FILE, value: /etc/mocra/nats-ca.pem }
{{- end }}
{{- if .userSecret }}
- name: MOCRA_CHANNEL_CONFIG__NATS__USERNAME
  valueFrom: { secretKeyRef: { name: {{ quote .userSecret }}, key: username } }
- { name: MOCRA_CHANNEL_CONFIG__NATS__PASSWORD_FILE, value: /etc/mocra/nats-password }
{{- end }}
{{- if .tokenSecret }}
- { name: MOCRA_CHANNEL_CONFIG__NATS__TOKEN_FILE, value: /etc/mocra/nats-token }
{{- end }}
{{- end }}
