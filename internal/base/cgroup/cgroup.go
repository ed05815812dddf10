package cgroup

import (
	"fmt"
	"iter"
	"math"
	"path"
	"slices"
	"strings"
)

// ReadFile reads a file in /proc or /sys, like os.ReadFile.
type ReadFile = func(name string) ([]byte, error)

// Dirs yields the directories of this process's cgroup for a controller, such as "memory", and those of
// its ancestors, each with its cgroup version. A system can have both versions. Inside a container, some
// of the directories may exist only on the host.
func Dirs(read ReadFile, controller string) iter.Seq2[string, int] {
	return func(yield func(dir string, version int) bool) {
		groups, _ := read("/proc/self/cgroup")
		// Each line has the form "ID:controllers:path". The line of cgroup v2 has no controllers.
		for line := range strings.Lines(string(groups)) {
			_, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ":")
			controllers, own, _ := strings.Cut(rest, ":")
			mount := "/sys/fs/cgroup"
			version := 2
			if controllers != "" {
				mount = path.Join(mount, controller)
				version = 1
			}
			if own == "" || (version == 1 && !slices.Contains(strings.Split(controllers, ","), controller)) {
				continue
			}
			for dir := path.Clean("/" + own); ; dir = path.Dir(dir) {
				if !yield(path.Join(mount, dir), version) {
					return
				}
				if dir == "/" {
					break
				}
			}
		}
	}
}

// CPUQuota returns the number of cores that this process's cgroups allow it to use, which may be a
// fraction. It returns +Inf if there is no quota.
func CPUQuota(read ReadFile) float64 {
	cores := math.Inf(1)
	for dir, version := range Dirs(read, "cpu") {
		files := []string{"cpu.max"}
		if version == 1 {
			files = []string{"cpu.cfs_quota_us", "cpu.cfs_period_us"}
		}
		var text []byte
		for _, name := range files {
			content, _ := read(path.Join(dir, name))
			text = append(append(text, content...), ' ')
		}
		// Cgroup v2 writes "max" for no quota, and cgroup v1 writes -1.
		var quota, period float64
		if _, err := fmt.Sscan(string(text), &quota, &period); err == nil && quota > 0 && period > 0 {
			cores = min(cores, quota/period)
		}
	}
	return cores
}
