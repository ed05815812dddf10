#!/usr/bin/env bash
# Checks the Helm chart without a cluster (`make lint-chart`).
set -euo pipefail
cd "$(dirname "$0")/../.."
chart=packaging/helm/vegadb
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
fail() { echo "FAIL: $*" >&2 && exit 1; }

scripts/manifests.sh "$work"
diff -ru --exclude kustomization.yaml packaging/kubernetes "$work" || fail "the manifests are stale: run make manifests"

# renders VALUES TEXT expects TEXT in the output. No rendering may contain a Secret, or a job that starts by itself.
renders() {
	helm lint --quiet --strict $chart --set "$minimum,$1"
	helm template vega $chart --set "$minimum,$1" >"$work/output"
	grep -qF -- "$2" "$work/output" || fail "with $1, the output lacks $2"
	! grep -E '^kind: (Secret|Job)$|helm.sh/hook' "$work/output" || fail "with $1, the output has a Secret, a Job or a hook"
}

# refuses VALUES TEXT expects an error that contains TEXT.
refuses() {
	! helm template vega $chart --set "$minimum,$1" &>"$work/output" || fail "the chart accepts $1"
	grep -qF -- "$2" "$work/output" || fail "with $1, the error lacks $2: $(<"$work/output")"
}

minimum=image.repository=vegadb,auth.existingSecret=own
tls=tls.enabled=true,tls.existingSecret=certs
renders replicaCount=1 --addr=0.0.0.0:6379
renders image.registry=host:5000,image.tag=20300131 '"host:5000/vegadb:20300131"'
renders image.repository=host/vegadb:1.2 '"host/vegadb:1.2"'
renders $tls,tls.peers=false --cluster-secret-file
renders $tls,metrics.serviceMonitor.enabled=true 'scheme: https'
renders sentinel.enabled=true --sentinel-addr=0.0.0.0:26379
renders backup.s3Url=s3://bucket/path,backup.existingSecret=aws '[backup, "s3://bucket/path"'
renders topologySpread.topologyKey=topology.kubernetes.io/zone "labels['topology.kubernetes.io/zone']"
refuses auth.existingSecret= 'set auth.existingSecret'
refuses image.repository= 'name the image'
refuses tls.enabled=true tls.existingSecret
refuses auth.user=ops auth.usersKey
refuses replicaCount=2 replicaCount
refuses auth.password=ignored password
echo "ok: the chart renders, and the manifests are current"
