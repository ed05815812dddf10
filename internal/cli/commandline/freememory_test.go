package commandline

import "testing"

// Each case supplies fake cgroup files with a limit of 1000 bytes, of which FreeMemory allows 900,
// and a usage of 990 bytes. The page cache (active_file plus inactive_file) is subtracted from the
// usage. That leaves 900 - (990 - 300) = 210 bytes in the cgroup v2 case, and 900 - (990 - 40) =
// -50 bytes in the v1 case, where only the "total_" keys count.
func TestFreeMemory_CountsOtherProcessesButNotThePageCache(t *testing.T) {
	for name, c := range map[string]struct {
		files   map[string]string
		want    int64
		limited bool
	}{
		"no limit": {files: map[string]string{"/proc/self/cgroup": "0::/\n", "/sys/fs/cgroup/memory.max": "max\n"}},
		"version 2, parent has less free memory": {map[string]string{
			"/proc/self/cgroup":               "0::/a/b\n",
			"/sys/fs/cgroup/a/b/memory.max":   "800\n",
			"/sys/fs/cgroup/a/memory.max":     "1000\n",
			"/sys/fs/cgroup/a/memory.current": "990\n",
			"/sys/fs/cgroup/a/memory.stat":    "file 500\nshmem 200\ninactive_file 100\nactive_file 200\n",
		}, 210, true},
		"version 1, host path": {map[string]string{
			"/proc/self/cgroup":                           "4:memory:/docker/abc\n",
			"/sys/fs/cgroup/memory/memory.limit_in_bytes": "1000\n",
			"/sys/fs/cgroup/memory/memory.usage_in_bytes": "990\n",
			"/sys/fs/cgroup/memory/memory.stat":           "inactive_file 1\ntotal_inactive_file 40\n",
		}, -50, true},
		"version 1, limit above the container": {map[string]string{
			"/proc/self/cgroup":                           "4:memory:/ecs/task/container\n",
			"/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
			"/sys/fs/cgroup/memory/memory.usage_in_bytes": "990\n",
			"/sys/fs/cgroup/memory/memory.stat":           "hierarchical_memory_limit 1000\ntotal_inactive_file 40\n",
		}, -50, true},
	} {
		got, limited := FreeMemory(func(name string) ([]byte, error) { return []byte(c.files[name]), nil })
		if got != c.want || limited != c.limited {
			t.Errorf("%s: FreeMemory() = %d, %v, want %d, %v", name, got, limited, c.want, c.limited)
		}
	}
}
