{{- $name := include "steadfast.name" . }}
{{- $domain := include "steadfast.domain" . }}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.tls.enabled }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "steadfast.nodeLabels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ int .Values.replicas }}
  ordinals:
    start: {{ int .Values.firstId }}
  # No founder is ready before all run. Updates still go one by one.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "steadfast.nodeLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "steadfast.nodeLabels" . | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "steadfast.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 30
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- if .Values.oneNodePerMachine }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "steadfast.nodeLabels" . | nindent 18 }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "steadfast.nodeLabels" . | nindent 14 }}
      containers:
        - name: steadfast
          {{- include "steadfast.container" . | nindent 10 }}
          args:
            - server
            # The root of a volume may hold lost+found.
            - --data-dir=/data/node
            - --advertise-raft-address=$(POD_NAME).{{ $domain }}:7234
            - --client-address={{ include "steadfast.host" . }}:7233
            {{- if int .Values.joinMember }}
            - --join={{ $name }}-{{ int .Values.joinMember }}.{{ $domain }}:7234
            {{- else }}
            - --initial-members={{ include "steadfast.initialMembers" . }}
            {{- end }}
            {{- with .Values.listenHost }}
            - --grpc-address={{ . }}:7233
            - --raft-address={{ . }}:7234
            - --http-address={{ . }}:8233
            {{- end }}
            - --memory-mib={{ int .Values.memoryMib }}
            - --dynamic-config-file=/config/dynamic-config.yaml
            {{- if .Values.tls.enabled }}
            - --tls-dir=/tls
            - --tls-client-auth={{ .Values.tls.clientAuth }}
            {{- end }}
            {{- if .Values.accessControl.enabled }}
            - --access-control
            - --admin-key-file=/admin/admin-key
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: STEADFAST_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: grpc, containerPort: 7233 }
            - { name: raft, containerPort: 7234 }
            - { name: http, containerPort: 8233 }
          livenessProbe:
            httpGet: { path: /health/live, port: http, scheme: {{ $scheme }} }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /health/ready, port: http, scheme: {{ $scheme }} }
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 3
          resources: {{ toJson .Values.resources }}
          # A mount with subPath would never show a changed file.
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /config, readOnly: true }
            {{- if .Values.tls.enabled }}
            - { name: tls, mountPath: /tls, readOnly: true }
            {{- end }}
            {{- if .Values.accessControl.enabled }}
            - { name: admin, mountPath: /admin, readOnly: true }
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ $name }}
        {{- if .Values.tls.enabled }}
        - name: tls
          {{- if .Values.tls.serverSecret }}
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: {{ quote .Values.tls.serverSecret }}
                  items:
                    - { key: tls.crt, path: server.pem }
                    - { key: tls.key, path: server.key }
                    - { key: ca.crt, path: ca.pem }
              - secret:
                  name: {{ quote .Values.tls.peerSecret }}
                  items:
                    - { key: tls.crt, path: peer.pem }
                    - { key: tls.key, path: peer.key }
                    - { key: ca.crt, path: peer-ca.pem }
          {{- else }}
          secret: { secretName: {{ quote .Values.tls.secret }}, defaultMode: 0440 }
          {{- end }}
        {{- end }}
        {{- if .Values.accessControl.enabled }}
        - name: admin
          secret: { secretName: {{ quote .Values.accessControl.secret }}, defaultMode: 0440 }
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec: {{- include "steadfast.claim" .Values.storage | nindent 8 }}
