image:
  # Build the image from deploy/container/Containerfile, and push it to your registry.
  repository: steadfast
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The nodes that begin the cluster: 1, 3 or 5. Never change it, nor the release's name or namespace.
founders: 3
# The pods have the node ids from firstId to firstId + replicas - 1.
firstId: 1
replicas: 3
# The id of the member through which new pods join. 0 begins a cluster.
joinMember: 0
# The ids that `steadfast cluster remove` has removed. The chart drops only their pods.
removedMembers: []
clusterDomain: cluster.local
# The nodes listen on this address. Set "[::]" for pods with IPv6.
listenHost: ""

tls:
  enabled: true
  # Holds server.pem, server.key, ca.pem, peer.pem, peer.key and peer-ca.pem.
  secret: steadfast-tls
  # In place of `secret`: two secrets with tls.crt, tls.key and ca.crt, as cert-manager writes them.
  serverSecret: ""
  peerSecret: ""
  # off, optional or required.
  clientAuth: "off"
  # With required: a secret of the type kubernetes.io/tls, for backups and the ServiceMonitor.
  clientSecret: ""

accessControl:
  enabled: true
  # Holds admin-key. Backups use it too.
  secret: steadfast-admin

# Temporal's dynamic configuration. Nodes read a change without a restart.
dynamicConfig: {}
#  limit.historyCount.error:
#    - value: 100000

# More variables of the nodes, in the form of a container's env, such as STEADFAST_JWT_KEYS.
env: []

memoryMib: 1024
# Leave out a CPU limit: a throttled leader loses its leadership.
resources:
  requests:
    cpu: "1"
    memory: 1536Mi
  limits:
    memory: 2Gi

storage:
  size: 20Gi
  # Block storage, not NFS. Empty selects the default class.
  className: ""

# Turn this off only on a test cluster with too few machines.
oneNodePerMachine: true
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

service:
  type: ClusterIP
  # With another type than ClusterIP, the port of the page and the HTTP API needs this switch.
  exposeHttp: false
  annotations: {}

serviceMonitor:
  enabled: false
  # Holds `key`: an API key with the role temporal-system:read.
  secret: steadfast-metrics
  interval: 15s
  labels: {}

backup:
  enabled: false
  schedule: "0 2 * * *"
  keepLast: 7
  keepDaily: 0
  keepWeekly: 4
  storage:
    size: 100Gi
    className: ""

# A continuous backup. It also takes the daily backups, so it replaces `backup`.
follow:
  enabled: false
  # The URL of the series, such as s3://bucket/prod. Empty writes to a volume.
  into: ""
  # Its keys become variables, such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION.
  secret: ""
  # For a store that knows the pod by its service account.
  serviceAccountName: ""
  # Holds ca.crt: the CAs of a store with HTTPS. The image has none.
  caConfigMap: ""
  # Holds `key`, with which the series is encrypted.
  encryptionSecret: ""
  env: []
  backupEvery: 24h
  keepLast: 7
  keepDaily: 0
  keepWeekly: 4
  resources:
    requests:
      cpu: 100m
      memory: 256Mi
  storage:
    size: 100Gi
    className: ""
