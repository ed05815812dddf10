package raftgroup_test

import (
	"errors"
	"fmt"
	. "github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
)

// These tests run a group of three in a simulated world (see world_test.go), in which durations are
// in milliseconds. In addition to each test's own checks, the world's witness verifies Raft's
// safety properties at every step.
//
// The arguments of newWorld are the number of voters, the number of spare nodes and the random
// seed. witness.put(node, key, size) starts a write whose value carries a unique tag. quiesce heals
// all faults and runs until the replicas agree.

func TestGroup_ProposalSucceedsAndIsAppliedOnAllReplicas(t *testing.T) {
	w := newWorld(t, 3, 0, 1)
	o := w.witness.put(w.waitForLeader(), "k", 10)
	w.run(300)
	if !o.done || o.err != nil {
		t.Fatalf("the outcome is %+v, want a success", o)
	}
	w.quiesce()
	for _, n := range w.nodes {
		if got := contents(n.machine.table)["k"]; tagOf(got) != o.tag {
			t.Errorf("node %d has value %q, want the value with tag %v", n.index, got, o.tag)
		}
	}
}

// A write must not be acknowledged until a majority has it on disk.
func TestGroup_NothingIsAcknowledgedWhileAMajorityOfDisksStalls(t *testing.T) {
	w := newWorld(t, 3, 0, 2)
	l := w.waitForLeader()
	for _, n := range w.nodes {
		if n != l {
			n.disk.stalledUntil = w.now + 300
		}
	}
	o := w.witness.put(l, "k", 10)
	w.run(280)
	if o.done {
		t.Fatalf("the write completed (error %v) while only the leader's disk was working", o.err)
	}
	w.run(300)
	if !o.done || o.err != nil {
		t.Fatalf("after the disks recovered, the outcome is %+v, want a success", o)
	}
}

// An isolated leader must neither commit writes nor confirm reads.
func TestGroup_IsolatedLeaderNeitherCommitsNorConfirmsReads(t *testing.T) {
	w := newWorld(t, 3, 0, 3)
	l := w.waitForLeader()
	w.run(500)
	w.isolate(l, true)
	o := w.witness.put(l, "k", 10)
	read := w.witness.read(l)
	w.run(5000)
	if !errors.Is(o.err, ErrUnknown) || read.err == nil {
		t.Fatalf("write error = %v, read error = %v; want ErrUnknown and a non-nil error", o.err, read.err)
	}
	o = w.witness.put(w.waitForLeader(), "k", 10)
	w.run(500)
	if !o.done || o.err != nil {
		t.Fatalf("write to the majority side: outcome is %+v, want a success", o)
	}
	w.quiesce()
	if got := contents(l.machine.table)["k"]; tagOf(got) != o.tag {
		t.Errorf("the old leader has value %q, want the value with tag %v", got, o.tag)
	}
}

// An isolated follower misses 300 writes of 500 bytes, far more than the leader keeps in memory. It
// must receive them from the leader's disk, even if the other nodes have restarted. Only a
// truncated log justifies a snapshot.
func TestGroup_LaggingFollowerCatchesUpFromDiskUnlessTruncated(t *testing.T) {
	const missed = 300 * 500
	for _, event := range []string{"nothing", "restart", "truncation"} {
		w := newWorld(t, 3, 0, 4)
		lagging := w.follower()
		w.isolate(lagging, true)
		w.run(1500)
		for range 300 {
			w.witness.put(w.waitForLeader(), "key", 500)
			w.run(20)
		}
		for _, n := range w.nodes {
			switch {
			case n == lagging:
			case event == "restart":
				n.disk.publish(n.machine.image())
				n.sync()
				n.crash()
				n.start()
			case event == "truncation":
				n.host.LogTruncated(testGroup, 200)
			}
		}
		w.quiesce()
		// The initial snapshot is at index 1, so a later one must have come from the leader.
		gotSnapshot := lagging.disk.snapshots[len(lagging.disk.snapshots)-1].state.Index > 1
		sent := w.leader().host.Stats().CatchUpBytes
		if gotSnapshot != (event == "truncation") || (!gotSnapshot && (sent < missed/2 || sent > 2*missed)) {
			t.Errorf("after %s: snapshot sent = %t, %d bytes sent from disk for %d missed; want a snapshot "+
				"only after truncation, and otherwise about the missed bytes", event, gotSnapshot, sent, missed)
		}
	}
}

// Increments that are retried within a session must each take effect exactly once, despite crashes,
// network partitions and message loss.
func TestGroup_IncrementsRetriedThroughFaultsCountOnce(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			w := newWorld(t, 3, 0, seed)
			c := newIncrementer(w, 0)
			for c.seq <= 40 {
				w.injectFault()
				c.work()
				w.run(50 + w.rng.IntN(100))
			}
			w.quiesce()
		})
	}
}

// incrementer is a client that repeatedly increments its own counter, retrying each increment until
// it succeeds.
type incrementer struct {
	w       *world
	session command.Session
	key     string
	seq     uint64 // sequence number of the current increment
	op      *op
	since   int64
}

func newIncrementer(w *world, number int) *incrementer {
	c := &incrementer{w: w, key: fmt.Sprint("counter", number), seq: 1}
	// A session ID starts with its creation time, in big-endian order.
	for i := range 8 {
		c.session.ID[i] = byte(uint64(w.now) >> (56 - 8*i))
	}
	c.session.ID[15] = byte(number)
	return c
}

// work checks the outcome of the current increment, and then either retries it or starts the next
// one.
func (c *incrementer) work() {
	if c.op != nil && c.op.done && c.op.err == nil {
		if c.op.value != int64(c.seq) {
			c.w.witness.fatalf("increment number %d of %s returned %d, want the two to be equal",
				c.seq, c.key, c.op.value)
		}
		c.seq++
		c.op = nil
	}
	// Wait up to 300 ms for an outcome. After that, or after a failure, retry with the same
	// sequence number.
	if c.op != nil && !c.op.done && c.w.now-c.since < 300 {
		return
	}
	n := c.w.leader()
	if n == nil {
		return
	}
	c.session.Seq = c.seq
	c.session.Acked = c.seq - 1
	c.since = c.w.now
	e := command.AppendIncr(command.BeginSession(nil, c.session), []byte(c.key), 1, 0)
	c.op = c.w.witness.propose(&op{v: c.w.witness, n: n}, e)
}

// injectFault randomly injects a fault, heals all faults, or does nothing.
func (w *world) injectFault() {
	n := w.nodes[w.rng.IntN(len(w.nodes))]
	switch w.rng.IntN(12) {
	case 0:
		n.crash()
		n.start()
	case 1:
		w.isolate(n, true)
	case 2:
		n.disk.stalledUntil = w.now + int64(w.rng.IntN(3000))
	case 3:
		w.loss = w.rng.Float64() * 0.3
	case 4, 5, 6:
		w.heal()
	}
}
