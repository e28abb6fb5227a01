{{/* How the pods of backups reach the cluster as its admin. */}}
{{- define "steadfast.clientArgs" -}}
- --address={{ include "steadfast.host" . }}:7233
{{- if .Values.tls.enabled }}
- --tls-ca-path=/tls/ca.pem
{{- if .Values.tls.clientSecret }}
- --tls-cert-path=/client/tls.crt
- --tls-key-path=/client/tls.key
{{- end }}
{{- end }}
{{- if .Values.accessControl.enabled }}
- --api-key-file=/admin/admin-key
{{- end }}
{{- end }}

{{- define "steadfast.clientMounts" -}}
{{- if .Values.tls.enabled -}}
- { name: tls, mountPath: /tls, readOnly: true }
{{- if .Values.tls.clientSecret }}
- { name: client, mountPath: /client, readOnly: true }
{{- end }}
{{- end }}
{{- if .Values.accessControl.enabled }}
- { name: admin, mountPath: /admin, readOnly: true }
{{- end }}
{{- end }}

{{- define "steadfast.clientVolumes" -}}
{{- if .Values.tls.enabled -}}
# The nodes' private keys stay out of this pod.
- name: tls
  secret:
    secretName: {{ include "steadfast.caSecret" . }}
    items: [{ key: {{ include "steadfast.caKey" . }}, path: ca.pem }]
{{- if .Values.tls.clientSecret }}
- name: client
  secret: { secretName: {{ quote .Values.tls.clientSecret }}, defaultMode: 0440 }
{{- end }}
{{- end }}
{{- if .Values.accessControl.enabled }}
- name: admin
  secret: { secretName: {{ quote .Values.accessControl.secret }}, defaultMode: 0440 }
{{- end }}
{{- end }}
