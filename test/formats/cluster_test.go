//go:build unix && (integration || long)

package formats

import (
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// The logs of a recorded cluster's nodes end at different points:
//
//	lagging    … values
//	follower   … values, cases, split reserved, Prepare
//	leader     … values, cases, split reserved, Prepare, SET tail
//
// The Prepare is on a majority, so its transaction must commit. Whether the tail does depends on the
// nodes that start first.

// tailKey is written by the entry that only the leader has.
const tailKey = "tail"

// The old leader must win the election, commit its tail, and send the old entries to the others.
func TestCluster_OldLeaderCommitsItsTail(t *testing.T) {
	forEachRelease(t, "cluster", func(f *fixture) {
		addr := f.expectCluster(f.recorded("cluster"), 3, "leader", "lagging", "follower")

		// The recorded cluster has disabled splits for load. That must last until split-busy is changed.
		awaitStatus(f.T, addr, "split-busy is 0", func(s *wire.ClusterStatus) bool { return s.Splits.BusyLimit == 0 })
		suite.EventuallySucceeds(f.T, func() error {
			return f.client(f.Context(), addr, "cluster", "settings", "split-busy", "40")
		})
		awaitStatus(f.T, addr, "split-busy is 40", func(s *wire.ClusterStatus) bool { return s.Splits.BusyLimit == 40 })
	})
}

// The follower must win the election, and the old leader must discard its tail when it returns.
func TestCluster_FollowerOverwritesTheTail(t *testing.T) {
	forEachRelease(t, "cluster", func(f *fixture) {
		want := f.recorded("cluster")
		want.Keys = slices.DeleteFunc(want.Keys, func(k key) bool { return string(k.Key) == tailKey })
		f.expectCluster(want, 3, "follower", "lagging", "leader")
	})
}

// The node that was rolled back is one of the first two, so the cluster cannot do without its data.
func TestCluster_RolledBackNodeRecovers(t *testing.T) {
	forEachRelease(t, "rollback", func(f *fixture) {
		f.expectCluster(f.recorded("cluster"), 1, "rolled-back", "second", "third")
	})
}

// expectCluster starts the first two nodes, and the third one after they have finished the work of
// the old cluster. It then checks that every node has the contents in its own replicas, and
// returns the first node's address.
func (f *fixture) expectCluster(want *contents, partitions int, first, second, third string) string {
	start := func(name string) *vegadb.Node {
		return f.start(name, func(c *vegadb.Config) {
			c.PeerAddr = want.PeerAddrs[name]
			c.AllowNoAuth = true
		})
	}
	allLed := func(s *wire.ClusterStatus) bool {
		isPending := func(p wire.PartitionStatus) bool { return p.Leader == "" || p.Splitting != 0 }
		return len(s.Partitions) == partitions && !slices.ContainsFunc(s.Partitions, isPending)
	}
	nodes := []*vegadb.Node{start(first), start(second)}
	addr := nodes[0].Addr()
	awaitStatus(f.T, addr, "every partition has a leader", allLed)
	want.expect(f.T, addr)

	nodes = append(nodes, start(third))
	awaitStatus(f.T, addr, "the cluster has the newest version", func(s *wire.ClusterStatus) bool {
		return s.PeerProtocol == int(clusterversion.Newest)
	})
	f.run(addr, "cluster", "status", "--wait", "--within", "2m")
	f.run(addr, "cluster", "verify")
	for _, node := range nodes {
		conn := dial(f.T, node.Addr())
		must(conn.Do("VEGA", "CONSISTENCY", "local"))
		want.expectKeys(f.T, conn)
	}
	return addr
}
