# docs/kubernetes.md is the guide to this chart.

# Shared with a parent chart and its other subcharts. Only here are unknown values accepted.
global:
  # Replaces image.registry, and a registry at the start of image.repository.
  imageRegistry: ""
  # Added to imagePullSecrets.
  imagePullSecrets: []

image:
  registry: ""
  # Required. No image is published, so build one and push it to your registry.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
# Names of Secrets.
imagePullSecrets: []

# Replaces the chart's name or alias in names and selectors. It cannot change later.
nameOverride: ""
# The name of the Service and the StatefulSet. The default is RELEASE-vegadb, or RELEASE if that contains "vega".
# For an alias, it is RELEASE-ALIAS.
fullnameOverride: ""
# Replaces the labels that select the server pods. It cannot change later.
selectorLabels: {}
# An existing namespace for all objects. The default is the release's namespace.
namespaceOverride: ""
# Labels for all objects and pods, except the data volumes.
commonLabels: {}
# The DNS suffix of the Kubernetes cluster. The admin port accepts the names that end with it.
clusterDomain: cluster.local

# The number of nodes: 1, or at least 3. Helm refuses a lower number until you have removed the extra nodes
# from the cluster. The flag --no-hooks overrides that check.
replicaCount: 3

# Helm rejects an upgrade that would restart a ready pod while another one is down. To override that check, set
# this to the revision in the error message. Later upgrades are checked again, even with --reuse-values.
allowOutageInRevision: 0

service:
  type: ClusterIP
  # Clients of Redis Cluster must use this port plus 3.
  port: 6379
  annotations: {}

auth:
  # A Secret with a password and, unless the nodes use TLS among themselves, the key cluster-secret
  # (openssl rand -hex 32). If this is empty, `helm install` generates one.
  existingSecret: ""
  passwordKey: password
  # For several users: the key of an ACL file in existingSecret, and the administrator who has that password.
  usersKey: ""
  user: default

tls:
  enabled: false
  # The certificate must be valid for NAME.NAMESPACE.svc and *.NAME-nodes.NAMESPACE.svc.
  existingSecret: ""
  serverPublicKey: server.crt
  serverKey: server.key
  caPublicKey: ca.crt
  # Also use TLS between the nodes, with the keys peer.crt, peer.key and peers-ca.crt.
  # Changing this on a running cluster requires a restart of all pods at once.
  peers: true
  # Also serve clients without TLS on the same ports, so that they can switch one at a time.
  optional: false

# A port at which Sentinel clients find a node without a password. It serves no data.
sentinel:
  enabled: false
  port: 26379
  masterSet: mymaster

# The data gets about 70 % of a memory limit of 1Gi or more, so 700 MiB here.
resources:
  requests: {cpu: 250m}
  limits: {memory: 1Gi}

# Compresses values in memory. See docs/compression.md.
compression:
  enabled: false
  # A Secret with a file from `vega-client dictionary`. It turns compression on. After you change the Secret,
  # `helm upgrade` restarts the pods. `helm template` cannot see that change, so give the new Secret a new name.
  existingSecret: ""
  dictionaryKey: values.dict

# Each node's volume for the log, snapshots and undo. Allow ten times the memory limit.
# Kubernetes refuses later changes of these values: resize the claims themselves instead.
dataStorage:
  requestedSize: 10Gi
  className: ""

backup:
  enabled: true
  schedule: "0 4 * * *"
  keep: 14
  # s3://BUCKET/PREFIX. If this is empty, backups go to the claim NAME-backups, which is created if it is missing.
  s3Url: ""
  # A Secret with variables such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL.
  existingSecret: ""
  storage:
    requestedSize: 20Gi
    className: ""
  # For all of the chart's jobs except undo.
  resources:
    requests: {cpu: 100m}
    limits: {memory: 256Mi}

undo:
  # For the job that runs a full undo. It must fit the data that it restores. The default is the servers' resources.
  resources: {}

# `enabled: true` creates a NetworkPolicy for the server pods, and so do rules under `ingress` or `egress`.
# It admits the pods of the same namespace to all ports except the peer port. Your `ingress` rules replace that default.
# The servers, the chart's jobs and DNS always remain allowed. `labels` and `annotations` apply to the policy itself.
networkPolicy: {}

metrics:
  # For the Prometheus Operator. With tls.enabled, it turns on HTTPS at the admin port.
  serviceMonitor:
    enabled: false
    interval: 30s
    extraLabels: {}
    # A Secret with the keys username and password, of a user with the right +info.
    # The default is the Secret of `auth`, which then needs the key username too.
    existingSecret: ""

# Lets a drain evict one pod at a time. A single node gets no budget.
podDisruptionBudget:
  enabled: true

# Kubernetes spreads the pods over machines, and VegaDB spreads the copies of each key in the same way.
topologySpread:
  # Or topology.kubernetes.io/zone. If Kubernetes does not copy that label to pods, VegaDB only knows the machines.
  topologyKey: kubernetes.io/hostname
  # With fewer usable machines or zones, a pod stays Pending rather than share one. Set 1 on a laptop.
  minDomains: 3
  nodeTaintsPolicy: Honor

# How long a pod must be ready before a rolling update replaces the next one. Cached DNS records expire meanwhile.
minReadySeconds: 30

# Flags of vega-server, such as --eviction=allkeys-lru. See docs/configuration.md.
extraArgs: []
# Variables of the servers, in the format of a container's env.
extraEnv: []

# For the server pods.
podLabels: {}
podAnnotations: {}
affinity: {}
priorityClassName: ""
# In the formats of a pod's spec. The volume names data, secrets, dictionary and scratch are taken.
extraContainers: []
extraInitContainers: []
extraVolumes: []
# Mounts of the server's container.
extraVolumeMounts: []

# For the server pods and the jobs. The security contexts meet the Pod Security Standard "restricted".
nodeSelector: {}
tolerations: []
serviceAccount:
  # An existing account, such as one with access to S3.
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
