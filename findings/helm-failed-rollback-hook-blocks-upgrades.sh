#!/usr/bin/env bash
# Guess: If a pre-rollback hook fails, Helm marks the revision as failed, as it does for a
#        pre-upgrade hook.
# Seen:  Helm 4.2.0 leaves the revision in "pending-rollback" and rejects every upgrade with
#        "another operation is in progress" until a rollback succeeds. This script uses three
#        loopback ports, starting at PORT.
set -euo pipefail
dir=$(mktemp -d)
trap 'jobs -p | xargs -r kill -KILL; rm -rf "$dir"' EXIT
cd "$dir"
micromamba create -y -q -p "$dir/tools" -c conda-forge kubernetes-helm=4.2.0 kubernetes-server=1.34.3 etcd=3.4.16 openssl
port=${PORT:-28440}
token=$(tools/bin/openssl rand -hex 16)
export PATH=$dir/tools/bin:$PATH KUBECONFIG=$dir/none
export HELM_KUBEAPISERVER=https://127.0.0.1:$port HELM_KUBETOKEN=$token HELM_KUBECAFILE=$dir/apiserver.crt

store=http://127.0.0.1:$((port + 1))
etcd --listen-client-urls $store --advertise-client-urls $store --listen-peer-urls http://127.0.0.1:$((port + 2)) &>etcd.log &
echo "$token,admin,admin,system:masters" >tokens
openssl genrsa -out key 2048
kube-apiserver --etcd-servers $store --bind-address 127.0.0.1 --secure-port "$port" --cert-dir . --token-auth-file tokens \
	--advertise-address 192.0.2.1 --service-account-issuer a --service-account-key-file key --service-account-signing-key-file key &>api.log &
for _ in {1..120}; do
	helm list &>/dev/null && break
	sleep 1
done

# The hook fails because its name is invalid.
mkdir -p chart/templates
printf 'apiVersion: v2\nname: chart\nversion: 1.0.0\n' >chart/Chart.yaml
cat >chart/templates/hook.yaml <<END
apiVersion: v1
kind: ConfigMap
metadata: {name: INVALID, annotations: {helm.sh/hook: "pre-upgrade,pre-rollback"}}
END
export HELM_NAMESPACE=example
status() { helm status a | sed -n 's/^STATUS: //p'; }
helm install a ./chart --create-namespace >/dev/null
helm upgrade a ./chart 2>/dev/null || echo "after a failed pre-upgrade hook: $(status)"
[ "$(status)" = failed ]
helm rollback a 1 2>/dev/null || echo "after a failed pre-rollback hook: $(status)"
[ "$(status)" = pending-rollback ]
(helm upgrade a ./chart --no-hooks 2>&1 || true) | grep 'another operation'
helm rollback a 1 --no-hooks
helm upgrade a ./chart --no-hooks >/dev/null
