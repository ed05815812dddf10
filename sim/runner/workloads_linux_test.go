//go:build simulator || long

package runner

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// A workload is a group of simulated clients together with a checker for their replies. A workload
// whose requests all failed would pass its checks without testing anything. This test enables the
// listed workloads and requires the event that each one counts when it succeeds.
//
// passUntil runs up to the given number of seeds (here 3) with the given simulator flags. Every
// seed must pass, and each of the events that follow the flags must occur in at least one of them.
func TestWorkloads_EveryWorkloadMakesProgress(t *testing.T) {
	passUntil(t, 3, "-rate 10 -faults links,kill -features serial,transactions,scripts,queues,sorted,streams,pubsub,expiry,scans,watches,backups",
		"transactions: ok", "scripts: ok", "queues: ok", "sorted: ok", "streams: ok", "pubsub: delivered", "expiry: found", "expiry: gone",
		"serial: ok", "batches: ok", "scans completed", "watches: changes", "backups: restored",
	)
}

// The assertions are the calm phase's limits on latency, and the linearizability of the deletions.
func TestCalm_NoRequestWaitsForATimer(t *testing.T) {
	passUntil(t, 1, "-nodes 3 -partitions 3 -rate 1 -faults none -features calm,deletions -safety-ms 2000",
		"calm phases", "deletions: ok")
}

func TestLocks_SurviveLongOutagesAndCancellations(t *testing.T) {
	passUntil(t, 5, "-features outages,locks -outage-ms 40000",
		"locks: fenced write", "locks: write rejected", "locks: wait canceled", "locks: held after cancellation")
}

// Frequent disk stalls keep scripts waiting while the only partition splits and their keys move.
// The assertions are the simulator's own checks of the scripts workload, which mustPass requires to
// pass for 5 seeds (20 in a long test run).
func TestWorkloads_ScriptsThatWaitDuringASplitFindTheirKeys(t *testing.T) {
	mustPass(t, suite.Size(5, 20),
		"-rate 5 -faults stalls -every-ms 300 -nodes 3 -partitions 1 -features splits,scripts")
}

// In the catch-up drill, a scripted fault in an otherwise healthy cluster, a follower restarts
// after missing many writes. The seed chooses one variant of the drill, and every variant must
// occur and pass within 40 seeds.
func TestCatchUp_EveryCaseIsReached(t *testing.T) {
	passUntil(t, 40, "-nodes 3 -faults none -features catch-up",
		"catch-up from disk", "catch-up after a restart of all nodes", "catch-up with a leader crash",
		"catch-up with a follower crash", "catch-up beyond the limit", "catch-up with a truncation",
		"catch-up with a corrupt record", "catch-up with a corrupt record and a restart",
	)
}

// The outage outlasts all of the message bus's timeouts. A lost node is then replaced without an
// operator, and one more node fails.
func TestOutages_AreFollowedByLivenessChecks(t *testing.T) {
	sum := mustPass(t, 2, "-features outages,unattended,pubsub,queues,logins -outage-ms 40000")
	if len(sum.Outages) == 0 || sum.Faults["machine lost"] != 2 || sum.Events["liveness checks"] < 2*3 {
		t.Errorf("want long outages, and a lost machine and three liveness checks in each run, got:\n%v", &sum)
	}
}

// The assertions are the simulator's limits on latency and on the number of transfers.
func TestSickNodes_AreSidestepped(t *testing.T) {
	passUntil(t, 20, "-features sick -faults kill,links -max-nodes 5",
		"sickness: sidestepped", "sickness: sidestepped after other faults", "sickness: all equally slow")
}

// Without faults, the workload also requires that no request fails for lack of memory.
func TestSmallBuffers_DelayRequestsWithoutFailingThem(t *testing.T) {
	passUntil(t, 1, "-nodes 3 -faults none -features small-buffers", "small-buffers: ok")
}
