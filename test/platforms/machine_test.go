//go:build platforms

package platforms

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var releaseDir = flag.String("release", "", "test the packages in this `directory` instead of building them")

// A machine is a virtual Debian machine with systemd and cgroup v2 (see vm.sh). It has the packages
// of the current commit in /root/new.deb and /root/new.rpm, and those of the previous release in
// /root/old.deb and /root/old.rpm.
type machine struct {
	env []string // for vm.sh
}

// boot starts a new machine with the given memory, and discards it when the test ends.
func boot(t *testing.T, memoryMiB int) *machine { return bootWithOld(t, memoryMiB, os.Getenv("FROM")) }

// bootWithOld is like boot, but builds the old packages from the given commit instead of FROM.
func bootWithOld(t *testing.T, memoryMiB int, commit string) *machine {
	installPackages(t, "debootstrap", "e2fsprogs", "qemu-system-x86", "qemu-utils", "openssh-client")
	files := t.TempDir()
	for name, dir := range map[string]string{"new": currentPackages(t), "old": previousPackages(t, commit)} {
		command(t, "sh", "-ec", `install -D "$1"/*.deb "$2.deb"; cp "$1"/*.rpm "$2.rpm"`,
			"-", dir, filepath.Join(files, "root", name))
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := ln.Addr().(*net.TCPAddr).Port
	ln.Close()
	m := &machine{env: []string{"VM_FILES=" + files, fmt.Sprint("VM_MEMORY=", memoryMiB), fmt.Sprint("VM_PORT=", port)}}
	t.Cleanup(func() { m.control(t, "down") })
	m.control(t, "up")
	return m
}

// control runs vm.sh with the argument up, cut or down.
func (m *machine) control(t *testing.T, action string) {
	t.Helper()
	command(t, "env", append(m.env[:len(m.env):len(m.env)], "./vm.sh", action)...)
}

// currentPackages returns the directory with the packages of the current commit.
func currentPackages(t *testing.T) string {
	if *releaseDir == "" {
		*releaseDir = buildPackages(t, root)
	}
	return *releaseDir
}

// previousPackages returns the directory with the packages of an earlier commit. They are built
// with that commit's own configuration, and kept for later runs.
func previousPackages(t *testing.T, commit string) string {
	cache, err := os.UserCacheDir()
	if commit == "" || err != nil {
		t.Fatalf("FROM is not set, or there is no cache directory (%v): run make test-platforms", err)
	}
	kept := filepath.Join(cache, "vegadb", "release-"+commit)
	if _, err := os.Stat(filepath.Join(kept, "SHA256SUMS")); err != nil {
		clone := t.TempDir()
		command(t, "git", "clone", "--quiet", "--shared", "--no-checkout", root, clone)
		command(t, "git", "-C", clone, "checkout", "--quiet", commit)
		command(t, "sh", "-ec", `mkdir -p "$2"; cp "$1"/*.deb "$1"/*.rpm "$1"/SHA256SUMS "$2"`,
			"-", buildPackages(t, clone), kept)
	}
	return kept
}

// buildPackages builds the release in a checkout, and returns the directory that holds it.
func buildPackages(t *testing.T, checkout string) string {
	command(t, "env", "TARGETS=linux_amd64", filepath.Join(checkout, "scripts/release.sh"), "--snapshot")
	return filepath.Join(checkout, "dist/release")
}

// guestFunctions precedes every script that runs in a machine.
const guestFunctions = `
exec 2>&1
set -eux
trap '[ $? = 0 ] || journalctl --no-pager -n 30 -u vega-server' EXIT
eventually() { for _ in $(seq 300); do if eval "$*"; then return; fi; sleep 1; done; return 1; }
not() { if "$@"; then return 1; fi; }
redis() { redis-cli -e -p 8342 "$@"; }
info() { redis info | tr -d '\r' | sed -n "s/^$1://p"; }
service() { systemctl show --value --property "$1" vega-server; }
logged() { journalctl -u vega-server | grep -F "$1"; }
volume() { mkdir -p "$1"; mkfs.xfs -qf /dev/vdb; echo "/dev/vdb $1 xfs nofail" >/etc/fstab; systemctl daemon-reload; mount "$1"; }
dropin() { mkdir -p /etc/systemd/system/vega-server.service.d; cat >/etc/systemd/system/vega-server.service.d/test.conf; systemctl daemon-reload; }
`

// script returns the command that runs a shell script in the machine.
func (m *machine) script(ctx context.Context, text string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "./vm.sh", "exec", "bash", "-c", guestFunctions+text)
	cmd.Env = append(os.Environ(), m.env...)
	cmd.WaitDelay = time.Second
	return cmd
}

// run runs a shell script in the machine, and fails the test if a command fails or the machine
// stops responding. It logs the lines of output that start with "result: ".
func (m *machine) run(t *testing.T, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	defer cancel()
	out, err := m.script(ctx, text).Output()
	if err != nil {
		const maxBytes = 12 << 10
		t.Fatalf("the script failed: %v\n%s", err, out[max(len(out)-maxBytes, 0):])
	}
	for line := range strings.Lines(string(out)) {
		if result, ok := strings.CutPrefix(line, "result: "); ok {
			t.Log(strings.TrimSpace(result))
		}
	}
}

// step runs a script as a subtest. Later steps depend on it, so a failure ends the whole test.
func (m *machine) step(t *testing.T, name, text string) {
	t.Helper()
	if !t.Run(name, func(t *testing.T) { m.run(t, text) }) {
		t.FailNow()
	}
}
