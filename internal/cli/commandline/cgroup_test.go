package commandline

import (
	"os"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
)

// Each case supplies fake files, as pairs of a name and its contents. The machine has 4 GiB unless
// the case says otherwise. The expected sizes are in MiB.
func TestCeiling_IsTheLowestLimit(t *testing.T) {
	const (
		own, meminfo   = "/proc/self/cgroup", "/proc/meminfo"
		v1, v2         = "/sys/fs/cgroup/memory/", "/sys/fs/cgroup/"
		service        = "0::/db.slice/vega.service"
		mib256, mib512 = "268435456", "536870912"
		commit         = "MemTotal: 4194304 kB\nCommitLimit: 1048576 kB\nCommitted_AS: 409600 kB"
	)
	for name, c := range map[string]struct {
		files       []string
		bytes, hard int64
		source      string
		dedicated   bool
	}{
		"no cgroup":           {nil, 3712, 4096, fromMachine, false},
		"small machine":       {[]string{meminfo, "MemTotal:   524288 kB"}, 384, 512, fromMachine, false},
		"no limit":            {[]string{own, "0::/", v2 + "memory.max", "max"}, 3712, 4096, fromMachine, false},
		"no limit, version 1": {[]string{own, "4:memory:/", v1 + "memory.limit_in_bytes", "9223372036854771712"}, 3712, 4096, fromMachine, false},
		"container":           {[]string{own, "0::/", v2 + "memory.max", mib512}, 512, 512, fromCgroupMax, true},
		// /docker/abc exists only on the host, so the limit is found at the root of the mount.
		"container, version 1": {[]string{own, "4:memory:/docker/abc\n0::/docker/abc",
			v1 + "memory.limit_in_bytes", mib512}, 512, 512, fromCgroupMax, true},
		"limit above the container, version 1": {[]string{own, "4:memory:/ecs/task/container",
			v1 + "memory.limit_in_bytes", "9223372036854771712",
			v1 + "memory.stat", "rss 1\nhierarchical_memory_limit " + mib256}, 256, 256, fromCgroupMax, true},
		"no limit above the container": {[]string{own, "4:memory:/",
			v1 + "memory.stat", "hierarchical_memory_limit 9223372036854771712"}, 3712, 4096, fromMachine, false},
		"both versions, lower in version 1": {[]string{own, "4:memory:/\n0::/",
			v1 + "memory.limit_in_bytes", mib256, v2 + "memory.max", mib512}, 256, 256, fromCgroupMax, true},
		"both versions, lower in version 2": {[]string{own, "4:memory:/\n0::/",
			v1 + "memory.limit_in_bytes", mib512, v2 + "memory.max", mib256}, 256, 256, fromCgroupMax, true},
		"container with its own meminfo": {[]string{own, "0::/", v2 + "memory.max", mib256,
			meminfo, "MemTotal: 262144 kB"}, 256, 256, fromCgroupMax, true},
		"limit above the machine": {[]string{own, "0::/", v2 + "memory.max", "8589934592"}, 3712, 4096, fromMachine, true},
		"lower limit on the slice": {[]string{own, service, v2 + "db.slice/vega.service/memory.max", mib512,
			v2 + "db.slice/memory.max", mib256}, 256, 256, fromCgroupMax, true},
		"throttled slice": {[]string{own, service, v2 + "db.slice/vega.service/memory.max", mib512,
			v2 + "db.slice/memory.high", mib256}, 256, 512, fromCgroupHigh, true},
		"heuristic overcommit": {[]string{meminfo, commit, "/proc/sys/vm/overcommit_memory", "0"}, 3712, 4096, fromMachine, false},
		// Of 1024 MiB, 256 are reserved, and 400 are committed, of which our resident pages are 100.
		"strict overcommit": {[]string{meminfo, commit, "/proc/sys/vm/overcommit_memory", "2",
			"/proc/self/status", "RssAnon:\t  102400 kB\nVmData:\t  204800 kB"}, 468, 4096, fromCommitLimit, false},
	} {
		files := map[string]string{meminfo: "MemTotal: 4194304 kB"}
		for pair := range slices.Chunk(c.files, 2) {
			files[pair[0]] = pair[1] + "\n"
		}
		got := readCeiling(func(name string) ([]byte, error) { return []byte(files[name]), nil })
		want := footprint.Ceiling{Bytes: c.bytes << 20, Hard: c.hard << 20, Source: c.source, Dedicated: c.dedicated}
		if got != want {
			t.Errorf("%s: readCeiling() = %+v, want %+v", name, got, want)
		}
	}
}

func BenchmarkReadCeiling(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		readCeiling(os.ReadFile)
	}
}

func TestCgroup_ReportsSocketBufferUsage(t *testing.T) {
	files := map[string]string{
		"/proc/self/cgroup":                   "0::/db.slice\n",
		"/sys/fs/cgroup/db.slice/memory.stat": "anon 4096\nsock 8192\nvmalloc 0\n",
	}
	sockets := cgroupSockets(func(name string) ([]byte, error) { return []byte(files[name]), nil })
	if got := sockets(); got != 8192 {
		t.Errorf("socket buffer usage = %d bytes, want 8192", got)
	}
}
