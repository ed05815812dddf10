# The setup that run.sh and aliases.sh share. It creates a namespace, and deletes it when the script exits.
# The cluster needs three machines, and volumes for claims without a storage class.
#
#   CONTEXT                  the cluster, as named in your kubeconfig. The current context is never used
#   IMAGE                    VegaDB's image with its tag, which the machines must have or be able to pull
#   FROM                     the commit of the last release, whose chart is upgraded
#   OLD_IMAGE                the image of that release. The default is IMAGE
#   MACHINE_OFF, MACHINE_ON  optional commands that get the name of a machine, and switch it off and on
# shellcheck shell=bash
set -euo pipefail
cd "$(dirname "$0")/../.."
: "${CONTEXT:?name the cluster to test in, such as CONTEXT=kind-kind}" "${IMAGE:?name the image, such as IMAGE=vegadb:test}"
[[ -z ${MACHINE_OFF:-} ]] || : "${MACHINE_ON:?MACHINE_OFF needs it}"
namespace=vegadb-test-$RANDOM$RANDOM
chart=packaging/helm/vegadb
machine_off=
work=$(mktemp -d)
old_chart=$work/$chart
git archive "${FROM:?name the commit of the last release}" $chart | tar -x -C "$work"

kubectl() { command kubectl --context "$CONTEXT" --namespace $namespace "$@"; }
helm() { command helm --kube-context "$CONTEXT" --namespace $namespace "$@"; }
step() { echo "== $(date +%T) $*"; }
fail() { echo "FAIL: $*" >&2 && exit 1; }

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

# rejected TEXT COMMAND… expects a command to fail with TEXT in its output.
rejected() {
	local output
	! output=$("${@:2}" 2>&1) || fail "${*:2} was not rejected"
	[[ $output == *"$1"* ]] || fail "${*:2} printed $output, want $1"
}

# run_job NAME CRONJOB VARIABLE=VALUE… runs a job from one of the chart's templates, as the guide does.
run_job() {
	kubectl create job "$1" --from "cronjob/$2" --dry-run=client -o yaml |
		kubectl set env --local -f - -o yaml "${@:3}" | kubectl create -f -
	kubectl wait --for condition=Complete "job/$1" --timeout 10m
	kubectl logs "job/$1"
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
	rm -rf "$work"
	exit $status
}

kubectl create namespace $namespace
trap clean_up EXIT
kubectl label namespace $namespace pod-security.kubernetes.io/enforce=restricted
