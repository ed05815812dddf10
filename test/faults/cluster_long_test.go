//go:build unix && long

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// Each test in this file injects faults into a cluster of real server processes, three unless
// stated otherwise.
//
// scenario.run starts the servers and records the requests and replies of concurrent clients while
// the faults are injected. It fails the test unless that history is consistent: each key must be
// linearizable, no acknowledged write may be lost, and weaker reads must meet their own guarantees.
// allLevels mixes reads of all consistency levels. count faults are drawn at random from faults,
// with a pause of interval between them, while the concurrent faults are injected in parallel. The
// returned report counts the requests that failed or have an unknown outcome.
//
// A fault's arguments are its victim and how long it lasts. AnyLeader is the Raft leader of a
// random partition (a shard of the keys), and MetaLeader leads the Raft group that stores the
// membership.

// Isolate disconnects a node from all peers, and Triangle from only one. Flap alternates between
// isolating and reconnecting it every 300 ms. Lossy resets connections and delays traffic by up to
// 100 ms.
func TestCluster_StaysConsistentUnderNetworkFaults(t *testing.T) {
	t.Parallel()
	scenario{
		options: threeNodes, workload: lincheck.Workload{Levels: allLevels},
		faults: []clustertest.Fault{
			clustertest.Isolate(clustertest.AnyLeader, 2*time.Second),
			// A muted node cannot send, and a deafened node cannot receive.
			clustertest.Mute(clustertest.AnyLeader, 2*time.Second),
			clustertest.Deafen(clustertest.AnyLeader, 2*time.Second),
			clustertest.Triangle(clustertest.AnyLeader, 2*time.Second),
			clustertest.Flap(clustertest.AnyNode, 3*time.Second, 300*time.Millisecond),
			clustertest.Lossy(2*time.Second, 100*time.Millisecond),
		},
		count: 3,
	}.run(t)
}

// Pause suspends a leader with SIGSTOP, and Stutter suspends and resumes it every 40 ms.
func TestCluster_StaysConsistentWhenNodesPause(t *testing.T) {
	t.Parallel()
	scenario{
		options: threeNodes, workload: lincheck.Workload{Levels: allLevels},
		faults: []clustertest.Fault{
			clustertest.Pause(clustertest.AnyLeader, 2*time.Second),
			clustertest.Stutter(clustertest.AnyLeader, 2*time.Second, 40*time.Millisecond),
		},
		count: 3,
	}.run(t)
}

// Client connections are lossy and leaders fail, so clients often retry writes. With sessions
// enabled, the cluster recognizes a retry and must not apply it again.
func TestSession_RetriedWritesTakeEffectOnce(t *testing.T) {
	t.Parallel()
	options := threeNodes
	options.Sessions = true
	options.LossyClients = 300 * time.Millisecond
	_, r := scenario{
		options: options,
		// The timeout is long enough for a client to learn the outcome of every write, whichever
		// fault is active.
		workload: lincheck.Workload{Timeout: 30 * time.Second, Mix: lincheck.Mix{Get: 2, Put: 1, CompareAndPut: 2, Increment: 5}},
		faults: []clustertest.Fault{
			clustertest.Kill(clustertest.AnyLeader, 300*time.Millisecond),
			clustertest.Pause(clustertest.AnyLeader, 1500*time.Millisecond),
			clustertest.Transfer(),
		},
		count: 3,
	}.run(t)
	if r.Unknown > 0 {
		t.Errorf("%d writes have an unknown outcome, want 0 because each had time to be retried", r.Unknown)
	}
}

// Transfer moves the leadership of a random partition to a random replica.
func TestCluster_LeadershipMovedUnderLoadLosesNothing(t *testing.T) {
	t.Parallel()
	scenario{
		options: threeNodes, workload: lincheck.Workload{Levels: allLevels},
		faults: []clustertest.Fault{clustertest.Transfer()},
		count:  10, interval: 200 * time.Millisecond,
	}.run(t)
}

func TestRollingRestart_FailsNoRequestsUnderLoad(t *testing.T) {
	t.Parallel()
	options := threeNodes
	options.Sessions = true
	_, r := scenario{
		options: options, workload: lincheck.Workload{Levels: allLevels, Timeout: 20 * time.Second},
		faults: []clustertest.Fault{clustertest.RollingRestart()},
		count:  1,
	}.run(t)
	if r.Failed > 0 || r.Unknown > 0 {
		t.Errorf("%d operations failed and %d have an unknown outcome, want 0 because a majority was "+
			"always available", r.Failed, r.Unknown)
	}
}

// Replacement starts a new node, moves an old node's replicas away, and removes the old node.
func TestCluster_NodesReplacedUnderLoadAndKillsLoseNothing(t *testing.T) {
	t.Parallel()
	scenario{
		options: threeNodes, workload: lincheck.Workload{Levels: allLevels},
		faults:     []clustertest.Fault{clustertest.Replacement(clustertest.AnyNode)},
		concurrent: []clustertest.Fault{clustertest.Kill(clustertest.AnyNode, 300*time.Millisecond)},
		count:      1, interval: time.Second,
	}.run(t)
}

func TestCluster_FiveNodesStayConsistentUnderNetworkSplitsAndReplacement(t *testing.T) {
	skipUnlessLongRun(t)
	t.Parallel()
	scenario{
		options:  clustertest.Options{Nodes: 5, Network: clustertest.Proxied},
		workload: lincheck.Workload{Levels: allLevels},
		faults: []clustertest.Fault{
			// Split divides the network into two random halves, one of which has a majority.
			clustertest.Split(2 * time.Second),
			clustertest.Isolate(clustertest.MetaLeader, 2*time.Second),
			clustertest.Triangle(clustertest.AnyLeader, 2*time.Second),
		},
		concurrent: []clustertest.Fault{clustertest.Replacement(clustertest.AnyNode)},
		count:      1, interval: time.Second,
	}.run(t)
}
