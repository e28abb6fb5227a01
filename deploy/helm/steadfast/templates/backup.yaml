{{- if .Values.backup.enabled }}
{{- $name := printf "%s-backup" (include "steadfast.name" .) }}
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
                - --into=/backups/steadfast
                - --keep-last={{ int .Values.backup.keepLast }}
                - --keep-daily={{ int .Values.backup.keepDaily }}
                - --keep-weekly={{ int .Values.backup.keepWeekly }}
                {{- include "steadfast.clientArgs" . | nindent 16 }}
              volumeMounts:
                - { name: backups, mountPath: /backups }
                {{- include "steadfast.clientMounts" . | nindent 16 }}
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: {{ $name }}
            {{- include "steadfast.clientVolumes" . | nindent 12 }}
{{- end }}
