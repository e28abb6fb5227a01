apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "steadfast.name" . }}
  labels: {{- include "steadfast.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "steadfast.nodeLabels" . | nindent 6 }}
