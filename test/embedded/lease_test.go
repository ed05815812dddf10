//go:build integration || long

package embedded

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// A lease is a period during which a Raft leader can assume that no other leader has been elected.
// The command VEGA CONSISTENCY sets a connection's read consistency: lease, linearizable (always
// confirm with a quorum), or local (read the replica as it is). Node.Facts returns the counters
// that show how reads were served.
//
// onMachines provides three machines on a simulated network and clock. m.adjust edits each node's
// configuration before it starts, m.form starts the nodes and waits for the cluster to settle, and
// addrOf(i) is the address of node i. m.kill(i) crashes node i, and m.launch(i) restarts it with
// its data. m.leaderOfB returns the index of the first partition's leader, and m.startRouter starts
// a forwarding server at routerAddr. createIndex is an FT.CREATE command for the search index idx.

// A leader that holds a lease can serve reads without first confirming its leadership with a
// quorum. If the nodes are configured for it, every kind of read must use the lease, whichever server
// the client connects to. The exceptions are writes, transactions after WATCH, and reads for which
// the client or the receiving node requires linearizability.
func TestLease_ServesAllReadsUnlessLinearizableIsRequested(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		strict := -1 // index of the node configured for linearizable reads
		m.adjust = func(i int, c *vegadb.Config) {
			c.Partitions = 1
			c.Eviction = "allkeys-lru" // so that followers forward their reads
			if i != strict {
				c.ReadConsistency = "lease"
			}
		}
		m.form()
		first := m.leaderOfB()
		// Restart one follower with the default level.
		strict = (first + 2) % 3
		m.kill(strict)
		if err := m.launch(strict); err != nil {
			t.Fatal(err)
		}
		m.awaitReady(strict)
		m.startRouter()
		resptest.Dial(t, routerAddr, "SET k v", createIndex)
		time.Sleep(time.Second) // let all nodes learn of the index

		hits := func() (n uint64) {
			for _, node := range m.nodes {
				n += node.Facts().Cluster.Reads.LeaseHits
			}
			return n
		}
		// check runs setup and then each request on a new connection, and verifies whether a lease
		// was used. A setup of "PING" changes nothing.
		check := func(addr, setup string, wantLease bool, requests ...string) {
			t.Helper()
			for _, commands := range requests {
				c := resptest.Dial(t, addr)
				c.DoAll("VEGA CONSISTENCY lease", "GET k", "VEGA CONSISTENCY default", setup)
				before := hits()
				for command := range strings.SplitSeq(commands, "; ") {
					if reply := c.Do(command); strings.HasPrefix(reply, "-") {
						t.Fatalf("%s = %q, want no error", command, reply)
					}
				}
				if got := hits() > before; got != wantLease {
					t.Errorf("at %s after %s, %q used a lease: %v, want %v", addr, setup, commands, got, wantLease)
				}
			}
		}
		const script = `"return redis.call('GET', KEYS[1])" 1 k`
		reads := []string{
			"GET k", "WATCH k", "MULTI; GET k; EXEC", "EVAL_RO " + script, "SCAN 0", "DBSIZE", "FT.SEARCH idx *",
		}
		leader, follower, strictFollower, router := addrOf(first), addrOf((first+1)%3), addrOf(strict), routerAddr
		// The third argument states whether a lease must be used.
		check(leader, "PING", true, reads...)
		check(router, "PING", true, reads...)
		// Skip FT.SEARCH, because a follower searches its own replica.
		check(follower, "PING", true, reads[:len(reads)-1]...)
		check(strictFollower, "PING", false, reads...)
		for _, addr := range []string{leader, follower, router} {
			check(addr, "VEGA CONSISTENCY linearizable", false, reads...)
			check(addr, "PING", false, "SET k w NX", "EVAL "+script, "BLPOP empty 0.1")
			check(addr, "WATCH k", false, "MULTI; GET k; EXEC")
		}
		// The Go client must also use the lease unless it requests linearizability.
		native := inprocess.Open(t, client.Options{Addresses: []string{leader}})
		for _, level := range [][]any{nil, {client.WithConsistency(client.Linearizable)}} {
			before := hits()
			args := append([]any{"return redis.call('GET', 'k')", 1, "k"}, level...)
			_, err := native.Do(t.Context(), "EVAL_RO", args...)
			if got := hits() > before; err != nil || got != (level == nil) {
				t.Errorf("the Go client's EVAL_RO with options %v used a lease: %v (error: %v); want a "+
					"lease only without options", level, got, err)
			}
		}
		// A session read must see the client's own writes, whatever the clocks do.
		for _, addr := range []string{leader, follower, router} {
			check(addr, "VEGA CONSISTENCY session", false, reads...)
		}
		// With the default level everywhere, nothing relies on a lease.
		resptest.Dial(t, router).Want("+OK", "CONFIG SET read-consistency "+config.Default().ReadConsistency)
		for _, addr := range []string{leader, follower, router} {
			check(addr, "PING", false, reads...)
		}
	})
}

func TestFollowerRead_HonorsLocalReadConsistency(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1, func(c *vegadb.Config) { c.ReadConsistency = "local" })
		nodes := cluster.Nodes()
		follower := nodes[slices.IndexFunc(nodes, func(n *vegadb.Node) bool { return n.Facts().Node.Led == 0 })]
		resptest.Dial(t, follower.Addr()).Want(nil, "GET k")
		if reads := follower.Facts().Cluster.Reads; reads.ByLevel["local"] == 0 || reads.AtFollower != 0 {
			t.Errorf("the follower's read counters are %+v, want a local read that did not contact the leader", reads)
		}
	})
}
