package raftgroup_test

import "testing"

// These tests simulate power failures under a weak fsync policy, where a replica can lose entries
// that it has already acknowledged (see power_loss.go). They run in a simulated world, whose
// witness fails the test if an acknowledged write is lost.
//
// The world (see world_test.go) is a set of nodes with simulated disks and links, and its witness
// observes every write and applied entry. run advances it by a number of milliseconds, until runs
// it until a condition holds, and quiesce heals all faults and fails the test unless the replicas
// then agree. at(i) returns node i, counting from 1. After a power failure a replica is
// "recovering": it supports no candidate until it has caught up, or has heard from the voters in
// Status.Awaited where their logs end.

// skipStaleVoters makes a recovering replica stop waiting for its voters if it has missed a
// membership change, as package replicas does.
func (n *node) skipStaleVoters() {
	s, _ := n.status()
	for _, voter := range s.Awaited {
		if reported := n.w.admin.reported; reported != nil && reported.Index > s.Conf.Index {
			n.host.StopWaiting(testGroup, voter.ID)
		}
	}
}

// weakWorld returns a world with three voters and a spare node, all of which use a weak fsync
// policy and so lose their unsynced records in losePower.
func weakWorld(t *testing.T) *world {
	w := newWorld(t, 3, 1, 1)
	w.weakFsync = true
	w.lossy = w.nodes
	w.quiesce()
	return w
}

// losePower crashes the node and discards all of its unsynced records.
func (n *node) losePower() {
	n.disk.records = n.disk.records[:n.disk.synced]
	n.crash()
}

// mustPut performs two writes, so that the logs also record the commit of the first.
func (w *world) mustPut() {
	for range 2 {
		o := w.witness.put(w.waitForLeader(), "k", 10)
		w.until("a write is acknowledged", func() bool { return o.done && o.err == nil })
	}
}

// Two replicas commit a write, and one of them loses it in a power failure. While the replica with
// the only remaining copy is isolated, the other two must not elect a leader.
func TestPowerLoss_ReplicaElectsNobodyWithoutTheOnlyCopyOfAWrite(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		w := weakWorld(t)
		// victim loses the write, keeper retains it, and behind never receives it.
		victim := w.waitForLeader()
		keeper := w.follower()
		if role == "follower" {
			victim, keeper = keeper, victim
		}
		// The node indexes 1, 2 and 3 add up to 6, so this is the third voter.
		behind := w.at(6 - victim.index - keeper.index)
		w.isolate(behind, true)
		w.mustPut()
		victim.losePower()
		w.isolate(behind, false)
		w.isolate(keeper, true)
		victim.start()
		w.run(10_000)
		s, _ := victim.status()
		if w.leader() != nil || len(s.Awaited) != 1 || s.Awaited[0].ID != keeper.replica() {
			t.Fatalf("the former %s is waiting for %v; want no leader while node %d is isolated:\n%s",
				role, s.Awaited, keeper.index, w.describe())
		}
		w.quiesce()
	}
}

func TestPowerLoss_FollowerRejoinsWithoutAnElectionTimeout(t *testing.T) {
	w := weakWorld(t)
	w.mustPut()
	w.run(1000)
	victim := w.follower()
	victim.losePower()
	victim.start()
	w.run(400)
	if s, _ := victim.status(); s.Recovering || w.leader() == nil {
		t.Fatalf("the follower did not catch up within 400 ms:\n%s", w.describe())
	}
	w.quiesce()
}

// All nodes lose power when only one of them has synced a write, and that node is then isolated for
// a while. The write must survive. Node 4 covers the case in which that replica is a learner.
func TestPowerLoss_OnAllNodesKeepsAWriteSyncedByOneReplica(t *testing.T) {
	for index := 1; index <= 4; index++ {
		w := weakWorld(t)
		keeper := w.at(index)
		if keeper.replica() == 0 {
			w.until("a learner", func() bool { return w.admin.addLearner(keeper) })
			w.run(100)
			w.quiesce()
		}
		w.mustPut()
		w.quiesce()
		keeper.sync()
		for _, n := range w.nodes {
			n.losePower()
			n.start()
		}
		w.isolate(keeper, true)
		w.run(5000)
		// The witness fails the test if a different entry takes the index of an acknowledged write.
		w.quiesce()
	}
}

// A follower loses power but restarts as if only its process had crashed. It must detect the
// missing entries from the leader's messages, and report the loss once.
func TestPowerLoss_MistakenForACrashIsDetected(t *testing.T) {
	w := weakWorld(t)
	w.mustPut()
	w.quiesce()
	victim := w.follower()
	s, _ := victim.status()
	victim.losePower()
	// With weakFsync unset, start does not report a power failure to the host.
	w.weakFsync = false
	victim.start()
	losses := 0
	victim.host.AfterCrash(map[uint32]uint64{testGroup: s.Term}, func() { losses++ })
	w.quiesce()
	if losses != 1 {
		t.Errorf("the host reported %d losses, want 1", losses)
	}
}
