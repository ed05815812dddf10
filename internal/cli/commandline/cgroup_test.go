package commandline

import (
	"io/fs"
	"testing"
)

// Each case supplies fake /proc and /sys/fs/cgroup files. A result of 0 means that there is no
// limit.
func TestCgroup_ReportsLowestMemoryLimit(t *testing.T) {
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"not Linux":            {nil, 0},
		"no limit":             {map[string]string{"/proc/self/cgroup": "0::/\n", "/sys/fs/cgroup/memory.max": "max\n"}, 0},
		"container, version 2": {map[string]string{"/proc/self/cgroup": "0::/\n", "/sys/fs/cgroup/memory.max": "2147483648\n"}, 2 << 30},
		"systemd, lower limit on slice": {map[string]string{"/proc/self/cgroup": "0::/db.slice/vega-server.service\n",
			"/sys/fs/cgroup/db.slice/vega-server.service/memory.max": "2147483648\n", "/sys/fs/cgroup/db.slice/memory.max": "1073741824\n"}, 1 << 30},
		// /docker/abc exists only on the host, so the limit is found at the root of the mount.
		"container, version 1, host path": {map[string]string{"/proc/self/cgroup": "4:memory:/docker/abc\n0::/docker/abc\n",
			"/sys/fs/cgroup/memory/memory.limit_in_bytes": "536870912\n"}, 512 << 20},
		// Cgroup v1 reports "no limit" as the largest int64, rounded down to a page.
		"no limit, version 1": {map[string]string{"/proc/self/cgroup": "4:memory:/\n", "/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n"}, 0},
	} {
		got := CgroupMemory(func(name string) ([]byte, error) {
			if text, ok := c.files[name]; ok {
				return []byte(text), nil
			}
			return nil, fs.ErrNotExist
		})
		if got != c.want {
			t.Errorf("%s: CgroupMemory() = %d, want %d", name, got, c.want)
		}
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
