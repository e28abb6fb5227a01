{{- if .Values.backup.enabled }}
{{- $name := printf "%s-backup" (include "steadfast.name" .) }}
{{- $hasCertificate := and .Values.tls.enabled .Values.tls.clientSecret }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}
  labels: {{- include "steadfast.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec: {{- include "steadfast.claim" .Values.backup.storage | nindent 2 }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  labels: {{- include "steadfast.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # A backup that hangs must not block all later ones.
      activeDeadlineSeconds: 82800
      template:
        metadata:
          labels:
            {{- include "steadfast.labels" . | nindent 12 }}
            app.kubernetes.io/component: backup
        spec:
          {{- include "steadfast.pod" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "steadfast.container" . | nindent 14 }}
              args:
                - backup
                - --address={{ include "steadfast.host" . }}:7233
                - --into=/backups/steadfast
                - --keep-last={{ int .Values.backup.keepLast }}
                - --keep-daily={{ int .Values.backup.keepDaily }}
                - --keep-weekly={{ int .Values.backup.keepWeekly }}
                {{- if .Values.tls.enabled }}
                - --tls-ca-path=/tls/ca.pem
                {{- end }}
                {{- if $hasCertificate }}
                - --tls-cert-path=/client/tls.crt
                - --tls-key-path=/client/tls.key
                {{- end }}
                {{- if .Values.accessControl.enabled }}
                - --api-key-file=/admin/admin-key
                {{- end }}
              volumeMounts:
                - { name: backups, mountPath: /backups }
                {{- if .Values.tls.enabled }}
                - { name: tls, mountPath: /tls, readOnly: true }
                {{- end }}
                {{- if $hasCertificate }}
                - { name: client, mountPath: /client, readOnly: true }
                {{- end }}
                {{- if .Values.accessControl.enabled }}
                - { name: admin, mountPath: /admin, readOnly: true }
                {{- end }}
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: {{ $name }}
            {{- if .Values.tls.enabled }}
            # The nodes' private keys stay out of this pod.
            - name: tls
              secret:
                secretName: {{ include "steadfast.caSecret" . }}
                items: [{ key: {{ include "steadfast.caKey" . }}, path: ca.pem }]
            {{- end }}
            {{- if $hasCertificate }}
            - name: client
              secret: { secretName: {{ quote .Values.tls.clientSecret }}, defaultMode: 0440 }
            {{- end }}
            {{- if .Values.accessControl.enabled }}
            - name: admin
              secret: { secretName: {{ quote .Values.accessControl.secret }}, defaultMode: 0440 }
            {{- end }}
{{- end }}
