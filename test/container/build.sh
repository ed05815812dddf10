#!/usr/bin/env bash
# Builds the Dockerfile and tags the image "vegadb". Requires Debian and root.
#
# Usage: build.sh DIR [PODMAN BUILD FLAGS]
#
# The script does not need a registry, because it creates both base images locally. It builds the
# Debian image with debootstrap, and the golang image from Debian plus this machine's Go toolchain.
# The images are stored in DIR, separately from the machine's own images. DIR/podman is a wrapper
# that runs podman against that store.
set -euo pipefail
mkdir -p "$1"
dir="$(realpath "$1")"
shift
cd "$(dirname "$0")/../.."

if ! type podman runc debootstrap iptables >/dev/null 2>&1 || [ ! -x /usr/lib/podman/aardvark-dns ]; then
	apt-get update -qq
	DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends podman runc debootstrap iptables netavark aardvark-dns
fi

cat >"$dir/containers.conf" <<END
[containers]
# podman's default ulimits exceed the hard limits of some machines.
default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=20000:20000"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
[network]
network_backend = "netavark"
network_config_dir = "$dir/networks"
END
cat >"$dir/storage.conf" <<END
[storage]
driver = "overlay"
graphroot = "$dir/store"
runroot = "/run/vega-containers-$(cksum <<<"$dir" | cut -d' ' -f1)"
END
cat >"$dir/podman" <<END
#!/bin/sh
CONTAINERS_CONF="$dir/containers.conf" CONTAINERS_STORAGE_CONF="$dir/storage.conf" exec podman "\$@"
END
chmod +x "$dir/podman"
podman="$dir/podman"

golang="$(sed -n 's/^FROM \(golang:[^ ]*\).*/\1/p' Dockerfile)"
debian="$(sed -n 's/^FROM \(debian:[^ ]*\).*/\1/p' Dockerfile)"
if ! "$podman" image exists "docker.io/library/$debian" || ! "$podman" image exists "docker.io/library/$golang"; then
	release="${debian#debian:}"
	if [ ! -x "$dir/debian/bin/bash" ] || [ -d "$dir/debian/debootstrap" ]; then
		debootstrap --variant=minbase "${release%-slim}" "$dir/debian"
	fi
	rm -f "$dir"/debian/var/cache/apt/archives/*.deb
	path=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
	tar -C "$dir/debian" -c . | "$podman" import --quiet --change "ENV PATH=$path" - "docker.io/library/$debian"
	tar -C "$dir/debian" -c . | "$podman" import --quiet --change "ENV PATH=/go/root/bin:$path" \
		--change "ENV GOMODCACHE=/go/modules" --change "ENV GOCACHE=/go/cache" --change "ENV GOPROXY=off" - "docker.io/library/$golang"
	rm -rf "$dir/debian"
fi

go mod download
"$podman" build --format docker --layers --pull-never --network host --tag docker.io/library/vegadb \
	--volume "$(go env GOROOT):/go/root:ro" --volume "$(go env GOMODCACHE):/go/modules" --volume "$(go env GOCACHE):/go/cache" "$@" .
"$podman" image prune --force >/dev/null
