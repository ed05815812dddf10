# Default values for the VegaDB chart. See docs/kubernetes.md for a guide.

# Values shared with a parent chart and its other subcharts. This is the only section in which the
# chart accepts unknown keys.
global:
  # Overrides image.registry, as well as any registry at the start of image.repository.
  imageRegistry: ""
  # Pull secrets to use in addition to imagePullSecrets.
  imagePullSecrets: []

image:
  registry: ""
  # Required. No image is published, so build one and push it to your registry.
  repository: ""
  # Defaults to the chart's appVersion. Keep the quotes, or YAML reads a tag such as 0123456 as a number.
  tag: ""
  pullPolicy: IfNotPresent
# Names of the Secrets that are used to pull the image.
imagePullSecrets: []

# Overrides the chart's name or alias in object names and selectors. It cannot be changed after
# installation.
nameOverride: ""
# Overrides the name of the Service and the StatefulSet. The default is RELEASE-vegadb, or just
# RELEASE if the release name contains "vega". If the chart has an alias, the default is
# RELEASE-ALIAS.
fullnameOverride: ""
# Overrides the labels that select the server pods. They cannot be changed after installation.
selectorLabels: {}
# An existing namespace in which to create all objects. Defaults to the release's namespace.
namespaceOverride: ""
# Labels to add to all objects and pods, except the data volumes.
commonLabels: {}
# The Kubernetes cluster's DNS domain. The admin port accepts the pod and Service host names in this
# domain.
clusterDomain: cluster.local

# The number of VegaDB nodes, which must be 1 or at least 3. Before you lower it, remove the extra
# nodes from the cluster, or Helm will reject the upgrade. Pass --no-hooks to skip that check.
replicaCount: 3

# Helm rejects an upgrade that would restart a ready pod while another pod is down. To override that
# check, set this value to the revision shown in the error message. The override applies only to
# that revision, so later upgrades are checked again, even with --reuse-values.
allowOutageInRevision: 0

service:
  type: ClusterIP
  # The client port. Redis Cluster clients must use this port plus 3.
  port: 6379
  annotations: {}

auth:
  # An existing Secret that contains the password. Unless the nodes use TLS between themselves, it
  # must also contain a cluster-secret key, which you can generate with `openssl rand -hex 32`. If
  # this value is empty, `helm install` generates a Secret.
  existingSecret: ""
  passwordKey: password
  # To define multiple users, set usersKey to the key in existingSecret that contains an ACL file.
  # Set user to the administrator whose password is stored under passwordKey.
  usersKey: ""
  user: default

tls:
  # Use TLS on the client ports, and HTTPS for the console, metrics and health checks.
  enabled: false
  # An existing Secret that contains the certificates. The server certificate must be valid for
  # NAME.NAMESPACE.svc and *.NAME-nodes.NAMESPACE.svc.
  existingSecret: ""
  serverPublicKey: server.crt
  serverKey: server.key
  caPublicKey: ca.crt
  # Also use TLS between nodes. The Secret must then contain peer.crt, peer.key and peers-ca.crt. To
  # change this value on a running cluster, you must restart all pods at the same time.
  peers: true
  # Also accept plaintext connections on the same ports, so that clients can migrate to TLS one at a
  # time.
  optional: false

# Opens a port on which Sentinel clients can discover a node without a password. The port does not
# serve data.
sentinel:
  enabled: false
  port: 26379
  masterSet: mymaster

# Resources for each server. With a memory limit of 1Gi or more, about 70% is available for data,
# which is 700 MiB with this default.
resources:
  requests: {cpu: 250m}
  limits: {memory: 1Gi}

# Compresses values in memory. See docs/compression.md.
compression:
  enabled: false
  # A Secret that contains a dictionary created by `vega-client dictionary`. Setting it also enables
  # compression. If you change the Secret, the next `helm upgrade` restarts the pods. `helm
  # template` cannot detect that change, so if you use it, give the new Secret a different name.
  existingSecret: ""
  dictionaryKey: values.dict

# Each node's volume, which stores the log, snapshots and undo history. Allow ten times the memory
# limit. Kubernetes does not allow these values to change after installation, so to grow a volume,
# resize its PersistentVolumeClaim directly.
dataStorage:
  requestedSize: 10Gi
  className: ""

backup:
  enabled: true
  schedule: "0 4 * * *"
  keep: 14
  # A job that has not finished after this time (20 hours) is stopped, so that the next one can start.
  activeDeadlineSeconds: 72000
  # The backup location, in the form s3://BUCKET/PREFIX. If it is empty, backups are written to the
  # claim NAME-backups, which the chart creates if necessary.
  s3Url: ""
  # A Secret with variables such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL.
  existingSecret: ""
  storage:
    requestedSize: 20Gi
    className: ""
  # Resources for all of the chart's jobs except the undo job.
  resources:
    requests: {cpu: 100m}
    limits: {memory: 256Mi}

undo:
  # Resources for the job that runs a full undo. The job needs enough memory for the data that it
  # restores. Defaults to the servers' resources.
  resources: {}

# To create a NetworkPolicy for the server pods, set `enabled: true` or add rules under `ingress` or
# `egress`. By default, the policy lets pods in the same namespace connect to every port except the
# peer port. Any `ingress` rules replace that default. Traffic between servers, from the chart's
# jobs and to DNS is always allowed. `labels` and `annotations` are applied to the policy itself.
networkPolicy: {}

metrics:
  # Creates a ServiceMonitor for the Prometheus Operator.
  serviceMonitor:
    enabled: false
    interval: 30s
    extraLabels: {}
    # A Secret whose username and password keys identify a user with the +info permission. Defaults
    # to the `auth` Secret, which must then also contain a username key.
    existingSecret: ""

# Limits node drains to evicting one pod at a time. No budget is created if replicaCount is 1.
podDisruptionBudget:
  enabled: true

# Kubernetes spreads the pods across machines, and VegaDB spreads each key's replicas across the
# same failure domains.
topologySpread:
  # To spread across zones, use topology.kubernetes.io/zone. If Kubernetes does not copy that label
  # to the pods, VegaDB falls back to spreading replicas across machines.
  topologyKey: kubernetes.io/hostname
  # If fewer machines or zones are available, a pod stays Pending instead of sharing one with
  # another pod. Set this to 1 on a laptop.
  minDomains: 3
  nodeTaintsPolicy: Honor

# How long a pod must be ready before a rolling update replaces the next one. The delay gives cached
# DNS records time to expire.
minReadySeconds: 30

# Additional vega-server flags, such as --eviction=allkeys-lru. See docs/configuration.md.
extraArgs: []
# Additional environment variables for the servers, in the same format as a container's env.
extraEnv: []

# These values apply only to the server pods.
podLabels: {}
podAnnotations: {}
affinity: {}
priorityClassName: ""
# These values use the same formats as a pod spec. The volume names data, secrets, dictionary and
# scratch are reserved.
extraContainers: []
extraInitContainers: []
extraVolumes: []
# Additional volume mounts for the server container.
extraVolumeMounts: []

# These values apply to both the server pods and the jobs. The default security contexts satisfy the
# "restricted" Pod Security Standard.
nodeSelector: {}
tolerations: []
serviceAccount:
  # An existing service account, such as one with access to S3.
  name: ""
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
