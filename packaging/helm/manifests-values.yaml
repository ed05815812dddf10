# `make manifests` uses these values to render packaging/kubernetes. They preserve the names,
# selector, ports, user, Secret, sizes and scheduling rules from release 0.2.0, so that clusters
# created with that release can be upgraded in place.
image: {repository: vegadb, pullPolicy: null}
selectorLabels: {app: vega}
service: {port: 8342, type: null}
auth: {existingSecret: vega, usersKey: users.acl, user: ops, passwordKey: ops.password}
tls: {enabled: true, existingSecret: vega}
podSecurityContext: {runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532}
topologySpread: {minDomains: null, nodeTaintsPolicy: null}
resources: {requests: {cpu: "1", memory: 4Gi}, limits: {memory: 4Gi}}
dataStorage: {requestedSize: 40Gi}
backup: {storage: {requestedSize: 100Gi}}
