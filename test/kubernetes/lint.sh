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

# renders VALUES TEXT renders the chart with VALUES and expects TEXT in the output. The output must
# not contain a Secret, or a job that starts automatically.
renders() {
	helm lint --quiet --strict $chart --set "$minimum,$1"
	helm template vega $chart --set "$minimum,$1" >"$work/output"
	grep -qF -- "$2" "$work/output" || fail "with $1, the output does not contain $2"
	! grep -E '^kind: (Secret|Job)$|helm.sh/hook' "$work/output" || fail "with $1, the output has a Secret, a Job or a hook"
}

# refuses VALUES TEXT expects rendering with VALUES to fail with an error that contains TEXT.
refuses() {
	! helm template vega $chart --set "$minimum,$1" &>"$work/output" || fail "the chart accepts $1"
	grep -qF -- "$2" "$work/output" || fail "with $1, the error does not contain $2: $(<"$work/output")"
}

minimum=image.repository=vegadb,auth.existingSecret=own
tls=tls.enabled=true,tls.existingSecret=certs
renders replicaCount=1 --addr=0.0.0.0:6379
renders image.registry=host:5000,image.tag=20300131 '"host:5000/vegadb:20300131"'
renders image.tag=0123456 '"vegadb:0123456"'
renders image.repository=host/vegadb:1.2 '"host/vegadb:1.2"'
renders $tls,tls.peers=false --cluster-secret-file
renders $tls 'VEGA_ADMIN_TLS'
renders $tls,metrics.serviceMonitor.enabled=true 'scheme: https'
renders sentinel.enabled=true --sentinel-addr=0.0.0.0:26379
renders compression.enabled=true --compression=true
renders compression.existingSecret=trained,compression.dictionaryKey=v2 --compression-dictionary=/dictionary/v2
renders compression.existingSecret=trained 'secretName: "trained", defaultMode: 0440, optional: true'
renders compression=null 'kind: StatefulSet'
renders backup.s3Url=s3://bucket/path,backup.existingSecret=aws '[backup, "s3://bucket/path"'
renders topologySpread.topologyKey=topology.kubernetes.io/zone "labels['topology.kubernetes.io/zone']"
renders $tls,tls.optional=true --tls-optional=true
renders backup.activeDeadlineSeconds=null 'activeDeadlineSeconds: 72000'
renders backup.enabled=false 'name: vega-undo'
# shellcheck disable=SC2016 # Kubernetes expands $(POD) and $(NAMESPACE), not the shell.
renders clusterDomain=example.test ',$(POD).vega-nodes.$(NAMESPACE).svc.example.test'
renders global.imageRegistry=mirror,global.unknown=1,image.registry=host '"mirror/vegadb:latest"'
renders global.imageRegistry=mirror,image.repository=host:5000/team/vegadb '"mirror/team/vegadb:latest"'
renders global.imageRegistry=mirror.test/ '"mirror.test/vegadb:latest"'
renders podLabels=null,podAnnotations=null,commonLabels=null 'kind: StatefulSet'
renders 'global.imagePullSecrets={shared},imagePullSecrets[0].name=own' '- name: shared'
renders 'extraContainers[0].name=sidecar,extraVolumes[0].name=cache' '- name: sidecar'
renders networkPolicy.enabled=true 'policyTypes: [Ingress]'
renders 'networkPolicy.egress[0].ports[0].port=443' 'policyTypes: [Ingress, Egress]'

renders namespaceOverride=other,commonLabels.team=shop,networkPolicy.enabled=true,metrics.serviceMonitor.enabled=true other
objects=$(grep -c '^kind: ' "$work/output")
for line in '  namespace: "other"' '    team: shop'; do
	(($(grep -cxF "$line" "$work/output") == objects)) || fail "not all $objects objects have $line"
done

# Aliases must produce different names and selectors, even if the release name is so long that the
# alias is truncated.
mkdir -p "$work/shop/charts"
cp -r $chart "$work/shop/charts"
echo '{"apiVersion": "v2", "name": "shop", "version": "1.0.0", "dependencies": [
	{"name": "vegadb", "version": "*", "alias": "cache"}, {"name": "vegadb", "version": "*", "alias": "job_Queue"}]}' >"$work/shop/Chart.yaml"
