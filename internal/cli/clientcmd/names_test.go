//go:build integration || long

package clientcmd

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// Operators refer to nodes by name, but names need not be unique. The cluster therefore adds the
// client port ("pc:7012") or, if that is the same too, a prefix of the node ID ("db3/3f2a"). The
// "voters" line of "cluster status" lists the voters of the Raft group that stores the cluster's
// configuration, which here are all three nodes.
//
// Helpers from other files: run executes vega-client in process, and want checks its exit code,
// standard output and standard error. An expected text that starts with "~" matches any output that
// contains the rest of it. bubble.Test runs a test with a fake clock and a simulated network.

// sharedLog is a log buffer that several nodes can write to concurrently.
type sharedLog struct {
	mu   sync.Mutex
	text bytes.Buffer // guarded by mu
}

func (l *sharedLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *sharedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Node names must stay unambiguous in the status, in errors and in the log. The test covers two
// nodes with the same name, a node that restarts under a new name, and a dead node whose
// replacement reuses its name and address.
func TestNames_FollowANodeThroughItsDeathRenamingAndReplacement(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		join := ""
		var log sharedLog
		start := func(name, disk, addr string) *vegadb.Node {
			return vegadbtest.Start(t, func(c *vegadb.Config) {
				c.Name = name
				c.Addr = addr
				c.PeerAddr = "127.0.0.1:0"
				c.Join = join
				c.InMemory = false
				c.DataDir = filepath.Join(dir, disk)
				c.ClusterSecretFile = filepath.Join(dir, "secret")
				c.Logger = slog.New(slog.NewTextHandler(&log, nil))
			})
		}
		// The arguments are the name, the data directory and the address. Two nodes are named "pc",
		// so their ports must distinguish them.
		first := start("pc", "1", "127.0.0.1:7012")
		join = first.PeerAddr()
		start("pc", "2", "127.0.0.1:7022")
		third := start("old", "3", "127.0.0.1:7032")
		w := testEnv{env: map[string]string{"VEGA_ADDR": first.Addr()}}
		waitForStatus := func(text string) {
			t.Helper()
			suite.Eventually(t, "the status contains "+text, func() bool {
				return strings.Contains(w.run(t, "cluster", "status").out, text)
			})
		}
		waitForStatus("voters old pc:7012 pc:7022")
		w.run(t, "cluster", "drain", "pc").want(t, exitNotFound, "", `~"pc" may be pc:7012 (127.0.0.1:7012, `)
		w.run(t, "cluster", "remove", "pc:7022", "--force").want(t, exitError, "", "~the node pc:7022 is up")

		vegadbtest.Stop(t, third)
		// A stopped node keeps its name in the status, in errors and in the log.
		waitForStatus("node old is down")
		w.run(t, "cluster", "transfer", "0", "old").want(t, exitError, "", "~the node old is not responding")
		if n := strings.Count(log.String(), `subject="transfer old"`); n != 1 {
			t.Errorf("the log records %d transfers to the dead node, want 1", n)
		}
		// Restart the third node from the same directory under a new name.
		third = start("db3", "3", "127.0.0.1:7032")
		waitForStatus("voters db3 pc:7012 pc:7022")

		// Replace it with a new node that has the same name and address. The dead node is then
		// identified by the first four digits of its ID.
		dead := "db3/" + third.Facts().Node.NodeID[:4]
		vegadbtest.Stop(t, third)
		start("db3", "new", "127.0.0.1:7032")
		waitForStatus("node " + dead + " is down")
		w.run(t, "cluster", "remove", "db3", "--force").want(t, exitNotFound, "", "~"+dead+" (127.0.0.1:7032, down)")
		w.run(t, "cluster", "remove", dead, "--force", "--wait").want(t, exitOK, "~"+dead+" is no longer a member", "")
		waitForStatus("voters db3 pc:7012 pc:7022")

		for _, line := range []string{`msg="lost the connection to a peer" peer=old`, `subject="remove ` + dead} {
			if !strings.Contains(log.String(), line) {
				t.Errorf("the log does not contain %s:\n%s", line, log.String())
			}
		}
	})
}
