#!/usr/bin/env bash
# Tests the full life cycle of a VegaDB cluster on real Kubernetes. Run it with `make
# test-kubernetes`. See common.sh for the environment variables.
# shellcheck source=test/kubernetes/common.sh
source "$(dirname "$0")/common.sh"

client() { kubectl exec vega-0 -- vega-client --timeout 30s "$@"; }
upgrade() { helm upgrade vega $chart --reset-then-reuse-values "$@" >/dev/null; }
secret() { kubectl get secret vega-auth -o jsonpath='{.data}'; }
machine_of() { kubectl get pod "$1" -o jsonpath='{.spec.nodeName}'; }
pod_count() { kubectl get statefulset vega -o jsonpath='{.spec.replicas}'; }
searches() { kubectl exec load -- tail -n 1 /scratch/progress; }
searches_reach() { (($(searches) >= $1)); }
has_members() { [[ $(client --json cluster nodes | grep -vc '"state":"removed"') == "$1" ]]; }
revision() { helm get metadata vega | sed -n 's/^REVISION: //p'; }
retries() { kubectl logs load | grep retrying || true; }
plain_clients() { for pod in vega-{0..2}; do kubectl exec "$pod" -- vega-client INFO clients; done | grep -c 'without_tls:[1-9]' || true; }

# settle N waits for a healthy cluster of N nodes.
settle() {
	kubectl rollout status statefulset/vega --timeout 10m >/dev/null
	eventually has_members "$1"
	client cluster status --wait --within 5m >/dev/null
}

load_advances() {
	local before
	before=$(searches)
	eventually searches_reach $((before + $1))
}

# refused REASON COMMAND… expects the shrink check to reject a Helm command with REASON.
refused() {
	local before
	before=$(pod_count)
	! "${@:2}" || fail "${*:2} was not rejected"
	[[ $(kubectl logs job/vega-shrink-check) == *"$1"* ]] || fail "the shrink check's output does not contain: $1"
	kubectl delete job vega-shrink-check
	expect "$before" pod_count
}

# start_load INDEX [CA] starts load.sh with the Secret's current password, using TLS if CA is given.
start_load() {
	kubectl create -f - <<END
apiVersion: v1
kind: Pod
metadata: {name: load}
spec:
  restartPolicy: Never
  enableServiceLinks: false
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, runAsUser: 999, seccompProfile: {type: RuntimeDefault}}
  volumes: [{name: script, configMap: {name: load}}, {name: work, emptyDir: {}}, {name: certs, secret: {secretName: certs, optional: true}}]
  containers:
    - name: load
      image: "$IMAGE"
      imagePullPolicy: IfNotPresent
      command: [bash, /script/load.sh, "$1"]
      env:
        - {name: VEGA_ADDR, value: "vega:6379"}
        - {name: VEGA_PASSWORD, valueFrom: {secretKeyRef: {name: vega-auth, key: password}}}
        - {name: VEGA_TLS_CA, value: "${2:-}"}
      resources: {requests: {cpu: 100m}}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: script, mountPath: /script}, {name: work, mountPath: /scratch}, {name: certs, mountPath: /certs}]
END
	kubectl wait --for condition=Ready pod/load --timeout 5m
	eventually searches
}

# stop_load stops load.sh and fails if any of its checks failed.
stop_load() {
	kubectl exec load -- touch /scratch/stop
	kubectl logs --follow load | grep -v ' unknown$' # omit the checker's progress lines
	kubectl wait --for jsonpath='{.status.phase}'=Succeeded pod/load --timeout 1m
	kubectl delete pod load
}

step "install the last release with only the image"
helm install vega "$old_chart" --set image.repository="${OLD_IMAGE:-$IMAGE}" --wait --timeout 10m
settle 3
first_secret=$(secret)
[[ $(kubectl exec vega-0 -- redis-cli GET key 2>&1) == *NOAUTH* ]] || fail "a client was accepted without a password"

kubectl create configmap load --from-file test/kubernetes/load.sh
start_load documents

step "upgrade it in place"
# With --reuse-values, Helm does not apply the defaults for values that are new in this chart.
helm upgrade vega $chart --reuse-values --set image.repository="$IMAGE" >/dev/null
settle 3
load_advances 2
[[ $(secret) == "$first_secret" ]] || fail "the Secret has changed"

step "delete a pod"
kubectl delete pod vega-0
settle 3
load_advances 2

step "delete a volume"
old_node=$(kubectl exec vega-1 -- grep '^node ' /data/VEGA)
kubectl delete pvc data-vega-1 --wait=false
kubectl delete pod vega-1
settle 3
[[ $(client --json cluster nodes) != *"${old_node#node }"* ]] || fail "the node that lost its volume is still a member"
load_advances 2

step "upgrade"
upgrade --set 'extraArgs={--slowlog-max-len=77}'
settle 3
expect $'slowlog-max-len\n77' client CONFIG GET slowlog-max-len
load_advances 2
expect "" retries # every pod shut down gracefully, so no command was retried

step "repair an upgrade that broke its first pod"
upgrade --set 'extraArgs={--no-such-flag}'
eventually kubectl wait --for jsonpath='{.status.containerStatuses[0].lastState.terminated.reason}'=Error pod/vega-2
upgrade --set 'extraArgs={--slowlog-max-len=77}'
settle 3

