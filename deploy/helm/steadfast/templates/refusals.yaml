{{- /* Refuses values with which the cluster would not start or serve. */}}
{{- with .Values }}
{{- if not (has (int .founders) (list 1 3 5)) }}
{{- fail "founders must be 1, 3 or 5" }}
{{- end }}
{{- if and (not (int .joinMember)) (or (ne (int .replicas) (int .founders)) (ne (int .firstId) 1)) }}
{{- fail "a new cluster needs replicas equal to founders, and firstId 1; to change a running cluster, set joinMember" }}
{{- end }}
{{- if and .accessControl.enabled (not .tls.enabled) }}
{{- fail "accessControl.enabled needs tls.enabled" }}
{{- end }}
{{- if not (has .tls.clientAuth (list "off" "optional" "required")) }}
{{- fail "tls.clientAuth must be \"off\" (in quotes), optional or required" }}
{{- end }}
{{- if and (eq .tls.clientAuth "required") (or .backup.enabled .serviceMonitor.enabled) (not .tls.clientSecret) }}
{{- fail "with required client certificates, backups and the ServiceMonitor need tls.clientSecret" }}
{{- end }}
{{- end }}
{{- if gt (len (include "steadfast.name" .)) 45 }}
{{- fail "the release's name is too long: the names of its objects may begin with 45 characters" }}
{{- end }}
