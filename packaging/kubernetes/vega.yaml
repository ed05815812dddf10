# Applications: vega.vegadb.svc:8342. Clients for Redis Cluster: port 8345.
apiVersion: v1
kind: Service
metadata: {name: vega}
spec:
  selector: {app: vega}
  ports:
    - {name: clients, port: 8342}
    - {name: redis-cluster, port: 8345}
---
# A name for each pod: vega-0.vega-nodes.vegadb.svc. A node needs the names of the others before it is ready.
apiVersion: v1
kind: Service
metadata: {name: vega-nodes}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: vega}
  ports: [{name: clients, port: 8342}, {name: admin, port: 8343}, {name: peers, port: 8344}, {name: redis-cluster, port: 8345}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: vega}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: vega}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: vega}
spec:
  serviceName: vega-nodes
  replicas: 3
  podManagementPolicy: Parallel   # the first node creates the cluster when all have answered
  minReadySeconds: 30             # an update goes on when the new pod has received what it missed
  selector: {matchLabels: {app: vega}}
  template:
    metadata: {labels: {app: vega}}
    spec:
      terminationGracePeriodSeconds: 30   # SIGTERM: the node hands its leaderships over and writes everything to disk
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: vega}}}
      containers:
        - name: vega-server
          image: vegadb
          command: [vega-server]
          args:
            - --data-dir=/data
            - --addr=0.0.0.0:8342
            - --admin-addr=0.0.0.0:8343
            - --peer-addr=0.0.0.0:8344
            - --redis-cluster-addr=0.0.0.0:8345
            - --advertise-addr=$(POD).vega-nodes.$(NAMESPACE).svc:8342
            - --advertise-peer-addr=$(POD).vega-nodes.$(NAMESPACE).svc:8344
            - --advertise-redis-cluster-addr=$(POD).vega-nodes.$(NAMESPACE).svc:8345
            - --join=vega-0.vega-nodes.$(NAMESPACE).svc:8344,vega-1.vega-nodes.$(NAMESPACE).svc:8344,vega-2.vega-nodes.$(NAMESPACE).svc:8344
            - --users-file=/secrets/users.acl
            - --tls-cert=/secrets/server.crt
            - --tls-key=/secrets/server.key
            - --peer-tls-cert=/secrets/peer.crt
            - --peer-tls-key=/secrets/peer.key
            - --peer-tls-ca=/secrets/peers-ca.crt
            - --log-format=json
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            # For kubectl exec vega-0 -- vega-client cluster status
            - {name: VEGA_ADDR, value: "127.0.0.1:8342"}
            - {name: VEGA_USER, value: ops}
            - {name: VEGA_PASSWORD_FILE, value: /secrets/ops.password}
            - {name: VEGA_TLS_CA, value: /secrets/ca.crt}
          ports: [{name: clients, containerPort: 8342}, {name: admin, containerPort: 8343}, {name: peers, containerPort: 8344}, {name: redis-cluster, containerPort: 8345}]
          livenessProbe: {httpGet: {path: /healthz, port: admin}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: admin}, periodSeconds: 2, timeoutSeconds: 2}
          # The server fits its own limits into this one, because memory-limit is not set.
          resources: {requests: {cpu: "1", memory: 4Gi}, limits: {memory: 4Gi}}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secrets, mountPath: /secrets, readOnly: true}
      volumes:
        - {name: secrets, secret: {secretName: vega, defaultMode: 0440}}
  volumeClaimTemplates:
    - metadata: {name: data}
      # For 2.4 GiB of data: twice that for snapshots, twice for the log, three times for undo, and 15 GiB
      # for a minute of writes. Let it grow with the memory limit.
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 40Gi}}}
