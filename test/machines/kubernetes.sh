#!/usr/bin/env bash
# Applies packaging/kubernetes to a real Kubernetes with one node, which it starts on this machine: the pods become a cluster, take a backup,
# and are replaced one by one under load. It needs Debian, root and micromamba, and takes a few minutes. `make test-packaging` is faster and
# goes further, but plays Kubernetes itself.
set -euo pipefail
cd "$(dirname "$0")/../.."
work="$(mktemp -d)" state=/run/vega-kubernetes tools="$PWD/dist/kubernetes"
address="$(hostname -I | cut -d' ' -f1)"
export KUBECONFIG="$work/kubeconfig" PATH="$tools/bin:$PATH"
processes=()

daemon() { # daemon NAME COMMAND…
	"${@:2}" >"$work/$1.log" 2>&1 &
	processes+=($!)
}

clean() {
	timeout 60 kubectl delete namespace vegadb >/dev/null 2>&1 || true
	for ((i = ${#processes[@]} - 1; i >= 0; i--)); do
		kill "${processes[i]}" 2>/dev/null && wait "${processes[i]}" || true
	done
	kube-proxy --cleanup >/dev/null 2>&1 || true
	iptables-save | grep -v KUBE- | iptables-restore || true
	ip link delete vega-kube 2>/dev/null || true
	umount "$work/kubelet" 2>/dev/null || true
	rm -rf "$work" "$state"
}
trap clean EXIT

if ! command -v containerd podman >/dev/null; then
	apt-get update -qq
	DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends containerd podman runc containernetworking-plugins conntrack iptables
fi
[ -x "$tools/bin/kubelet" ] || micromamba create -y -q -p "$tools" -c conda-forge kubernetes-server=1.34 kubernetes-client=1.34 coredns
go -C bench build -o "$work/etcdnode" ./cmd/etcdnode

test/container/build.sh dist/containers
dist/containers/podman tag vegadb localhost/vegadb:latest
dist/containers/podman save --quiet --format docker-archive --output "$work/vegadb.tar" localhost/vegadb:latest
dist/containers/podman untag vegadb localhost/vegadb:latest
mkdir -p "$work/image" "$work/volumes"
CGO_ENABLED=0 go build -o "$work/image/vega-server" ./cmd/server

# The program pause keeps the network of a pod.
cat >"$work/pause.go" <<END
package main

import (
	"os"
	"os/signal"
	"syscall"
)

func main() {
	end := make(chan os.Signal, 1)
	signal.Notify(end, syscall.SIGTERM)
	<-end
}
END
CGO_ENABLED=0 go build -o "$work/image/pause" "$work/pause.go"
printf 'FROM scratch\nCOPY pause /pause\nENTRYPOINT ["/pause"]\n' >"$work/image/Dockerfile"
podman --cgroup-manager cgroupfs build --quiet --format docker --tag localhost/pause:1 "$work/image"
podman --cgroup-manager cgroupfs save --quiet --format docker-archive --output "$work/pause.tar" localhost/pause:1

cat >"$KUBECONFIG" <<END
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://127.0.0.1:26443", insecure-skip-tls-verify: true}}]
users: [{name: admin, user: {token: token}}]
contexts: [{name: test, context: {cluster: test, user: admin}}]
current-context: test
END
cat >"$work/containerd.toml" <<END
version = 2
root = "$work/containerd"
state = "$state"
[grpc]
  address = "$state/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/pause:1"
  restrict_oom_score_adj = true
  cni = {bin_dir = "/usr/lib/cni", conf_dir = "$work/cni"}
END
mkdir "$work/cni"
cat >"$work/cni/10-bridge.conflist" <<END
{"cniVersion": "0.4.0", "name": "test", "plugins": [{"type": "bridge", "bridge": "vega-kube", "isGateway": true, "ipMasq": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "ranges": [[{"subnet": "10.244.0.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}], "dataDir": "$work/addresses"}}]}
END
cat >"$work/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupDriver: cgroupfs
failSwapOn: false
failCgroupV1: false
enforceNodeAllocatable: []
clusterDNS: [10.96.0.10]
clusterDomain: cluster.local
containerRuntimeEndpoint: unix://$state/containerd.sock
port: 26250
healthzPort: 0
evictionHard: {memory.available: 100Mi, nodefs.available: "1%", imagefs.available: "1%"}
END
printf '.:26253 {\n  kubernetes cluster.local {\n    kubeconfig %s test\n    ttl 1\n  }\n}\n' "$KUBECONFIG" >"$work/Corefile"

openssl genrsa -out "$work/accounts.key" 2048 2>/dev/null
echo 'token,admin,1,system:masters' >"$work/tokens.csv"
daemon etcd "$work/etcdnode" --name test --data-dir "$work/etcd" --log-level error --initial-cluster test=http://127.0.0.1:26380 \
	--listen-client-urls http://127.0.0.1:26379 --advertise-client-urls http://127.0.0.1:26379 \
	--listen-peer-urls http://127.0.0.1:26380 --initial-advertise-peer-urls http://127.0.0.1:26380
daemon apiserver kube-apiserver --etcd-servers http://127.0.0.1:26379 --secure-port 26443 --cert-dir "$work/certs" --token-auth-file "$work/tokens.csv" \
	--service-account-key-file "$work/accounts.key" --service-account-signing-key-file "$work/accounts.key" --service-account-issuer https://kubernetes.default.svc \
	--service-cluster-ip-range 10.96.0.0/16 --authorization-mode RBAC --kubelet-preferred-address-types InternalIP
until kubectl get --raw /readyz >/dev/null 2>&1; do sleep 0.5; done
daemon controllers kube-controller-manager --kubeconfig "$KUBECONFIG" --service-account-private-key-file "$work/accounts.key" --leader-elect=false --secure-port 0
daemon scheduler kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0
daemon containerd containerd --config "$work/containerd.toml"
until ctr --address "$state/containerd.sock" version >/dev/null 2>&1; do sleep 0.5; done
for image in pause vegadb; do ctr --address "$state/containerd.sock" --namespace k8s.io images import "$work/$image.tar"; done
ctr --address "$state/containerd.sock" --namespace k8s.io images tag localhost/vegadb:latest localhost/vegadb:next
daemon kubelet kubelet --config "$work/kubelet.yaml" --kubeconfig "$KUBECONFIG" --hostname-override test --root-dir "$work/kubelet"
daemon proxy kube-proxy --kubeconfig "$KUBECONFIG" --hostname-override test --conntrack-max-per-core 0 --healthz-bind-address 127.0.0.1:26256 --metrics-bind-address 127.0.0.1:26249
daemon dns coredns -conf "$work/Corefile"

VEGA_TEST_WORK="$work" VEGA_TEST_ADDRESS="$address" bash test/machines/pods.sh