for release in vega "$(printf 'long%.0s' {1..13})"; do
	helm template "$release" "$work/shop" --set "cache.${minimum//,/,cache.},job_Queue.${minimum//,/,job_Queue.}" >"$work/output"
	for field in serviceName app.kubernetes.io/name; do
		(($(grep -oE "$field: [a-z0-9-]+$" "$work/output" | sort -u | wc -l) == 2)) || fail "the aliases of $release do not have two distinct, valid values for $field"
	done
done

# To test the upgrade check without a cluster, patch a copy of the chart to read the state of the
# pods from values instead of calling lookup.
cp -r $chart "$work/upgrade"
rm "$work/upgrade/values.schema.json"
# shellcheck disable=SC2016 # The dollar signs belong to Helm template variables.
sed -i -e 's/$set := lookup .* -}}/$set := dict "spec" (dict "replicas" .Values.replicaCount) -}}/' \
	-e 's/$pod := lookup .* -}}/$pod := ternary dict (first $).Values.ready (lt . (int (first $).Values.down)) -}}/' \
	"$work/upgrade/templates/_upgrade.tpl"
echo '{{ include "vegadb.checkRestart" (list . "new") }}' >"$work/upgrade/templates/check.yaml"
while read -r pods down want; do
	got=$(helm template vega "$work/upgrade" --set "$minimum,replicaCount=$pods,down=$down" \
		--set-json 'ready={"metadata": {}, "status": {"conditions": [{"type": "Ready", "status": "True"}]}}' 2>&1) || true
	[[ $got == *"$want"* ]] || fail "with $down of $pods pods down, the output does not contain $want: $got"
done <<END
3 0 kind: StatefulSet
3 1 this upgrade would restart
3 2 kind: StatefulSet
4 2 this upgrade would restart
4 3 kind: StatefulSet
END

# Use the same technique to check that the pod template depends on the dictionary's contents.
# shellcheck disable=SC2016 # The dollar signs belong to Helm template variables.
sed -i 's/$secret := lookup .* -}}/$secret := $.Values.secret -}}/' "$work/upgrade/templates/statefulset.yaml"
rm "$work/upgrade/templates/check.yaml"
helm template vega "$work/upgrade" --set "$minimum,compression.existingSecret=trained" \
	--set-json 'secret={"data": {"values.dict": "AAAA"}}' >"$work/output"
grep -qF "vegadb/dictionary: $(printf AAAA | sha256sum | cut -d' ' -f1)" "$work/output" ||
	fail "a new dictionary would not restart the pods"

# A number in a values file is not the tag that was typed, unless the pods already run that tag.
echo 'image: {tag: 0123456}' >"$work/octal.yaml"
! helm template vega $chart --set "$minimum" -f "$work/octal.yaml" &>"$work/output" || fail "the chart accepts a number as a tag"
grep -qF 'put the tag in quotes' "$work/output" || fail "the error does not explain the tag: $(<"$work/output")"
# shellcheck disable=SC2016 # The dollar signs belong to Helm template variables.
sed -i 's/$running := lookup .* -}}/$running := .Values.running -}}/' "$work/upgrade/templates/_upgrade.tpl"
helm template vega "$work/upgrade" --set "$minimum,running.spec.template.spec.containers[0].image=vegadb:7" \
	--set-json image.tag=7 >"$work/output" || fail "the chart rejects the tag that is in use"

refuses compression.dictionaryKey=a/b dictionaryKey
refuses resources.limit.memory=1Gi limit
refuses networkPolicy.enable=true enable
refuses auth.existingSecret= 'set auth.existingSecret'
refuses image.repository= 'an image is required'
refuses tls.enabled=true tls.existingSecret
refuses auth.user=ops auth.usersKey
refuses replicaCount=2 replicaCount
refuses auth.password=ignored password
echo "ok: the chart renders, and the manifests are current"
