{{- define "steadfast.name" -}}
{{ if contains "steadfast" .Release.Name }}{{ .Release.Name }}{{ else }}{{ .Release.Name }}-steadfast{{ end }}
{{- end }}

{{/* The host of the service for clients. */}}
{{- define "steadfast.host" -}}
{{ include "steadfast.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The domain of the pods' host names. */}}
{{- define "steadfast.domain" -}}
{{ include "steadfast.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "steadfast.initialMembers" -}}
{{- range $id := untilStep 1 (int (add1 .Values.founders)) 1 -}}
{{ if gt $id 1 }},{{ end }}{{ $id }}={{ include "steadfast.name" $ }}-{{ $id }}.{{ include "steadfast.domain" $ }}:7234
{{- end }}
{{- end }}

{{- define "steadfast.labels" -}}
app.kubernetes.io/name: steadfast
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects the nodes, and no pod of a backup. */}}
{{- define "steadfast.nodeLabels" -}}
{{ include "steadfast.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{- define "steadfast.followLabels" -}}
{{ include "steadfast.labels" . }}
app.kubernetes.io/component: follow
{{- end }}

{{/* The secret with the CA that clients trust, and its key there. */}}
{{- define "steadfast.caSecret" -}}
{{ .Values.tls.serverSecret | default .Values.tls.secret | quote }}
{{- end }}

{{- define "steadfast.caKey" -}}
{{ if .Values.tls.serverSecret }}ca.crt{{ else }}ca.pem{{ end }}
{{- end }}
