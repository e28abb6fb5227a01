apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "steadfast.name" . }}
  labels: {{- include "steadfast.labels" . | nindent 4 }}
data:
  dynamic-config.yaml: | {{- toYaml .Values.dynamicConfig | nindent 4 }}