if [[ -n ${MACHINE_OFF:-} ]]; then
	# Kubernetes would restart vega-2 first.
	victim=vega-1
	[[ $(machine_of $victim) != "$(machine_of load)" ]] || victim=vega-0
	machine_off=$(machine_of $victim)
	step "upgrade while $machine_off is off"
	$MACHINE_OFF "$machine_off"
	kubectl wait --for condition=Ready=false pod/$victim --timeout 5m
	survivor=$(kubectl get pod vega-2 -o jsonpath='{.metadata.uid}')
	rejected "not ready: $victim" upgrade --set image.repository=localhost/mistyped:1
	next=$(($(revision) + 1))
	upgrade --set image.repository=localhost/mistyped:1,allowOutageInRevision=$next --dry-run=server
	upgrade --set backup.keep=13,allowOutageInRevision=$next
	rejected "allowOutageInRevision=$((next + 1))" upgrade --set image.repository=localhost/mistyped:1
	upgrade --set backup.keep=12 # does not restart any pods
	load_advances 5
	expect "$survivor" kubectl get pod vega-2 -o jsonpath='{.metadata.uid}'
	$MACHINE_ON "$machine_off"
	machine_off=
	kubectl wait --for condition=Ready pod/$victim --timeout 5m
	settle 3
fi

step "grow to five"
with_three=$(revision)
upgrade --set replicaCount=5
with_five=$(revision)
settle 5
for pod in vega-{0..4}; do
	node=$(client --json cluster nodes | grep "\"name\":\"$pod\"")
	[[ $node == *"\"zone\":\"$(machine_of "$pod")\""* ]] || fail "$pod does not report its machine as its zone: $node"
done
report=$(client cluster status --check)
echo "$report"
[[ $report != *"the loss of zone"* ]] || fail "the cluster depends on one machine"

if [[ -n ${MACHINE_OFF:-} ]]; then
	# Pick the machine with the most pods, excluding the one that runs the load.
	machine_off=$(for pod in vega-{0..4}; do machine_of "$pod" && echo; done |
		grep -vxF "$(machine_of load)" | sort | uniq -c | sort -n | awk 'END { print $2 }')
	step "switch $machine_off off"
	$MACHINE_OFF "$machine_off"
	load_advances 5 # each search needs all partitions
	$MACHINE_ON "$machine_off"
	machine_off=
	settle 5
fi

step "shrink to three"
refused "cluster remove vega-4" upgrade --set replicaCount=3
refused "cluster remove vega-4" helm rollback vega "$with_three"
helm rollback vega "$with_five" # cancels the rejected rollback, which would block upgrades
client cluster remove vega-4 --wait --within 5m
client cluster drain vega-3 --wait --within 5m
refused "cluster remove vega-3" upgrade --set replicaCount=3
client cluster remove vega-3 --wait --within 5m
upgrade --set replicaCount=3
kubectl delete pvc data-vega-3 data-vega-4
settle 3
load_advances 2

step "add a second password and optional TLS"
retries_before=$(retries)
old_password=$(kubectl get secret vega-auth -o jsonpath='{.data.password}' | base64 -d)
client ACL SETUSER default '>rotated'
kubectl patch secret vega-auth --patch 'stringData: {password: rotated}'
rotated_secret=$(secret)
kubectl exec vega-0 -- vega-server certs /tmp/certs "vega=vega,vega.$namespace.svc,*.vega-nodes.$namespace.svc" >/dev/null
mkdir "$work/certs"
for file in ca.crt vega/server.{crt,key}; do
	kubectl exec vega-0 -- cat "/tmp/certs/$file" >"$work/certs/${file##*/}"
done
kubectl create secret generic certs --from-file "$work/certs"
upgrade --set tls.enabled=true,tls.existingSecret=certs,tls.optional=true,tls.peers=false
settle 3
load_advances 2 # still with the old password, and without TLS
expect "$retries_before" retries
(($(plain_clients) > 0)) || fail "no node counts the load as a client without TLS"

step "back up"
client SET precious before
documents=$(searches)
kubectl create job backup --from cronjob/vega-backup
kubectl wait --for condition=Complete job/backup --timeout 5m
backup=$(kubectl logs job/backup | sed -n 's|.* backed up to /backups/\([^ ]*\).*|\1|p')

# Stop the load before restoring. A restore rolls keys back, which the checker would correctly
# report as a violation.
step "check the load's history"
stop_load

step "remove the old password, and require TLS"
start_load encrypted /certs/ca.crt
expect 0 plain_clients
client ACL SETUSER default "<$old_password"
rejected WRONGPASS client AUTH default "$old_password"
upgrade --set tls.optional=false
settle 3
load_advances 2
expect "" retries
rejected "requires TLS" kubectl exec vega-0 -- env -u VEGA_TLS_CA -u VEGA_TLS_SERVER_NAME vega-client PING
stop_load

step "restore"
client FLUSHALL
client SET precious after
run_job restore vega-restore BACKUP="$backup" FLAGS=--overwrite
expect before client GET precious
(($(client FT.SEARCH documents hello LIMIT 0 0) >= documents)) || fail "the restored data is missing some of the $documents documents"
client cluster verify

step "upgrade while the cluster is down"
upgrade --set 'extraArgs={--no-such-flag}'
kubectl delete pod vega-{0..2}
refused "did not list its members" upgrade --set replicaCount=1
upgrade --set replicaCount=1 --no-hooks
expect 1 pod_count
upgrade --set 'replicaCount=3,extraArgs={--slowlog-max-len=78}'
kubectl delete pod vega-{0..2} --ignore-not-found
settle 3
expect before client GET precious

step "uninstall"
helm uninstall vega
kubectl get pvc data-vega-{0..2} vega-backups
[[ $(secret) == "$rotated_secret" ]] || fail "the Secret has changed"
step "passed after $SECONDS s"
