{{- if (.Values.follow).enabled }}
{{- $name := printf "%s-follow" (include "steadfast.name" .) }}
{{- $follow := .Values.follow }}
{{- if not $follow.into }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}
  labels: {{- include "steadfast.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec: {{- include "steadfast.claim" $follow.storage | nindent 2 }}
---
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "steadfast.labels" . | nindent 4 }}
spec:
  replicas: 1
  # Only one pod can mount the volume. The cluster keeps its log until the new pod asks.
  strategy:
    type: Recreate
  selector:
    matchLabels: {{- include "steadfast.followLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "steadfast.followLabels" . | nindent 8 }}
    spec:
      {{- include "steadfast.pod" . | nindent 6 }}
      {{- with $follow.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      containers:
        - name: follow
          {{- include "steadfast.container" . | nindent 10 }}
          args:
            - backup
            - --follow
            - {{ printf "--into=%s" ($follow.into | default "/backups/steadfast") | quote }}
            - --backup-every={{ $follow.backupEvery }}
            - --keep-last={{ int $follow.keepLast }}
            - --keep-daily={{ int $follow.keepDaily }}
            - --keep-weekly={{ int $follow.keepWeekly }}
            - {{ printf "--metrics-address=%s:8234" (.Values.listenHost | default "0.0.0.0") | quote }}
            {{- if $follow.encryptionSecret }}
            - --encryption-key-file=/encryption/key
            {{- end }}
            {{- include "steadfast.clientArgs" . | nindent 12 }}
          env:
            {{- if $follow.caConfigMap }}
            - { name: SSL_CERT_FILE, value: /store-ca/ca.crt }
            {{- end }}
            {{- with $follow.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with $follow.secret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          ports:
            - { name: metrics, containerPort: 8234 }
          resources: {{ toJson $follow.resources }}
          volumeMounts:
            {{- if not $follow.into }}
            - { name: backups, mountPath: /backups }
            {{- end }}
            {{- if $follow.encryptionSecret }}
            - { name: encryption, mountPath: /encryption, readOnly: true }
            {{- end }}
            {{- if $follow.caConfigMap }}
            - { name: store-ca, mountPath: /store-ca, readOnly: true }
            {{- end }}
            {{- include "steadfast.clientMounts" . | nindent 12 }}
      volumes:
        {{- if not $follow.into }}
        - name: backups
          persistentVolumeClaim:
            claimName: {{ $name }}
        {{- end }}
        {{- with $follow.encryptionSecret }}
        - name: encryption
          secret: { secretName: {{ quote . }}, defaultMode: 0440 }
        {{- end }}
        {{- with $follow.caConfigMap }}
        - name: store-ca
          configMap: { name: {{ quote . }} }
        {{- end }}
        {{- include "steadfast.clientVolumes" . | nindent 8 }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels:
    {{- include "steadfast.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels: {{- include "steadfast.followLabels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      relabelings:
        # The alerts take each job that begins with `follow-steadfast` as a continuous backup.
        - targetLabel: job
          replacement: follow-steadfast/{{ .Release.Namespace }}/{{ .Release.Name }}
{{- end }}
{{- end }}
