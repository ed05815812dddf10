package commandline

import (
	"math"
	"path"
	"strconv"
	"strings"
)

// CgroupMemory returns the lowest memory limit, in bytes, among this process's cgroup and its
// ancestors, or 0 if none of them has a limit. It supports both cgroup v1 and v2.
//
// Inside a container, /proc/self/cgroup may report a path that exists only on the host, so missing
// files are skipped.
func CgroupMemory(readFile func(string) ([]byte, error)) int64 {
	groups, err := readFile("/proc/self/cgroup")
	if err != nil {
		return 0 // not Linux
	}
	lowest := int64(math.MaxInt64)
	for line := range strings.Lines(string(groups)) {
		// Each line has the form "ID:controllers:path". Cgroup v1 has a line for the "memory"
		// controller, and cgroup v2 has a single line with ID 0.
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
			// Cgroup v2 writes "max" for no limit, which fails to parse and is skipped.
			text, err := readFile(path.Join(root, dir, file))
			limit, parseErr := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
			if err == nil && parseErr == nil && limit > 0 {
				lowest = min(lowest, limit)
			}
			if dir == "/" {
				break
			}
		}
	}
	if lowest > 1<<60 { // cgroup v1 reports "no limit" as a huge number
		return 0
	}
	return lowest
}

// cgroupSockets returns a function that reports how many bytes the cgroup's socket buffers
// currently use. Only cgroup v2 counts socket buffers against the memory limit, so on other systems
// the function returns 0.
func cgroupSockets(readFile func(string) ([]byte, error)) func() int64 {
	// valueAfter returns the rest of the first line in file that starts with prefix, or "" if there
	// is no such line.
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
