# Generated from the Helm chart by `make manifests`. Do not edit: see docs/kubernetes.md#without-helm.
# The Service that applications connect to. Any ready pod can serve any key.
apiVersion: v1
kind: Service
metadata:
  name: vega
  labels:
    app: vega
spec:
  selector:
    app: vega
  ports:
    - {name: clients, port: 8342}
    - {name: redis-cluster, port: 8345}
---
# A headless Service that gives each pod a DNS name. It includes pods that are not ready, because a
# node must resolve its peers before it can become ready.
apiVersion: v1
kind: Service
metadata:
  name: vega-nodes
  labels:
    app: vega
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: vega
  ports:
    - {name: clients, port: 8342}
    - {name: redis-cluster, port: 8345}
    - {name: admin, port: 8343}
    - {name: peers, port: 8344}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: vega
  labels:
    app: vega
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: vega
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: vega
  labels:
    app: vega
spec:
  serviceName: vega-nodes
  replicas: 3
  podManagementPolicy: Parallel # a node cannot become ready until a majority is running
  minReadySeconds: 30
  selector:
    matchLabels:
      app: vega
  template:
    metadata:
      labels:
        app: vega
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 30 # time to transfer leadership and flush the log
      topologySpreadConstraints:
        - maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              app: vega
      containers:
        - name: vega-server
          image: "vegadb:latest"
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          command: [vega-server]
          args:
            - --data-dir=/data
            - --addr=0.0.0.0:8342
            - --admin-addr=0.0.0.0:8343
            - --admin-hosts=$(POD),vega,vega.$(NAMESPACE),vega.$(NAMESPACE).svc,vega.$(NAMESPACE).svc.cluster.local,vega-nodes,vega-nodes.$(NAMESPACE),vega-nodes.$(NAMESPACE).svc,vega-nodes.$(NAMESPACE).svc.cluster.local,$(POD).vega-nodes,$(POD).vega-nodes.$(NAMESPACE),$(POD).vega-nodes.$(NAMESPACE).svc,$(POD).vega-nodes.$(NAMESPACE).svc.cluster.local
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
            - {name: VEGA_ZONE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: VEGA_USER, value: "ops"}
            - {name: VEGA_PASSWORD_FILE, value: /secrets/ops.password}
            - {name: VEGA_TLS_CA, value: /secrets/ca.crt}
            - {name: VEGA_TLS_SERVER_NAME, value: vega.$(NAMESPACE).svc}
            - {name: VEGA_ADDR, value: "127.0.0.1:8342"} # for vega-client in `kubectl exec`
            - {name: VEGA_ADMIN_TLS, value: "true"} # a variable, so that `vega-server health` sees it too
          ports:
            - {name: clients, containerPort: 8342}
            - {name: admin, containerPort: 8343}
            - {name: peers, containerPort: 8344}
            - {name: redis-cluster, containerPort: 8345}
          livenessProbe:
            httpGet: {path: /healthz, port: admin, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
          # Delay the shutdown, because new connections keep arriving until every machine has removed the
          # pod from the Service.
          lifecycle: {preStop: {exec: {command: [sleep, "3"]}}}
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "1"
              memory: 4Gi
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secrets, mountPath: /secrets, readOnly: true}
            - {name: scratch, mountPath: /tmp} # for vega-client in `kubectl exec`
      volumes:
        - name: secrets
          secret: {secretName: vega, defaultMode: 0440}
        - {name: scratch, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 40Gi}}
