//go:build unix

package clustertest

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
)

// Cgroups runs each process in a new cgroup with a memory limit and no swap, as a container runtime
// would. It requires Linux and root.
type Cgroups struct {
	Prefix []string // wrapper command to assign to Options.Prefix

	path       string // path prefix of the cgroups; the process ID is appended
	eventsFile string // name of the file that counts OOM kills
}

// NewCgroups prepares to create cgroups with a memory limit of the given number of bytes. They are
// created under the directory parent, or under this process's cgroup if parent is empty. The caller
// must call Close after the processes have exited.
func NewCgroups(parent string, bytes int) (*Cgroups, error) {
	membership, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	// Detect the cgroup version, since the two use different control files.
	v1 := regexp.MustCompile(`(?m)^\d+:memory:(.*)`).FindSubmatch(membership)
	v2 := regexp.MustCompile(`(?m)^0::(.*)`).FindSubmatch(membership)
	g := &Cgroups{}
	var setLimit string
	switch {
	case v1 != nil:
		parent = cmp.Or(parent, "/sys/fs/cgroup/memory"+string(v1[1]))
		setLimit = "echo %d >memory.limit_in_bytes; echo 0 >memory.swappiness"
		g.eventsFile = "memory.oom_control"
	case v2 != nil:
		parent = cmp.Or(parent, "/sys/fs/cgroup"+string(v2[1]))
		setLimit = "echo %d >memory.max; test ! -e memory.swap.max || echo 0 >memory.swap.max"
		g.eventsFile = "memory.events"
		if err := os.WriteFile(parent+"/cgroup.subtree_control", []byte("+memory"), 0); err != nil {
			return nil, fmt.Errorf("%w: cgroup v2 needs a parent without processes, "+
				`such as ARGS="-cgroup /sys/fs/cgroup"`, err)
		}
	default:
		return nil, errors.New("this machine has no memory cgroup controller")
	}
	g.path = fmt.Sprintf("%s/vegadb-%d-", parent, os.Getpid())
	// The wrapper creates a cgroup named after g.path ($0) and its own process ID ($$), sets the
	// limit, joins the cgroup, and then replaces itself with the server.
	script := `mkdir -p "$0$$"; (cd "$0$$"; ` + setLimit + `; echo $$ >cgroup.procs); exec "$@"`
	g.Prefix = []string{"sh", "-ec", fmt.Sprintf(script, bytes), g.path}
	return g, nil
}

// Close removes the cgroups. It returns an error if the kernel's OOM killer has killed a process in
// any of them.
func (g *Cgroups) Close() error {
	killed := regexp.MustCompile(`(?m)^oom_kill [1-9]`)
	groups, err := filepath.Glob(g.path + "*")
	for _, group := range groups {
		events, readErr := os.ReadFile(filepath.Join(group, g.eventsFile))
		if killed.Match(events) {
			err = errors.Join(err, fmt.Errorf("the kernel killed a process in %s: out of memory", group))
		}
		err = errors.Join(err, readErr, os.Remove(group))
	}
	return err
}
