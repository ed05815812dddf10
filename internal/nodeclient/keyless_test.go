package nodeclient_test

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests the routing of scripts. A keyless script, which declares no keys, is first sent
// to the leader of partition 0 and is then redirected to the node that owns the key it accesses.
//
// clusterBubble(t, nodes, partitions, f) runs f on a simulated clock, against a fake cluster fc.
// Partition p is initially led by node p modulo the number of nodes, fc.keyIn(p) is a key in that
// partition, and fc.rejections counts the redirects so far. The second function passed to
// fc.setHooks runs after a request has been executed and before its reply, fs.Out, is sent.

// evalWith runs an EVAL that declares the given number of keys and whose only other argument is
// last. The fake cluster treats last as the key that the script accesses.
func evalWith(t *testing.T, c *Client, keys, last string) {
	args := bytes.Fields([]byte("EVAL script " + keys + " " + last))
	if _, err := c.DoRaw(t.Context(), args, false, 2); err != nil {
		t.Error(err)
	}
}

func TestEval_WithDeclaredKeysGoesToTheirLeader(t *testing.T) {
	clusterBubble(t, 3, 6, func(t *testing.T, fc *fakeCluster, c *Client) {
		for p := range 6 {
			evalWith(t, c, "1", fc.keyIn(p))
		}
		if n := fc.rejections(); n != 0 {
			t.Errorf("got %d redirects, want 0", n)
		}
	})
}

// The redirect for a keyless script names a node but not a partition, so the client must follow it
// without updating the leaders in its routing table.
func TestEval_WithoutKeysFollowsARedirectAndKeepsTheRoutes(t *testing.T) {
	clusterBubble(t, 3, 6, func(t *testing.T, fc *fakeCluster, c *Client) {
		began := time.Now()
		for p := range 6 {
			evalWith(t, c, "0", fc.keyIn(p))
			if inner(c).HasRedirects() {
				t.Errorf("the redirect to partition %d changed the routes, want them unchanged", p)
			}
		}
		// Node 0 leads two of the six partitions, so the other four need a redirect.
		if n := fc.rejections(); n != 4 || time.Since(began) > 0 {
			t.Errorf("got %d redirects in %v, want 4 without any delay", n, time.Since(began))
		}
	})
}

// Node 1 executes a keyless script and then fails before replying. The retry on the new leader,
// node 2, must be flagged as a retry. It must also carry the first attempt's sequence number, by
// which the cluster recognizes it as a duplicate, so that the script is not executed again.
func TestEval_WithoutKeysKeepsItsSequenceNumberInAFailover(t *testing.T) {
	for name, fail := range map[string]func(*fakeCluster){
		// Node 1 either closes its connections or stays connected without replying.
		"killed": func(fc *fakeCluster) { fc.kill(1) },
		"silent": func(*fakeCluster) {},
	} {
		t.Run(name, func(t *testing.T) {
			clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
				fc.setHooks(nil, func(node int, fs *fakeSession, r *wire.Request) {
					if marked := r.OpFlags&wire.CommandRetry != 0; r.Op == wire.OpCommand && node != 0 && marked != (node == 2) {
						t.Errorf("the attempt on node %d has CommandRetry = %v, want it set only on node 2",
							node, marked)
					}
					if node == 1 && r.Op == wire.OpCommand {
						fs.Out = nil // discard the reply after executing the script
						fc.hang(1)
					}
				})
				done := make(chan struct{})
				go func() {
					defer close(done)
					evalWith(t, c, "0", fc.keyIn(1))
				}()
				synctest.Wait()
				began := time.Now()
				fail(fc)
				// Elect node 2 as the leader of partition 1. The client must retry there without
				// waiting for a PING to node 1 to fail.
				fc.lead(2, 1)
				<-done
				if took := time.Since(began); took >= nodeclient.ProbeAfter {
					t.Errorf("the reply arrived %v after the election, want less than %v", took, nodeclient.ProbeAfter)
				}
				// Log entries have the form "node op key", and the key of a COMMAND is empty.
				if log := fc.executed(); !slices.Equal(log, []string{"1 COMMAND "}) {
					t.Errorf("the cluster executed %q, want one COMMAND on node 1", log)
				}
			})
		})
	}
}
