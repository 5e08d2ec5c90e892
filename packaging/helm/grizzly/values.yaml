# The values of Grizzly's chart. docs/operate/kubernetes.md explains how to install and operate it.

# The number of pods, each with one node and one volume. Change it with `helm upgrade`, not with `kubectl scale`.
hosts: 3

# The number of clusters, each with that many hosts, over which partitioned tables are spread
# (docs/shard/partitioning.md).
partitions: 1

# Lets an upgrade go ahead although hosts are down and restarting another pod would stop writes.
allowQuorumLoss: false

# An image that was built from packaging/Dockerfile.
image: grizzly:local
imagePullPolicy: ""
imagePullSecrets: []

# The name of the StatefulSet and the service. The default is the name of the release.
fullnameOverride: ""

storage:
  size: 10Gi
  # The storage class. The default is that of the Kubernetes cluster.
  class: ""

token:
  # Required: a Secret whose key `token` holds the first admin token, of 16 to 256 characters.
  secret: ""

# One of tls.secret, tls.issuer and insecure is required.
tls:
  # A Secret with the keys tls.crt, tls.key and ca.crt.
  secret: ""
  # A cert-manager issuer with a private CA, which creates and renews that Secret.
  issuer: ""
  issuerKind: Issuer
  issuerGroup: cert-manager.io
  # Further names for the issuer's certificate.
  dnsNames: []
# Runs without TLS, unless `tls` is set. Any pod that reaches the cluster's ports can then read and change the data.
insecure: false
# Only the issuer's certificate needs the domain.
clusterDomain: cluster.local

# Grizzly's settings, as in docs/reference/settings.md. A change restarts the pods, one at a time.
settings:
  drain_ms: 5000
  logging:
    stderr: true

archive:
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, for the bucket in settings.archive.url. Its keys become
  # environment variables, and also files in /etc/grizzly/archive for settings such as archive.key_file.
  secret: ""
# s3://BUCKET/PREFIX: a new cluster starts from this archive. An existing cluster ignores it.
restoreFrom: ""

# A node derives its memory limits and its number of HTTP workers from the limits, or without them from the machine.
resources:
  requests:
    cpu: 100m
    memory: 256Mi

nodeSelector: {}
tolerations: []
affinity: {}
# The default spreads the pods over nodes and zones where that is possible.
topologySpreadConstraints: []
priorityClassName: ""

# The Jobs' pods get these too.
podAnnotations: {}
podLabels: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

# Only for the Jobs' pods, where they override podAnnotations and podLabels. Use them to turn off an injected sidecar,
# which would keep a Job from ending.
jobPodAnnotations: {}
jobPodLabels: {}

extraEnv: []
extraVolumes: []
extraVolumeMounts: []

service:
  type: ClusterIP
  annotations: {}

serviceAccount:
  # An existing service account. By default the chart creates one, with these annotations.
  name: ""
  annotations: {}

networkPolicy:
  # Closes every port except the endpoint to other pods.
  enabled: false
  # The `from` list of the endpoint. The default allows everyone.
  clients: []

podMonitor:
  # Needs the Prometheus operator.
  enabled: false
  labels: {}
  # Required: a Secret whose key `token` holds a token with the role monitor. It may be created later.
  tokenSecret: ""
