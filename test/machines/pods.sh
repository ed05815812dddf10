# What the operator of a Kubernetes cluster does, after docs/operations.md: see kubernetes.sh.
set -euxo pipefail
work="$VEGA_TEST_WORK" packaging="$PWD/packaging/kubernetes"
cd "$work"

# The name server, and volumes in folders.
kubectl apply -f - <<END
apiVersion: v1
kind: Service
metadata: {name: dns, namespace: kube-system}
spec: {clusterIP: 10.96.0.10, ports: [{port: 53, protocol: UDP, targetPort: 26253}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: dns, namespace: kube-system, labels: {kubernetes.io/service-name: dns}}
addressType: IPv4
ports: [{port: 26253, protocol: UDP}]
endpoints: [{addresses: ["$VEGA_TEST_ADDRESS"]}]
END
for n in 0 1 2 3; do
	install -d -o 65532 -g 65532 "volumes/$n"
	kubectl apply -f - <<END
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume$n}
spec: {capacity: {storage: 100Gi}, accessModes: [ReadWriteOnce], hostPath: {path: "$work/volumes/$n"}}
END
done

# As the page tells.
image/vega-server certs certs 'vega=vega,vega.vegadb.svc,*.vega-nodes.vegadb.svc'
echo secret > ops.password
printf 'user default off\nuser ops on %s ~* &* +@all\n' "$(image/vega-server hash-password < ops.password)" > users.acl
kubectl create namespace vegadb
kubectl -n vegadb create secret generic vega --from-file=certs/vega --from-file=certs/ca.crt --from-file=users.acl --from-file=ops.password
mkdir own && cp -r "$packaging" own/base
cat > own/kustomization.yaml <<'END'
resources: [base]
images: [{name: vegadb, newName: localhost/vegadb}]
patches:
  - target: {kind: StatefulSet}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/imagePullPolicy, value: IfNotPresent}
      - {op: replace, path: /spec/template/spec/containers/0/resources, value: {requests: {cpu: 200m, memory: 512Mi}, limits: {memory: 1Gi}}}
  - target: {kind: CronJob}
    patch: |
      - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/imagePullPolicy, value: IfNotPresent}
END
kubectl apply -k own
kubectl -n vegadb rollout status statefulset/vega --timeout 3m
kubectl -n vegadb exec vega-0 -- vega-client cluster status --wait --within 1m

kubectl -n vegadb create job --from=cronjob/vega-backup first
kubectl -n vegadb wait --for condition=complete --timeout 1m job/first

# A rolling update: no acknowledged write is lost.
kubectl -n vegadb apply -f - <<'END'
apiVersion: v1
kind: Pod
metadata: {name: load}
spec:
  restartPolicy: Never
  enableServiceLinks: false
  containers:
    - name: client
      image: localhost/vegadb
      imagePullPolicy: IfNotPresent
      command: [/usr/local/bin/vega-client, --addr, "vega.vegadb.svc:8342", bench, --records, "1000", --duration, 150s, --rate, "100", --callers, "4", --verify]
      env: [{name: VEGA_USER, value: ops}, {name: VEGA_PASSWORD_FILE, value: /secrets/ops.password}, {name: VEGA_TLS_CA, value: /secrets/ca.crt}]
      volumeMounts: [{name: secrets, mountPath: /secrets}]
  volumes: [{name: secrets, secret: {secretName: vega}}]
END
kubectl -n vegadb set image statefulset/vega vega-server=localhost/vegadb:next
kubectl -n vegadb rollout status statefulset/vega --timeout 5m
kubectl -n vegadb wait --for jsonpath='{.status.phase}'=Succeeded --timeout 3m pod/load
set +x
echo "all of it works on Kubernetes $(kubectl version | sed -n 's/^Server Version: //p')"
