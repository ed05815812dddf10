//go:build linux && memory

package memory

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

var parentCgroup = flag.String("cgroup", "", "create the cgroups below this `directory`; default: the test's own cgroup")

// inCgroups returns a command that runs each server in a new cgroup with a memory limit and without swap.
func inCgroups(t *testing.T, bytes int) []string {
	own, err := os.ReadFile("/proc/self/cgroup")
	must(t, err)
	v1 := regexp.MustCompile(`(?m)^\d+:memory:(.*)`).FindSubmatch(own)
	v2 := regexp.MustCompile(`(?m)^0::(.*)`).FindSubmatch(own)
	var parent, limit string
	switch {
	case v1 != nil:
		t.Log("cgroup v1")
		parent = "/sys/fs/cgroup/memory" + string(v1[1])
		limit = "echo %d >memory.limit_in_bytes; echo 0 >memory.swappiness"
	case v2 != nil:
		t.Log("cgroup v2")
		parent = "/sys/fs/cgroup" + string(v2[1])
		limit = "echo %d >memory.max; test ! -e memory.swap.max || echo 0 >memory.swap.max"
	default:
		t.Fatal("this machine has no cgroups for memory")
	}
	if *parentCgroup != "" {
		parent = *parentCgroup
	}
	if v1 == nil {
		if err := os.WriteFile(filepath.Join(parent, "cgroup.subtree_control"), []byte("+memory"), 0); err != nil {
			t.Fatalf(`%v: cgroup v2 needs a parent without processes, such as ARGS="-cgroup /sys/fs/cgroup"`, err)
		}
	}
	prefix := fmt.Sprintf("%s/vegadb-%d-", parent, os.Getpid())
	t.Cleanup(func() {
		groups, _ := filepath.Glob(prefix + "*")
		for _, group := range groups {
			if err := os.Remove(group); err != nil {
				t.Error(err)
			}
		}
	})
	script := `mkdir "$0$$"; (cd "$0$$"; ` + limit + `; echo $$ >cgroup.procs); exec "$@"`
	return []string{"sh", "-ec", fmt.Sprintf(script, bytes), prefix}
}
