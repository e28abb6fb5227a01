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
{{- if ne (empty .tls.serverSecret) (empty .tls.peerSecret) }}
{{- fail "set both tls.serverSecret and tls.peerSecret" }}
{{- end }}
{{- if not (has .tls.clientAuth (list "off" "optional" "required")) }}
{{- fail "tls.clientAuth must be \"off\" (in quotes), optional or required" }}
{{- end }}
{{- if and (eq .tls.clientAuth "required") (or .backup.enabled (.follow).enabled .serviceMonitor.enabled) (not .tls.clientSecret) }}
{{- fail "with required client certificates, backups and the ServiceMonitor need tls.clientSecret" }}
{{- end }}
{{- end }}
{{- if gt (len (include "steadfast.name" .)) 45 }}
{{- fail "the release's name is too long: the names of its objects may begin with 45 characters" }}
{{- end }}
{{- /* A member without its pod still counts as a voter. Without Kubernetes, only the founders are known. */}}
{{- $first := int .Values.firstId }}
{{- $pods := untilStep $first (int (add $first .Values.replicas)) 1 }}
{{- $before := list }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "steadfast.name" .) }}
{{- $start := int (dig "spec" "ordinals" "start" 1 .) }}
{{- $before = untilStep $start (int (add $start .spec.replicas)) 1 }}
{{- else }}
{{- if lt (int .Values.replicas) (int .Values.founders) }}
{{- $before = untilStep 1 (int (add1 .Values.founders)) 1 }}
{{- end }}
{{- end }}
{{- range $id := $before }}
{{- if not (or (has $id $pods) (has (toString $id) (toStrings $.Values.removedMembers))) }}
{{- fail (printf "node %d would lose its pod; check replicas and firstId. To shrink, first run `steadfast cluster remove --member %d`, then add the id to removedMembers" $id $id) }}
{{- end }}
{{- end }}
