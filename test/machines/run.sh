#!/usr/bin/env bash
# Tests the operations guides under a real systemd. The script builds the deb package, installs it
# on four machines, and then sets up a secured cluster, takes a backup, performs a rolling upgrade
# under load, and replaces a dead node. The machines are podman containers running Debian.
#
# It requires Debian and root, and takes a few minutes. In contrast, `make test-packaging` runs
# every command in the guides, but without systemd.
set -euo pipefail
cd "$(dirname "$0")/../.."
network=vega-machines subnet=10.99.77
work="$(mktemp -d)"
machines=(db1 db2 db3 operator)

podman() {
	command podman --cgroup-manager cgroupfs --runtime runc "$@"
}

clean() {
	podman rm --force "${machines[@]/#/vega-}" >/dev/null 2>&1 || true
	podman network rm "$network" >/dev/null 2>&1 || true
	rm -rf "$work"
}
trap clean EXIT

on() { # on MACHINE COMMAND…
	podman exec "vega-$1" "${@:2}"
}

missing=()
for tool in podman runc debootstrap; do command -v "$tool" >/dev/null || missing+=("$tool"); done
if ((${#missing[@]})); then
	apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" netavark aardvark-dns
fi
TARGETS="linux_$(go env GOARCH)" scripts/release.sh --snapshot

if ! podman image exists vega-machine; then
	debootstrap --variant=minbase --include=systemd-sysv,dbus,openssh-server,sudo,ca-certificates bookworm "$work/debian"
	tar -C "$work/debian" -c . | podman import - vega-machine
fi
podman network create --subnet "$subnet.0/24" --gateway "$subnet.254" "$network" >/dev/null

# systemd must be able to create mounts for its services, and credentials are visible to a service
# only if / is a shared mount.
start=(run --detach --systemd always --network "$network" --cap-add SYS_ADMIN --security-opt seccomp=unconfined --security-opt unmask=ALL
	--ulimit "nofile=$(ulimit -Hn):$(ulimit -Hn)" --ulimit nproc=20000:20000)
for i in 1 2 3; do start+=(--add-host "db$i:$subnet.$i" --add-host "db$i.example:$subnet.$i"); done
for i in "${!machines[@]}"; do
	name="${machines[$i]}"
	podman "${start[@]}" --name "vega-$name" --hostname "$name" --ip "$subnet.$((i + 1))" vega-machine /sbin/init >/dev/null
	podman cp dist/release/*.deb "vega-$name:/root/vegadb.deb"
	until on "$name" systemctl is-system-running --wait 2>/dev/null | grep -q -e running -e degraded; do sleep 0.2; done
	on "$name" mount --make-rshared /
	on "$name" dpkg --install /root/vegadb.deb
	on "$name" sh -c 'systemd-analyze verify vega-server.service vega-router.service vega-backup.service vega-backup.timer'
done
on operator ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
for i in 1 2 3; do
	on operator cat /root/.ssh/id_ed25519.pub | podman exec --interactive "vega-db$i" sh -c 'mkdir -p /root/.ssh && cat > /root/.ssh/authorized_keys'
done
podman cp test/machines/operator.sh vega-operator:/root/operator.sh
on operator bash /root/operator.sh "$subnet"
