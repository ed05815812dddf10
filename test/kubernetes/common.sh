# Shared setup for run.sh and aliases.sh. It creates a namespace and deletes it when the script
# exits. The cluster must have three machines and must provision volumes for claims that do not
# specify a storage class. The scripts use these environment variables:
#
#   CONTEXT                  the kubeconfig context to test in (the current context is never used)
#   IMAGE                    the VegaDB image and tag, which the machines must have or be able to pull
#   FROM                     the commit of the last release, whose chart the tests upgrade from
#   OLD_IMAGE                the image for that release (defaults to IMAGE)
#   MACHINE_OFF, MACHINE_ON  optional commands that turn the named machine off and on
# shellcheck shell=bash
set -euo pipefail
cd "$(dirname "$0")/../.."
: "${CONTEXT:?specify the cluster to test in, such as CONTEXT=kind-kind}" "${IMAGE:?specify the image, such as IMAGE=vegadb:test}"
[[ -z ${MACHINE_OFF:-} ]] || : "${MACHINE_ON:?required when MACHINE_OFF is set}"
namespace=vegadb-test-$RANDOM$RANDOM
chart=packaging/helm/vegadb
machine_off=
work=$(mktemp -d)
# shellcheck disable=SC2034 # The scripts that source this file use old_chart.
old_chart=$work/$chart
git archive "${FROM:?specify the commit of the last release}" $chart | tar -x -C "$work"

kubectl() { command kubectl --context "$CONTEXT" --namespace $namespace "$@"; }
helm() { command helm --kube-context "$CONTEXT" --namespace $namespace "$@"; }
step() { echo "== $(date +%T) $*"; }
fail() { echo "FAIL: $*" >&2 && exit 1; }

# expect VALUE COMMAND… fails unless the command prints VALUE.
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
