package cgroup

import (
	"math"
	"os"
	"testing"
)

func TestCPUQuota_IsTheLowestAmongTheAncestors(t *testing.T) {
	const own = "/proc/self/cgroup"
	for name, test := range map[string]struct {
		files map[string]string
		want  float64
	}{
		"no cgroups": {nil, math.Inf(1)},
		"v2 without a quota": {map[string]string{
			own: "0::/pod\n", "/sys/fs/cgroup/pod/cpu.max": "max 100000\n",
		}, math.Inf(1)},
		"v2 with a lower quota on the pod": {map[string]string{
			own:                              "0::/pod/app\n",
			"/sys/fs/cgroup/pod/app/cpu.max": "200000 100000\n",
			"/sys/fs/cgroup/pod/cpu.max":     "25000 100000\n",
		}, 0.25},
		"v1 in a container": {map[string]string{
			own:                                    "5:cpuset:/other\n4:cpu,cpuacct:/docker/1\n0::/\n",
			"/sys/fs/cgroup/cpu/cpu.cfs_quota_us":  "10000\n",
			"/sys/fs/cgroup/cpu/cpu.cfs_period_us": "20000\n",
		}, 0.5},
		"v1 without a quota": {map[string]string{
			own:                                    "1:cpu:/\n",
			"/sys/fs/cgroup/cpu/cpu.cfs_quota_us":  "-1\n",
			"/sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n",
		}, math.Inf(1)},
	} {
		read := func(name string) ([]byte, error) {
			if text, ok := test.files[name]; ok {
				return []byte(text), nil
			}
			return nil, os.ErrNotExist
		}
		if got := CPUQuota(read); got != test.want {
			t.Errorf("%s: CPUQuota() = %v, want %v", name, got, test.want)
		}
	}
}
