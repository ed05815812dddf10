//go:build integration || long

package node

import (
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests log entries that take a long time to apply, such as the commit of a large script.
// While one goroutine applies such an entry, another takes over the Raft loop, so that the other
// partitions keep working.
//
// The Raft loop is the goroutine that drives all of a node's Raft groups, one per partition;
// loop.Do queues a function on it, and DoAndWait also waits for that function. startPeers(t, n,
// policy) starts n in-process nodes with in-memory disks and the given fsync policy, and
// awaitConverged(r) waits until the cluster has settled with r replicas per partition. bubble runs
// a test with a simulated clock and network, so sleeps take no real time. keyOf(p) returns a key in
// partition p. An outcome is a callback whose done channel receives the result of one read or
// write.

// blockingWaiter simulates a long-running entry. It blocks while the entry is being applied, with
// all of the entry's locks held, until release is closed.
type blockingWaiter struct {
	*outcome
	reached, release chan struct{}
}

func (w *blockingWaiter) Result(int, *command.Result) {
	close(w.reached)
	<-w.release
}

// beginLongEntry submits a long-running entry to the leader of key's partition, and returns once
// the leader is applying it. The entry finishes when release is called.
func (c *testCluster) beginLongEntry(key string) (n *Node, w *blockingWaiter, release func()) {
	// Wait until all nodes are ready. A starting node polls its status, which would block on a
	// mutex that the entry holds, and a goroutine blocked on a mutex stops the simulated clock.
	for _, n := range c.nodes {
		suite.Eventually(c.t, "a node is ready", func() bool { return n.status.WhyNotReady() == "" })
	}
	w = &blockingWaiter{reached: make(chan struct{}), release: make(chan struct{})}
	release = sync.OnceFunc(func() { close(w.release) })
	c.t.Cleanup(release)
	entry := command.AppendPut(command.Begin(nil), []byte(key), []byte("long"), command.PutOp{})
	// Attach a set of limits, even an empty one, because command.MayTakeLong then reports true for
	// the entry and the node treats it as long-running.
	entry = command.AppendLimits(entry, command.Limits{})
	suite.Eventually(c.t, "a long entry starts", func() bool {
		n = c.leader(c.partitionOf(key))
		w.outcome = newOutcome()
		if _, err := n.set.Writer.Submit(n.set.Partition([]byte(key)), n.Now(), entry, w); err != nil {
			return false
		}
		select {
		case <-w.reached:
			return true
		case <-w.done: // the leader has changed
			return false
		}
	})
	return n, w, release
}

func TestLongEntry_DelaysOnlyItsOwnPartition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Never)
		c.awaitConverged(3)
		key := c.keyOf(0)
		n, long, release := c.beginLongEntry(key)
		p := n.set.Partitions()[0]

		// The Raft loop must still run work while the entry is blocked.
		responded := make(chan bool)
		go func() { responded <- n.loop.DoAndWait(func() {}) }()
		select {
		case <-responded:
		case <-time.After(30 * time.Second):
			t.Fatal("the Raft loop is blocked by the long entry")
		}
		// The other partitions must still commit and apply writes.
		for partition := 1; partition < len(n.set.Present()); partition++ {
			otherKey := c.keyOf(partition)
			c.put(otherKey, "short")
			suite.Eventually(t, "the busy node applies a write to another partition", func() bool {
				return lookUp(n.set.Partitions()[partition], otherKey) == "short"
			})
		}

		// Writes and reads on the busy partition must not block the caller, which may be an event
		// loop.
		write := newOutcome()
		read := newOutcome()
		_, submitErr := n.set.Writer.Submit(p, n.Now(),
			command.AppendPut(command.Begin(nil), []byte(key), []byte("next"), command.PutOp{}), write)
		if grant, err := n.set.Reader.BeginRead(p, wire.Local, 0, read); err != nil || !grant.Wait {
			t.Fatalf("BeginRead() = %+v, %v; want Wait to be set, so that the read does not block "+
				"on a lock stripe", grant, err)
		}
		// The result is irrelevant. The call only has to return while the entry holds its locks.
		n.set.Reader.Applied(p)

		release()
		if err := <-long.done; err != nil {
			t.Errorf("the long entry failed: %v", err)
		}
		if err := <-read.done; err != nil {
			t.Errorf("the read queued behind the long entry failed: %v", err)
		}
		// The write may fail, because an overloaded machine can cause an election.
		if submitErr == nil && <-write.done == nil && c.get(key) != "next" {
			t.Error("the write queued behind the long entry was acknowledged but lost")
		}
	})
}

func TestClose_WaitsForALongEntry(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Never)
		c.awaitConverged(3)
		n, long, release := c.beginLongEntry(c.keyOf(0))
		// This returns once another goroutine has taken over the Raft loop.
		n.loop.DoAndWait(func() {})
		closed := make(chan error, 1)
		// Close must stop the loop from accepting work, but must not finish before the entry does.
		go func() { closed <- n.Close() }()
		suite.Eventually(t, "the Raft loop stops accepting work", func() bool { return !n.loop.Do(func() {}) })
		select {
		case <-n.loop.Done():
			t.Fatal("the loop is done while the entry is still running, so its tables could be closed")
		default:
		}
		release()
		if err := <-long.done; err != nil {
			t.Error(err)
		}
		if err := <-closed; err != nil {
			t.Error(err)
		}
	})
}
