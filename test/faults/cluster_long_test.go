//go:build unix && long

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// Each test in this file runs clients against a cluster while faults are injected, and then checks
// the recorded history for consistency (see scenario). Package clustertest describes the individual
// faults.

func TestCluster_StaysConsistentUnderNetworkFaults(t *testing.T) {
	t.Parallel()
	scenario{
		options: threeNodes, workload: history.Workload{Levels: allLevels},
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

func TestCluster_StaysConsistentWhenNodesPause(t *testing.T) {
	t.Parallel()
	scenario{
		options: threeNodes, workload: history.Workload{Levels: allLevels},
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
		workload: history.Workload{Timeout: 30 * time.Second, Mix: history.Mix{Get: 2, Put: 1, CompareAndPut: 2, Increment: 5}},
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

func TestCluster_LeadershipMovedUnderLoadLosesNothing(t *testing.T) {
	t.Parallel()
	scenario{
		options: threeNodes, workload: history.Workload{Levels: allLevels},
		faults: []clustertest.Fault{clustertest.Transfer()},
		count:  10, interval: 200 * time.Millisecond,
	}.run(t)
}

func TestRollingRestart_FailsNoRequestsUnderLoad(t *testing.T) {
	t.Parallel()
	options := threeNodes
	options.Sessions = true
	_, r := scenario{
		options: options, workload: history.Workload{Levels: allLevels, Timeout: 20 * time.Second},
		faults: []clustertest.Fault{clustertest.RollingRestart()},
		count:  1,
	}.run(t)
	if r.Failed > 0 || r.Unknown > 0 {
		t.Errorf("%d operations failed and %d have an unknown outcome, want 0 because a majority was "+
			"always available", r.Failed, r.Unknown)
	}
}

func TestCluster_NodesReplacedUnderLoadAndKillsLoseNothing(t *testing.T) {
	t.Parallel()
	scenario{
		options: threeNodes, workload: history.Workload{Levels: allLevels},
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
		workload: history.Workload{Levels: allLevels},
		faults: []clustertest.Fault{
			clustertest.Split(2 * time.Second),
			clustertest.Isolate(clustertest.MetaLeader, 2*time.Second),
			clustertest.Triangle(clustertest.AnyLeader, 2*time.Second),
		},
		concurrent: []clustertest.Fault{clustertest.Replacement(clustertest.AnyNode)},
		count:      1, interval: time.Second,
	}.run(t)
}
