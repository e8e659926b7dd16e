{{/* The pod template of a node. */}}
{{- define "mocra.pod" -}}
{{- $nats := .Values.nats | default dict -}}
metadata:
  labels: {{- include "mocra.selector" . | nindent 4 }}
  annotations:
    checksum/config: {{ sha256sum .Values.config }}
    checksum/keys: {{ sha256sum .Values.keys }}
spec:
  # On SIGTERM the node drains for up to 25 s, or 30 s with shards. Leaving a cluster may take 60 s more.
  terminationGracePeriodSeconds: {{ if .Values.raft.enabled }}100{{ else }}40{{ end }}
  automountServiceAccountToken: false
  enableServiceLinks: false
  # The user of the image.
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {{- toYaml .Values.seccompProfile | nindent 6 }}
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if and .Values.raft.enabled (not (hasKey .Values.podSpec "affinity")) }}
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {{- include "mocra.selector" . | nindent 16 }}
  {{- end }}
  {{- if not (or .Values.raft.enabled (hasKey .Values.podSpec "dnsConfig")) }}
  # With the default of 5, each listed domain is first looked up in every search domain. Raft members keep
  # that, so that finding each other never waits for a resolver outside the cluster.
  dnsConfig:
    options:
      - {name: ndots, value: "1"}
  {{- end }}
  {{- with .Values.podSpec }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  containers:
    - name: node
      image: {{ include "mocra.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      env:
        # These override mocra.toml, because the rest of this template depends on them.
        - { name: MOCRA_NODE__DATA_DIR, value: /var/lib/mocra }
        - { name: MOCRA_API__PORT, value: "8080" }
        - { name: MOCRA_API__API_KEY_FILE, value: /etc/mocra/keys }
        # For kubectl exec … -- mocra top.
        - { name: MOCRA_API, value: "http://127.0.0.1:8080" }
        - { name: MOCRA_API_KEY_FILE, value: /etc/mocra/keys }
        {{- if .Values.raft.enabled }}
        {{- include "mocra.raftEnv" . | nindent 8 }}
        {{- end }}
        {{- if .Values.kafka.brokers }}
        {{- include "mocra.kafkaEnv" . | nindent 8 }}
        {{- end }}
        {{- if $nats.url }}
        {{- include "mocra.natsEnv" $nats | nindent 8 }}
        {{- end }}
        {{- with .Values.env }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - { name: http, containerPort: 8080 }
        {{- if .Values.raft.enabled }}
        - { name: raft, containerPort: 7000 }
        {{- end }}
      startupProbe: { httpGet: { path: /live, port: http }, periodSeconds: 2, failureThreshold: 150 }
      livenessProbe: { httpGet: { path: /live, port: http }, timeoutSeconds: 5, failureThreshold: 6 }
      {{- if .Values.raft.enabled }}
      readinessProbe: { exec: { command: [sh, /etc/mocra/raft.sh, ready] }, timeoutSeconds: 10 }
      lifecycle:
        preStop: { exec: { command: [timeout, "60", sh, /etc/mocra/raft.sh, leave] } }
      {{- else }}
      readinessProbe: { httpGet: { path: /ready, port: http }, timeoutSeconds: 5 }
      {{- end }}
      resources: {{- toYaml .Values.resources | nindent 8 }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: { drop: [ALL] }
      volumeMounts:
        - { name: data, mountPath: /var/lib/mocra }
        - { name: config, mountPath: /etc/mocra, readOnly: true }
        - { name: tmp, mountPath: /tmp }
        {{- if .Values.moduleSecrets }}
        - { name: secrets, mountPath: /run/secrets, readOnly: true }
        {{- end }}
  volumes:
    # Backups and saved files pass through it on their way to S3, and lists on their way from there.
    - name: tmp
      emptyDir: { sizeLimit: {{ .Values.storage.size }} }
    - name: config
      projected:
        defaultMode: 0440
        sources:
          - configMap: { name: {{ include "mocra.name" . }} }
          - secret:
              name: {{ include "mocra.keysSecret" . }}
              items: [{ key: keys, path: keys }]
          {{- if .Values.raft.enabled }}
          - secret:
              name: {{ required "raft.enabled needs raft.tlsSecret" .Values.raft.tlsSecret }}
          {{- if not .Values.raft.manualRemoval }}
          {{- include "mocra.kubernetesCredentials" . | nindent 10 }}
          {{- end }}
          {{- end }}
          {{- with .Values.kafka.caSecret }}
          - secret: { name: {{ . }}, items: [{ key: ca.pem, path: kafka-ca.pem }] }
          {{- end }}
          {{- with .Values.kafka.saslSecret }}
          - secret: { name: {{ . }}, items: [{ key: password, path: kafka-password }] }
          {{- end }}
          {{- with $nats.caSecret }}
          - secret: { name: {{ quote . }}, items: [{ key: ca.pem, path: nats-ca.pem }] }
          {{- end }}
          {{- with $nats.userSecret }}
          - secret: { name: {{ quote . }}, items: [{ key: password, path: nats-password }] }
          {{- end }}
          {{- with $nats.tokenSecret }}
          - secret: { name: {{ quote . }}, items: [{ key: token, path: nats-token }] }
          {{- end }}
    {{- with .Values.moduleSecrets }}
    - name: secrets
      secret: { secretName: {{ . }}, defaultMode: 0440 }
    {{- end }}
    {{- if .Values.stateless }}
    - name: data
      emptyDir: { sizeLimit: {{ .Values.storage.size }} }
    {{- end }}
{{- end }}

{{/* Sources of a projected volume at /etc/mocra, for scripts/kubernetes.sh. */}}
{{- define "mocra.kubernetesCredentials" -}}
- serviceAccountToken: { path: kubernetes-token }
- configMap: { name: kube-root-ca.crt, items: [{ key: ca.crt, path: kubernetes-ca.pem }] }
{{- end }}
