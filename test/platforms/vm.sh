#!/usr/bin/env bash
# Boots a small Debian machine with systemd and cgroup v2, and runs commands in it as root.
#
#	vm.sh up              boots the machine, whose disks survive until `down`
#	vm.sh exec COMMAND…   runs a command, passing on its input, output and exit status
#	vm.sh cut             cuts the power; `up` then boots from what had reached the disks
#	vm.sh down            discards the machine
#
# The machine has one CPU, an empty 2 GiB disk at /dev/vdb, and no route to any network. It uses KVM
# if the processor supports that, and is emulated otherwise. These variables configure it:
#
#	VM_FILES    a directory that is copied over / on the first boot
#	VM_MEMORY   the memory in MiB (1024)
#	VM_PORT     a free loopback port for SSH, which also identifies the machine (2222)
#	VM_CACHE    the directory for the image and the machines (~/.cache/vegadb/vm)
#
# The first `up` builds the image, which requires root. To rebuild it, delete $VM_CACHE. The serial
# console is written to $VM_CACHE/$VM_PORT/console.log. The script requires the Debian packages
# debootstrap, e2fsprogs, qemu-system-x86, qemu-utils and openssh-client.
set -euo pipefail
cache=$(realpath -m "${VM_CACHE:-$HOME/.cache/vegadb/vm}")
port=${VM_PORT:-2222}
machine=$cache/$port
fail() { echo "vm.sh: $*" >&2 && exit 2; }

image() {
	[ ! -e "$cache/base.img" ] || return 0
	local root=$cache/root
	rm -rf --one-file-system "$root" "$cache"/key*
	mkdir -p "$root"
	unshare --mount debootstrap --variant=minbase trixie "$root"
	printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d"
	# shellcheck disable=SC2016 # the inner shell expands the variables
	unshare --mount chroot "$root" sh -ec '
		mount -t proc proc /proc
		apt-get update -qq
		DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
			systemd-sysv udev dbus kmod busybox-static openssh-server iproute2 procps \
			e2fsprogs xfsprogs redis-tools rpm
		cd /tmp
		apt-get download $(apt-cache depends linux-image-cloud-amd64 | sed -n "s/ *Depends: //p")
		dpkg-deb --fsys-tarfile linux-image-*.deb | tar -x --keep-directory-symlink -C /
		rm ./*.deb /usr/sbin/policy-rc.d
		apt-get clean
		kernel=$(ls /lib/modules)
		depmod "$kernel"
		systemctl enable systemd-networkd
		systemctl mask apt-daily.timer apt-daily-upgrade.timer e2scrub_reap.service getty.target

		# A minimal initramfs boots much faster under emulation than the standard one.
		mkdir -p initrd/dev initrd/root && cd initrd && cp /bin/busybox .
		echo "#!/busybox sh" >init && chmod +x init
		for module in $(modprobe -S "$kernel" -a -D virtio_pci virtio_blk ext4 | sed -n "s/^insmod //p"); do
			busybox xzcat "$module" >"$(basename "$module" .xz)"
			echo "/busybox insmod $(basename "$module" .xz)" >>init
		done
		echo "/busybox mount -t devtmpfs dev /dev; /busybox mount -t ext4 /dev/vda /root" >>init
		echo "exec /busybox switch_root /root /sbin/init" >>init
		find . | busybox cpio -o -H newc >/boot/initrd'
	echo vega-vm >"$root/etc/hostname"
	printf '[Match]\nType=ether\n[Network]\nAddress=10.0.2.15/24\n' >"$root/etc/systemd/network/vm.network"
	ssh-keygen -q -t ed25519 -N '' -C vega-vm -f "$cache/key"
	install -D -m 600 "$cache/key.pub" "$root/root/.ssh/authorized_keys"
	cp "$root"/boot/vmlinuz-* "$cache/kernel"
	cp "$root/boot/initrd" "$cache/initrd"
	mkfs.ext4 -q -F -d "$root" "$cache/base.tmp" 6G
	mv "$cache/base.tmp" "$cache/base.img"
	rm -rf --one-file-system "$root"
}

guest() {
	ssh -F /dev/null -i "$cache/key" -p "$port" -o IdentitiesOnly=yes -o BatchMode=yes -o LogLevel=ERROR \
		-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o ConnectTimeout=30 \
		-o ControlMaster=auto -o ControlPath="$machine/ssh" -o ControlPersist=1h root@127.0.0.1 "${*@Q}"
}

# The command line is checked too, because the process ID may have been reused.
running() { [ -e "$machine/pid" ] && grep -qsF "$machine/pid" "/proc/$(cat "$machine/pid")/cmdline"; }

up() {
	image >&2
	local fresh=
	if [ ! -d "$machine" ]; then
		fresh=yes
		mkdir -p "$machine/empty"
		qemu-img create -q -f qcow2 -F raw -b "$cache/base.img" "$machine/root.qcow2"
		qemu-img create -q -f qcow2 "$machine/data.qcow2" 2G
		tar -c -f "$machine/files.tar" --owner 0 --group 0 -C "${VM_FILES:-$machine/empty}" .
	fi
	# Some virtual hosts provide a /dev/kvm that cannot boot an ordinary kernel.
	local cpu=(-accel "tcg,tb-size=256" -cpu Westmere)
	if [ -w /dev/kvm ] && grep -qwE 'vmx|svm' /proc/cpuinfo; then cpu=(-accel kvm -cpu host); fi
	qemu-system-x86_64 "${cpu[@]}" -smp 1 -m "${VM_MEMORY:-1024}" -nodefaults -display none \
		-kernel "$cache/kernel" -initrd "$cache/initrd" -append "console=ttyS0 quiet mitigations=off no_timer_check" \
		-drive "if=virtio,file=$machine/root.qcow2,discard=unmap" -drive "if=virtio,file=$machine/data.qcow2,discard=unmap" \
		-drive "if=virtio,file=$machine/files.tar,format=raw,readonly=on" -device virtio-rng-pci \
		-netdev "user,id=net,restrict=on,hostfwd=tcp:127.0.0.1:$port-:22" -device virtio-net-pci,netdev=net,romfile= \
		-serial "file:$machine/console.log" -pidfile "$machine/pid" -daemonize
	local deadline=$((SECONDS + 600))
	until guest true </dev/null &>/dev/null; do
		if ! running || ((SECONDS > deadline)); then fail "the machine did not boot: $(tail "$machine/console.log")"; fi
		sleep 2
	done
	[ -z "$fresh" ] || guest sh -c 'tar -x -f /dev/vdc -C / --no-overwrite-dir && sync' </dev/null
}

cut() {
	if running; then kill -KILL "$(cat "$machine/pid")"; fi
	while running; do sleep 0.1; done
	sleep 1 # the kernel releases the disks and the port last
	rm -f "$machine/pid" "$machine/ssh"
}

down() { cut && rm -rf "$machine"; }

case "${1:-}" in
up | cut | down) "$1" ;;
exec) guest "${@:2}" ;;
*) fail "use up, exec, cut or down" ;;
esac
