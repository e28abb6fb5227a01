{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "steadfast.name" . }}
  labels:
    {{- include "steadfast.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels: {{- include "steadfast.nodeLabels" . | nindent 6 }}
  endpoints:
    - port: http
      interval: {{ .Values.serviceMonitor.interval }}
      # Keeps Temporal's label `namespace`, which Kubernetes' would replace.
      honorLabels: true
      relabelings:
        # The alerts take each job that begins with `steadfast` as one cluster.
        - targetLabel: job
          replacement: steadfast/{{ .Release.Namespace }}/{{ .Release.Name }}
        - targetLabel: instance
          sourceLabels: [__meta_kubernetes_pod_name]
      {{- if .Values.tls.enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ include "steadfast.host" . }}
        ca:
          secret: { name: {{ include "steadfast.caSecret" . }}, key: {{ include "steadfast.caKey" . }} }
        {{- with .Values.tls.clientSecret }}
        cert:
          secret: { name: {{ quote . }}, key: tls.crt }
        keySecret: { name: {{ quote . }}, key: tls.key }
        {{- end }}
      {{- end }}
      {{- if .Values.accessControl.enabled }}
      authorization:
        credentials: { name: {{ quote .Values.serviceMonitor.secret }}, key: key }
      {{- end }}
{{- end }}
