# For clients: ready nodes only.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "steadfast.name" . }}
  labels: {{- include "steadfast.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "steadfast.nodeLabels" . | nindent 4 }}
  ports:
    - { name: grpc, port: 7233, targetPort: grpc }
    {{- if or (eq .Values.service.type "ClusterIP") .Values.service.exposeHttp }}
    - { name: http, port: 8233, targetPort: http }
    {{- end }}
---
# Gives each node its host name.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "steadfast.name" . }}-nodes
  labels: {{- include "steadfast.nodeLabels" . | nindent 4 }}
spec:
  clusterIP: None
  # Nodes must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{- include "steadfast.nodeLabels" . | nindent 4 }}
  ports:
    - { name: grpc, port: 7233, targetPort: grpc }
    - { name: raft, port: 7234, targetPort: raft }
    - { name: http, port: 8233, targetPort: http }
