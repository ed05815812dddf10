package commandline

import (
	"math"
	"path"
	"strconv"
	"strings"
)

// CgroupMemory returns the smallest memory limit of this process's cgroup and those above it, or 0
// if there is none. It knows versions 1 and 2 of cgroups. In a container, the path in
// /proc/self/cgroup may be that of the host, so missing files are skipped.
func CgroupMemory(readFile func(string) ([]byte, error)) int64 {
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
		root := "/sys/fs/cgroup"
		file := "memory.max"
		if parts[1] == "memory" {
			root = "/sys/fs/cgroup/memory"
			file = "memory.limit_in_bytes"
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

// cgroupSockets returns a function that reads the bytes in the cgroup's socket buffers. Only version 2 of cgroups counts
// them against the limit. Elsewhere the result is 0.
func cgroupSockets(readFile func(string) ([]byte, error)) func() int64 {
	valueAfter := func(file, prefix string) string {
		text, _ := readFile(file)
		_, rest, _ := strings.Cut("\n"+string(text), "\n"+prefix)
		value, _, _ := strings.Cut(rest, "\n")
		return value
	}
	stat := path.Join("/sys/fs/cgroup", valueAfter("/proc/self/cgroup", "0::"), "memory.stat")
	return func() int64 {
		bytes, _ := strconv.ParseInt(valueAfter(stat, "sock "), 10, 64)
		return bytes
	}
}
