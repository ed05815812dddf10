package cluster

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/hang"
)

// These tests grade replica.Do, the exercise of step 9, so their failure messages include advice
// for the student. Each test runs a Raft group of three replicas on a simulated clock.
//
// A replica consists of a key-value table and a Raft member. Do must pass writes to member.Propose
// and guard reads with member.Read. When it cannot serve a request, it returns Refused if the
// request certainly had no effect, and Unknown if a write may still be committed.

// TestMain runs the tests under a watchdog. If the student's code loops forever or deadlocks, the
// watchdog prints where it is stuck and exits, instead of waiting for the test timeout.
func TestMain(m *testing.M) { hang.Main(m) }

// testReplica is a replica with a simulated disk and a network connection that the test can cut.
type testReplica struct {
	*replica
	id       ring.NodeID
	group    *sync.Map // maps each node ID to its *testReplica
	isolated atomic.Bool
}

// SendBatch, SendUrgent and SendLarge implement the replica's transport. They deliver a frame
// directly to its receiver, unless either side is isolated.
func (r *testReplica) SendBatch(to ring.NodeID, parts ...[]byte) bool {
	peer, ok := r.group.Load(to)
	if ok && !r.isolated.Load() && !peer.(*testReplica).isolated.Load() {
		peer.(*testReplica).member.Receive(r.id, slices.Concat(parts...))
	}
	return ok
}

func (r *testReplica) SendUrgent(to ring.NodeID, parts ...[]byte) bool {
	return r.SendBatch(to, parts...)
}
func (r *testReplica) SendLarge(to ring.NodeID, head []byte, data ...[]byte) bool {
	return r.SendBatch(to, append([][]byte{head}, data...)...)
}

// startGroup starts three replicas and writes sky=blue.
func startGroup(t *testing.T) (all []*testReplica) {
	t.Helper()
	ids := []ring.NodeID{{1}, {2}, {3}}
	group := new(sync.Map)
	for _, id := range ids {
		r := &testReplica{id: id, group: group}
		var err error
		r.replica, err = openReplica(raftgroup.MemberConfig{
			Dir: "log", FS: vfs.NewMem(), Self: id, Members: ids, Transport: r,
			Options: raftgroup.Options{SegmentBytes: 1 << 20},
		}, ProductRaft)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { r.member.Close() })
		group.Store(id, r)
		all = append(all, r)
	}
	if reply := leaderOf(all).Do(put("blue")); reply.Status != protocol.OK {
		t.Fatalf("a Put at the leader returned: %v.\n"+
			"Pass request.Encode() to r.member.Propose, and return its result.", reply)
	}
	return all
}

// leaderOf waits long enough for an election, and returns the replica that considers itself the
// leader.
func leaderOf(all []*testReplica) *testReplica {
	time.Sleep(10 * time.Second) // simulated time, long enough for an election
	return all[slices.IndexFunc(all, func(r *testReplica) bool { return r.member.Leader() == r.id })]
}

func put(value string) protocol.Request {
	return protocol.Request{Op: protocol.Put, Key: "sky", Value: value}
}

var get = protocol.Request{Op: protocol.Get, Key: "sky"}

func TestReplica_WritesAtTheLeaderAndReadsAnywhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := startGroup(t)
		leader := leaderOf(all)
		// The write from startGroup must have reached every table. Every replica must serve reads,
		// but only the leader may accept writes.
		for _, r := range all {
			if got := r.table.Do(get); got.Value != "blue" {
				t.Fatalf("reading a replica's table returned: %v.\n"+
					"Only r.apply may modify the table, so use r.member.Propose.", got)
			}
			if got := r.Do(get); got.Value != "blue" {
				t.Fatalf("a Get returned: %v.\nRead the table in the function that you pass to r.member.Read.", got)
			}
			if r == leader {
				continue
			}
			if got := r.Do(put("red")); got.Status != protocol.Refused {
				t.Fatalf("a Put on a follower returned: %v.\nIt had no effect, so return Refused.", got)
			}
		}
		// Do must return the table's own reply, and must execute each write only once. A second
		// execution would turn the OK for "sky" into NotFound.
		if got := leader.Do(protocol.Request{Op: protocol.Delete, Key: "sea"}); got.Status != protocol.NotFound {
			t.Fatalf("a Delete of a missing key returned: %v.\nThe result of Propose is the table's reply.", got)
		}
		if got := leader.Do(protocol.Request{Op: protocol.Delete, Key: "sky"}); got.Status != protocol.OK {
			t.Fatalf("a Delete of an existing key returned: %v.\nr.apply executes the write. Do not repeat it.", got)
		}
	})
}

// An isolated leader appends the write to its log but cannot commit it. It cannot know whether a
// later leader will, so the only correct status is Unknown.
func TestReplica_DoesNotGuessTheOutcomeOfAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := leaderOf(startGroup(t))
		old.isolated.Store(true)
		if got := old.Do(put("red")); got.Status != protocol.Unknown {
			t.Fatalf("a Put on an isolated leader returned: %v.\n"+
				"After raftgroup.ErrUnknown, the entry may still be committed, so return Unknown.", got)
		}
	})
}

func TestReplica_NeverReturnsAStaleValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := startGroup(t)
		old := leaderOf(all)
		old.isolated.Store(true)
		// The other two replicas elect a new leader, which overwrites the value.
		if got := leaderOf(all).Do(put("grey")); got.Status != protocol.OK {
			t.Fatalf("a Put on the new leader returned: %v; want OK", got)
		}
		if got := old.Do(get); got.Status != protocol.Refused {
			t.Fatalf("the value is now \"grey\", but an isolated replica returned: %v.\n"+
				"Read the table only through r.member.Read. If that fails, return Refused.", got)
		}
		// Reconnect the old leader. The call to leaderOf only gives it time to catch up.
		old.isolated.Store(false)
		leaderOf(all)
		if got := old.Do(get); got.Value != "grey" {
			t.Fatalf(`after the replica reconnected, a Get returned: %v; want "grey"`, got)
		}
	})
}

// The Get arrives immediately after the isolation, while the replica still believes that it is the
// leader.
func TestReplica_DoesNotTrustItsOwnLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := leaderOf(startGroup(t))
		old.isolated.Store(true)
		if got := old.Do(get); got.Status != protocol.Refused {
			t.Fatalf("a leader that was just isolated returned: %v; want Refused.\n"+
				"It cannot know whether it still leads the group, so it must use r.member.Read too.", got)
		}
	})
}

func TestReplica_CatchesUpBeforeItReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := startGroup(t)
		leader := leaderOf(all)
		follower := all[(slices.Index(all, leader)+1)%len(all)]
		// Make the follower miss a write, which the other two replicas commit.
		follower.isolated.Store(true)
		if got := leader.Do(put("grey")); got.Status != protocol.OK {
			t.Fatalf("a Put on the leader returned: %v; want OK", got)
		}
		synctest.Wait()
		follower.isolated.Store(false)
		// Read before the follower has had time to catch up. It may return the new value or reject
		// the request, but it must not return the old value.
		if got := follower.Do(get); got.Value == "blue" {
			t.Fatalf("the value is now \"grey\", but a follower that missed the write returned: %v.\n"+
				"Read the table inside the function that you pass to r.member.Read, not before.", got)
		}
	})
}
