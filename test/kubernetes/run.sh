#!/usr/bin/env bash
# Tests the Helm chart on a real Kubernetes (`make test-kubernetes`), in a new namespace that it deletes afterwards.
# The cluster needs three machines, and volumes for claims without a storage class.
#
#   CONTEXT                  the cluster, as named in your kubeconfig. The current context is never used
#   IMAGE                    VegaDB's image with its tag, which the machines must have or be able to pull
#   MACHINE_OFF, MACHINE_ON  optional commands that get the name of a machine, and switch it off and on
set -euo pipefail
cd "$(dirname "$0")/../.."
: "${CONTEXT:?name the cluster to test in, such as CONTEXT=kind-kind}" "${IMAGE:?name the image, such as IMAGE=vegadb:test}"
[[ -z ${MACHINE_OFF:-} ]] || : "${MACHINE_ON:?MACHINE_OFF needs it}"
namespace=vegadb-test-$RANDOM$RANDOM
chart=packaging/helm/vegadb
machine_off=

kubectl() { command kubectl --context "$CONTEXT" --namespace $namespace "$@"; }
helm() { command helm --kube-context "$CONTEXT" --namespace $namespace "$@"; }
step() { echo "== $(date +%T) $*"; }
fail() { echo "FAIL: $*" >&2 && exit 1; }
client() { kubectl exec vega-0 -- vega-client --timeout 30s "$@"; }
upgrade() { helm upgrade vega $chart --reuse-values "$@" >/dev/null; }
secret() { kubectl get secret vega-auth -o jsonpath='{.data}'; }
machine_of() { kubectl get pod "$1" -o jsonpath='{.spec.nodeName}'; }
pod_count() { kubectl get statefulset vega -o jsonpath='{.spec.replicas}'; }
searches() { kubectl exec load -- tail -n 1 /scratch/progress; }
searches_reach() { (($(searches) >= $1)); }
has_members() { [[ $(client --json cluster nodes | grep -vc '"state":"removed"') == "$1" ]]; }

# expect VALUE COMMAND… compares the command's output.
expect() {
	local got
	got=$("${@:2}")
	[[ $got == "$1" ]] || fail "${*:2} printed $got, want $1"
}

eventually() {
	local deadline=$((SECONDS + 300))
	until "$@"; do
		((SECONDS < deadline)) || fail "timeout: $*"
		sleep 2
	done
}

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

# refused REASON COMMAND… expects the shrink check to stop a command of Helm.
refused() {
	local before
	before=$(pod_count)
	! "${@:2}" || fail "${*:2} was not refused"
	[[ $(kubectl logs job/vega-shrink-check) == *"$1"* ]] || fail "the refusal does not say: $1"
	kubectl delete job vega-shrink-check
	expect "$before" pod_count
}

clean_up() {
	local status=$?
	set +e
	[[ -z $machine_off ]] || $MACHINE_ON "$machine_off"
	if ((status != 0)); then
		kubectl get pods,pvc -o wide
		kubectl get events --field-selector type=Warning
		for pod in $(kubectl get pods -o name); do kubectl logs --prefix --tail 20 "$pod"; done
	fi
	kubectl delete namespace $namespace --timeout 5m
	exit $status
}

kubectl create namespace $namespace
trap clean_up EXIT
kubectl label namespace $namespace pod-security.kubernetes.io/enforce=restricted

step "install with only the image"
helm install vega $chart --set image.repository="$IMAGE" --wait --timeout 10m
settle 3
first_secret=$(secret)
[[ $(kubectl exec vega-0 -- redis-cli GET key 2>&1) == *NOAUTH* ]] || fail "a client needs no password"

kubectl create configmap load --from-file test/kubernetes/load.sh
kubectl create -f - <<END
apiVersion: v1
kind: Pod
metadata: {name: load}
spec:
  restartPolicy: Never
  enableServiceLinks: false
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, runAsUser: 999, seccompProfile: {type: RuntimeDefault}}
  volumes: [{name: script, configMap: {name: load}}, {name: work, emptyDir: {}}]
  containers:
    - name: load
      image: "$IMAGE"
      imagePullPolicy: IfNotPresent
      command: [bash, /script/load.sh]
      env:
        - {name: VEGA_ADDR, value: "vega:6379"}
        - {name: VEGA_PASSWORD, valueFrom: {secretKeyRef: {name: vega-auth, key: password}}}
      resources: {requests: {cpu: 100m}}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: script, mountPath: /script}, {name: work, mountPath: /scratch}]
END
kubectl wait --for condition=Ready pod/load --timeout 5m
eventually searches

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
! kubectl logs load | grep repeating || fail "a request failed although every pod stopped in order"

step "grow to five"
upgrade --set replicaCount=5
settle 5
for pod in vega-{0..4}; do
	node=$(client --json cluster nodes | grep "\"name\":\"$pod\"")
	[[ $node == *"\"zone\":\"$(machine_of "$pod")\""* ]] || fail "$pod does not know its machine: $node"
done
report=$(client cluster status --check)
echo "$report"
[[ $report != *"the loss of zone"* ]] || fail "the cluster depends on one machine"

if [[ -n ${MACHINE_OFF:-} ]]; then
	# The machine with the most pods, except the one that runs the load.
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
refused "cluster remove vega-4" helm rollback vega 2
helm rollback vega 3 # cancels the refused rollback, which would block upgrades
client cluster remove vega-4 --wait --within 5m
client cluster drain vega-3 --wait --within 5m
refused "cluster remove vega-3" upgrade --set replicaCount=3
client cluster remove vega-3 --wait --within 5m
upgrade --set replicaCount=3
kubectl delete pvc data-vega-3 data-vega-4
settle 3
load_advances 2

step "back up"
client SET precious before
documents=$(searches)
kubectl create job backup --from cronjob/vega-backup
kubectl wait --for condition=Complete job/backup --timeout 5m
backup=$(kubectl logs job/backup | sed -n 's|.* backed up to /backups/\([^ ]*\).*|\1|p')

# A restore sets keys back, which the checker would rightly report.
step "check the load's history"
kubectl exec load -- touch /scratch/stop
kubectl logs --follow load | grep -v ' unknown$' # without the checker's progress
kubectl wait --for jsonpath='{.status.phase}'=Succeeded pod/load --timeout 1m

step "restore"
client FLUSHALL
client SET precious after
kubectl create job restore --from cronjob/vega-restore --dry-run=client -o yaml |
	kubectl set env --local -f - -o yaml BACKUP="$backup" FLAGS=--overwrite | kubectl create -f -
kubectl wait --for condition=Complete job/restore --timeout 5m
expect before client GET precious
(($(client FT.SEARCH documents hello LIMIT 0 0) >= documents)) || fail "the restore lacks some of $documents documents"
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
[[ $(secret) == "$first_secret" ]] || fail "the Secret has changed"
step "passed after $SECONDS s"
