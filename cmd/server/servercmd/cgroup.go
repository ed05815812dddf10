package servercmd

import (
	"math"
	"path"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// Parts of a cgroup's memory, in percent. The rest is for snapshots under load, which need up to a
// tenth of the data, and for the kernel's buffers.
const (
	dataPercent = 60
	heapPercent = 25
)

// fitCgroup sets the memory limit of a server that has none, if its cgroup has one: a container, or
// a systemd unit with MemoryMax. Without a limit of its own, the kernel would kill the server when
// it has too much data. fitCgroup also tells Go's garbage collector, unless GOMEMLIMIT does; the
// data is not in Go's heap. It returns the cgroup's limit, or 0 if nothing was set.
func fitCgroup(env *Env, c *config.Server) int64 {
	limit := cgroupMemory(env.ReadFile)
	if limit == 0 || c.MemoryLimit != 0 {
		return 0
	}
	c.MemoryLimit = limit / 100 * dataPercent
	if debug.SetMemoryLimit(-1) == math.MaxInt64 {
		debug.SetMemoryLimit(limit / 100 * heapPercent)
	}
	return limit
}

// cgroupMemory returns the smallest memory limit of this process's cgroup and those above it, or 0
// if there is none. It knows versions 1 and 2 of cgroups. In a container, the path in
// /proc/self/cgroup may be that of the host, so missing files are skipped.
func cgroupMemory(readFile func(string) ([]byte, error)) int64 {
	groups, err := readFile("/proc/self/cgroup")
	if err != nil {
		return 0 // not Linux
	}
	least := int64(math.MaxInt64)
	for line := range strings.Lines(string(groups)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) < 3 {
			continue
		}
		root, file := "/sys/fs/cgroup", "memory.max"
		if parts[1] == "memory" {
			root, file = "/sys/fs/cgroup/memory", "memory.limit_in_bytes"
		} else if parts[0] != "0" {
			continue
		}
		for dir := path.Clean("/" + parts[2]); ; dir = path.Dir(dir) {
			text, err := readFile(path.Join(root, dir, file))
			limit, bad := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
			if err == nil && bad == nil && limit > 0 {
				least = min(least, limit)
			}
			if dir == "/" {
				break
			}
		}
	}
	if least > 1<<60 { // version 1 has a huge number for "no limit"
		return 0
	}
	return least
}
