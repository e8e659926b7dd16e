apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "mocra.metadata" . | nindent 2 }}
spec:
  {{- if not .Values.keda.enabled }}
  replicas: {{ .Values.replicas }}
  {{- end }}
  # OrderedReady updates only ready pods, and a paused or failing node never becomes ready.
  # Raft members also become ready only together.
  podManagementPolicy: Parallel
  serviceName: {{ include "mocra.name" . }}
  selector:
    matchLabels: {{- include "mocra.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "mocra.selector" . | nindent 8 }}
      annotations:
        checksum/config: {{ sha256sum .Values.config }}
        checksum/keys: {{ sha256sum .Values.keys }}
    spec:
      # On SIGTERM the node drains for up to 25 s, or 30 s with shards.
      terminationGracePeriodSeconds: 40
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The user of the image.
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {{- toYaml .Values.seccompProfile | nindent 10 }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if and .Values.raft.enabled (not (hasKey .Values.podSpec "affinity")) }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "mocra.selector" . | nindent 20 }}
      {{- end }}
      {{- with .Values.podSpec }}
      {{- toYaml . | nindent 6 }}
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
            {{- include "mocra.raftEnv" . | nindent 12 }}
            {{- end }}
            {{- if .Values.kafka.brokers }}
            {{- include "mocra.kafkaEnv" . | nindent 12 }}
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: http, containerPort: 8080 }
            {{- if .Values.raft.enabled }}
            - { name: raft, containerPort: 7000 }
            {{- end }}
          startupProbe: { httpGet: { path: /live, port: http }, periodSeconds: 2, failureThreshold: 150 }
          livenessProbe: { httpGet: { path: /live, port: http }, timeoutSeconds: 5, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /ready, port: http }, timeoutSeconds: 5 }
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/mocra }
            - { name: config, mountPath: /etc/mocra, readOnly: true }
            {{- if .Values.moduleSecrets }}
            - { name: secrets, mountPath: /run/secrets, readOnly: true }
            {{- end }}
      volumes:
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
              {{- end }}
              {{- with .Values.kafka.caSecret }}
              - secret: { name: {{ . }}, items: [{ key: ca.pem, path: kafka-ca.pem }] }
              {{- end }}
              {{- with .Values.kafka.saslSecret }}
              - secret: { name: {{ . }}, items: [{ key: password, path: kafka-password }] }
              {{- end }}
        {{- with .Values.moduleSecrets }}
        - name: secrets
          secret: { secretName: {{ . }}, defaultMode: 0440 }
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ .Values.storage.size }} } }
