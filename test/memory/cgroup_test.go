//go:build linux && memory

package memory

import (
	"flag"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

var parentCgroup = flag.String("cgroup", "", "create the cgroups under this `directory` (default: the "+
	"test's own cgroup)")

// inCgroups returns a command prefix that runs each server in a new cgroup with the given memory
// limit and no swap.
func inCgroups(t *testing.T, bytes int) []string {
	groups, err := clustertest.NewCgroups(*parentCgroup, bytes)
	must(t, err)
	t.Cleanup(func() { must(t, groups.Close()) })
	return groups.Prefix
}
