//go:build integration || long

package embedded

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
)

// A cleanup job deletes the same files on every node, so no peer can supply them.
func TestMissingFiles_AreReplacedFromMemory(t *testing.T) {
	for _, nodes := range [][]int{{0}, {0, 1, 2}} {
		for _, pattern := range []string{"log/*", "log", "snapshots/*", "[ls]*"} {
			t.Run(fmt.Sprint(len(nodes), " nodes ", pattern), func(t *testing.T) {
				onMachines(t, func(t *testing.T, m *machines) {
					if len(nodes) == 1 {
						m.startAlone(func(*vegadb.Config) {})
					} else {
						m.form()
					}
					m.want(addrOf(0), "SET|saved|1", "+OK")
					for _, i := range nodes {
						m.want(addrOf(i), "SAVE", "+OK")
					}
					m.want(addrOf(0), "SET|logged|1", "+OK")
					for _, i := range nodes {
						paths, _ := filepath.Glob(filepath.Join(m.dirs[i], pattern))
						for _, path := range paths {
							if err := os.RemoveAll(path); err != nil {
								t.Fatal(err)
							}
						}
					}
					// These writes use up the part of the segment that has been zeroed in advance.
					for range 30 {
						m.want(addrOf(0), "SET|large|"+strings.Repeat("x", 50_000), "+OK")
					}
					m.wantNoFindings(0)
					m.want(addrOf(0), "SET|later|1", "+OK")
					for _, i := range nodes {
						m.kill(i)
					}
					m.relaunch(nodes...)
					m.awaitReady(nodes...)
					m.want(addrOf(0), "EXISTS|saved|logged|large|later", ":4")
				})
			})
		}
	}
}

// The log refers to the file of a large result, and cannot be replayed without it.
func TestMissingFiles_IncludeSideloadedValues(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.startAlone(func(c *vegadb.Config) { c.Partitions = 4 })
		m.want(addrOf(0), "EVAL|for i = 1, 40000 do redis.call('SADD', 'a', 'member' .. i) end return 1|0", ":1")
		m.want(addrOf(0), "SADD|b|other", ":1")
		m.want(addrOf(0), "SUNIONSTORE|union|a|b", ":40001")
		dir := filepath.Join(m.dirs[0], "sideloaded")
		if files, _ := os.ReadDir(dir); len(files) == 0 {
			t.Fatal("the result was not sideloaded")
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		m.wantNoFindings(0)
		m.kill(0)
		m.relaunch(0)
		m.awaitReady(0)
		m.want(addrOf(0), "SCARD|union", ":40001")
	})
}

func TestIncident_MovedDataDirectory(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		rename := func(from, to string) {
			if err := os.Rename(from, to); err != nil {
				t.Fatal(err)
			}
		}
		// A node that is still recording its startup would create a new directory at the old path.
		time.Sleep(time.Minute)
		rename(m.dirs[2], m.dirs[2]+".moved")
		healthtest.Incident(t, health.FilesMissing, "db3 has lost files", m.statusFindings(0), func() {
			if got := status.Evaluate(m.status(0)).Verdict; got != status.Degraded {
				t.Errorf("the cluster is %v, want degraded, so that a rolling restart waits", got)
			}
			rename(m.dirs[2]+".moved", m.dirs[2])
		})
	})
}
