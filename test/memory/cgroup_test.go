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
// limit and no swap. A cgroup is the Linux mechanism behind a container's memory limit, so the
// kernel kills a server that exceeds the limit, as it would in production.
//
// The caller puts the prefix in front of the server's command line. The cgroups are removed when
// the test ends.
func inCgroups(t *testing.T, bytes int) []string {
	groups, err := clustertest.NewCgroups(*parentCgroup, bytes)
	must(t, err)
	t.Cleanup(func() { must(t, groups.Close()) })
	return groups.Prefix
}
