{{- if .Values.raft.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "mocra.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "mocra.selector" . | nindent 6 }}
{{- if .Release.IsInstall }}
---
# Founds the cluster. It is not a post-install hook, because `helm install --wait` runs hooks only once the
# pods are ready, and they are not ready without a cluster.
apiVersion: batch/v1
kind: Job
metadata: {{- include "mocra.metadata" . | nindent 2 }}
spec:
  # The pod has none of the nodes' labels, so that the Service and the disruption budget ignore it.
  template:
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        fsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.podSpec }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
      containers:
        - name: init
          image: {{ include "mocra.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [sh, -c]
          # `init` is refused if a peer already has a cluster, as after a reinstall, so all peers must be up.
          args:
            - |
              for host in {{ include "mocra.hosts" . }}; do
                until mocra cluster status --api "http://$host:8080"; do sleep 2; done
              done
              mocra cluster init
              mocra cluster wait-healthy --nodes {{ .Values.replicas }} --timeout 120
          env:
            - name: MOCRA_API
              value: http://{{ include "mocra.name" . }}-0.{{ include "mocra.domain" . }}:8080
            - { name: MOCRA_API_KEY_FILE, value: /etc/mocra/keys }
          resources: { requests: { cpu: 10m, memory: 32Mi }, limits: { memory: 128Mi } }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts: [{ name: keys, mountPath: /etc/mocra, readOnly: true }]
      volumes:
        - name: keys
          secret: { secretName: {{ include "mocra.keysSecret" . }}, defaultMode: 0440 }
{{- end }}
{{- end }}
