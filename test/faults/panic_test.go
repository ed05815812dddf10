//go:build unix && (integration || long)

package faults

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This test follows docs/recovery.md#an-entry-crashes-the-server. In the faulty server, an HSET of
// the value "poison" panics after it has modified the table. The keys a and b are in different
// partitions.
func TestPanic_OperatorRecoversTheDataWithoutTheEntry(t *testing.T) {
	single := []string{"HSET a secret poison"}
	transaction := []string{"MULTI", "SET b new", "HSET a secret poison", "EXEC"}
	for name, c := range map[string]struct {
		nodes    int
		commands []string
		report   string
	}{
		"standalone":             {1, single, "DROPPED"},
		"standalone transaction": {1, transaction, `SET "b" (database 0)`},
		"cluster":                {3, single, "DROPPED"},
		"cluster transaction":    {3, transaction, "MAY BE TORN: this is one part"},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := clustertest.Start(t, clustertest.Options{
				Nodes: c.nodes, Standalone: c.nodes == 1, Faulty: true, Fsync: "everysec",
			})
			first := cluster.Node(1)
			client := resptest.Dial(t, first.Addr)
			client.Want(1, "HSET a kept value")
			client.Want("+OK", "SET b old")
			client.SendAll(c.commands...)
			entry := awaitCrash(t, cluster)

			args := []string{"recover"}
			for _, n := range cluster.Nodes() {
				args = append(args, n.DataDir)
			}
			run := func(succeeds bool, want string, args ...string) {
				t.Helper()
				out, err := exec.Command(clustertest.FaultyServer(t), args...).CombinedOutput()
				if (err == nil) != succeeds || !strings.Contains(string(out), want) || strings.Contains(string(out), "poison") {
					t.Fatalf("vega-server %q returned %v, want %q and no value in:\n%s", args, err, want, out)
				}
			}
			if c.nodes == 1 {
				run(false, "--drop "+entry, "check", first.DataDir)
			}
			run(false, "--drop "+entry, args...)
			args = append(args, "--drop", entry)
			run(false, "no such write", append(args, "--drop", "0:99999")...)
			run(true, `HSET "a" (database 0)`, args...)
			run(true, c.report, append(args, "--to", first.DataDir+".new")...)

			if err := errors.Join(first.Wipe(), os.Rename(first.DataDir+".new", first.DataDir)); err != nil {
				t.Fatal(err)
			}
			for _, n := range cluster.Nodes() {
				if n != first {
					if err := n.Wipe(); err != nil {
						t.Fatal(err)
					}
				}
				if err := n.Start(waitCtx(t)); err != nil {
					t.Fatal(err)
				}
				client = resptest.Dial(t, n.Addr)
				client.WantWords("kept value", "HGETALL a")
				if c.nodes == 1 {
					client.Want("old", "GET b")
				}
			}
			client.Want(1, "HSET a later value")
		})
	}
}

// awaitCrash waits for a node to crash, and stops the others. It checks that a node crashes again
// when all nodes are restarted, and returns the entry that the crash messages name. That need not be
// the same node: once two others have crashed, the last one cannot learn that the entry is committed.
func awaitCrash(t *testing.T, c *clustertest.Cluster) (entry string) {
	message := regexp.MustCompile(`partition (\d+) from applying the log entry at index (\d+) \(commands: HSET\)`)
	crashes := func() (all [][]string) {
		for _, n := range c.Nodes() {
			log := n.Log(10_000)
			if strings.Contains(log, "poison") {
				t.Fatalf("the log of %v contains a value:\n%s", n, log)
			}
			all = append(all, message.FindAllStringSubmatch(log, -1)...)
		}
		return all
	}
	killAll := func() {
		for _, n := range c.Nodes() {
			n.Kill()
		}
	}
	suite.Eventually(t, "a node has crashed", func() bool { return len(crashes()) > 0 })
	killAll()
	before := crashes()
	for _, n := range c.Nodes() {
		if err := n.Launch(); err != nil {
			t.Fatal(err)
		}
	}
	suite.Eventually(t, "a node has crashed after the restart", func() bool { return len(crashes()) > len(before) })
	killAll()
	return fmt.Sprint(before[0][1], ":", before[0][2])
}
