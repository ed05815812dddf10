//go:build integration || long

package node

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/copies/changes"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests play the coordinator of two-phase commit and send its messages to the participating
// partitions. Prepare makes a partition lock the transaction's keys and store its writes, and
// Finish commits or aborts it. Each message carries an epoch, which identifies the coordinator, and
// the tests always use 1. They do not prepare transactions on partition 0, so the real coordinator
// does not recover their transactions.
//
// startPeers(t, n, policy) starts n in-process nodes with in-memory disks and the given fsync
// policy, and awaitConverged(r) waits until the cluster has settled with r replicas per partition.
// bubble runs a test with a simulated clock and network, so sleeps take no real time. powerOff(i)
// simulates a power failure on node i, which loses its unsynced writes, and start(i) restarts the
// node. awaitReplicated waits until all running replicas hold the given keys and values.

func startParticipants(t *testing.T) *testCluster {
	c := startPeers(t, 3, wal.Always)
	c.awaitConverged(3)
	return c
}

// nthKey returns a key in the given partition. Different values of n yield different keys.
func (c *testCluster) nthKey(partition, n int) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("key-", n, "-", i); c.partitionOf(key) == partition {
			return key
		}
	}
}

// participate sends m to a partition on n, and returns an error unless the verdict is txn.Yes.
func participate(n *Node, partition int, m txn.Message) error {
	done := make(chan error, 1)
	err := n.set.Writer.Participate(n.set.Partitions()[partition], m, nil, func(a txn.Reply, err error) {
		if err == nil && a.Verdict != txn.Yes {
			err = fmt.Errorf("verdict is %v, want Yes", a.Verdict)
		}
		done <- err
	})
	if err != nil {
		return err
	}
	return <-done
}

// mustParticipate retries m until the partition's leader replies with txn.Yes.
func (c *testCluster) mustParticipate(partition int, m txn.Message) {
	c.t.Helper()
	suite.Eventually(c.t, fmt.Sprintf("%+v is accepted", m), func() bool { return participate(c.leader(partition), partition, m) == nil })
}

// prepareSet returns the prepare message of a transaction that sets key to "new". counter
// identifies the transaction, now is its timestamp, and participants lists the partitions that take
// part. For example, prepareSet(1, key, 0, 1, 2) prepares transaction 1, which spans partitions 1
// and 2.
func prepareSet(counter uint64, key string, now int64, participants ...int) *txn.Prepare {
	body := command.NewCommit(command.MaxValueBytes, clusterversion.V1)
	body.Execute(now, command.AppendPut(nil, []byte(key), []byte("new"), command.PutOp{}), 1)
	return &txn.Prepare{ID: txn.ID{Epoch: 1, Counter: counter}, Participants: participants, Body: body.Entry()}
}

// commitMessage returns the message that commits the transaction with the given counter.
func commitMessage(counter uint64) *txn.Finish {
	return &txn.Finish{Epoch: 1, ID: txn.ID{Epoch: 1, Counter: counter}, Commit: true}
}

func TestParticipant_PreparedTransactionSurvivesSnapshotsAndPowerLoss(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startParticipants(t)
		// Partition 1 prepares the transaction before the snapshots are written and partition 2
		// after them, so one must recover it from a snapshot and the other from the log.
		inSnapshot := c.nthKey(1, 0)
		inLog := c.nthKey(2, 0)
		c.mustParticipate(1, prepareSet(1, inSnapshot, 0, 1, 2))
		for _, n := range c.nodes {
			suite.Eventually(t, "the transaction is prepared", func() bool {
				return n.set.Partitions()[1].Locks() != nil
			})
			snapshotNow(t, n)
		}
		c.mustParticipate(2, prepareSet(1, inLog, 0, 1, 2))
		for i := range c.nodes {
			c.powerOff(i)
		}
		for i := range c.nodes {
			c.start(i)
		}
		// After the power failure, both keys must still be locked and the transaction must be able
		// to commit.
		for _, key := range []string{inSnapshot, inLog} {
			p := c.partitionOf(key)
			suite.Eventually(t, "the leader holds the key's lock", func() bool {
				l := c.leader(p).set.Partitions()[p].Locks()
				return l != nil && l.Writes([]byte(key))
			})
			c.mustParticipate(p, commitMessage(1))
		}
		c.awaitReplicated(map[string]string{inSnapshot: "new", inLog: "new"})
	})
}

// A base is the snapshot from which an archived change log starts. Its time must cover every write
// in it, even if an older transaction is still prepared.
func TestBase_TimeCoversWritesMadeDuringAPreparedTransaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startParticipants(t)
		c.mustParticipate(1, prepareSet(1, c.nthKey(1, 0), 0, 1, 2))
		prepared := c.leader(1).Now()
		suite.Eventually(t, "the clock advances", func() bool { return c.leader(1).Now() > prepared+10 })
		c.put(c.nthKey(1, 1), "later")
		source := changes.ArchiveSource{Log: c.leader(1).changeLog}
		base, file, err := source.OpenNewest(t.Context(), 1, c.leader(1).set.Partitions()[1].State().Index)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		if base.Time <= prepared {
			t.Errorf("base.Time = %d, want later than %d, because the base contains a later write",
				base.Time, prepared)
		}
	})
}

// Finish resolves a prepared transaction, and Fence locks out earlier coordinators. Both must
// succeed on nodes that are out of memory and disk space, or the transaction's keys would stay
// locked.
func TestParticipant_FinishAndFenceNeedNeitherMemoryNorDiskSpace(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startParticipants(t)
		key := c.nthKey(1, 0)
		filler := c.nthKey(1, 1)
		c.mustParticipate(1, prepareSet(1, key, 0, 1))
		for _, disk := range c.disks {
			// Allow no further disk space, and then write until the space that the log already has
			// is used up.
			disk.SetLimit(1)
		}
		suite.Eventually(t, "the disks are full", func() bool {
			n := c.leader(1)
			o := newOutcome()
			entry := command.AppendPut(command.Begin(nil), []byte(filler), []byte(strings.Repeat("x", 4<<10)), command.PutOp{})
			_, err := n.set.Writer.Submit(n.set.Partitions()[1], n.Now(), entry, o)
			return errors.Is(err, wal.ErrNoSpace)
		})
		for _, n := range c.nodes {
			n.set.Limiter.SetMemoryLimit(1)
		}
		// A new transaction must be rejected, but the prepared one must still be able to finish.
		if err := participate(c.leader(1), 1, prepareSet(2, filler, 0, 1)); err == nil {
			t.Error("Prepare succeeded on full disks, want an error")
		}
		c.mustParticipate(1, &txn.Fence{Epoch: 1})
		c.mustParticipate(1, commitMessage(1))
		if got := c.get(key); got != "new" {
			t.Errorf("get(%q) = %q, want %q", key, got, "new")
		}
		for _, disk := range c.disks {
			disk.SetLimit(1 << 30) // allow a clean shutdown
		}
	})
}

// RecoverLastCopy, which rebuilds a lost cluster from surviving data directories, must resolve
// prepared transactions. It commits a transaction that is committed on any participant or prepared
// on all of them, and discards the others.
func TestParticipant_LastCopyResolvesPreparedTransactions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startParticipants(t)
		n := c.nodes[1]
		// A timestamp that is further ahead than the clock tolerance must be rejected.
		ahead := prepareSet(1, "k", n.Now()+2*monoclock.Tolerance)
		if err := participate(n, 1, ahead); !errors.Is(err, partition.ErrClockBehind) {
			t.Errorf("Prepare with a future timestamp returned %v, want ErrClockBehind", err)
		}
		// Set up three transactions. Transaction 1 is committed on only one of its two partitions,
		// 2 is prepared on only one of its two, and 3 is prepared on its only partition. Recovery
		// must commit 1 and 3, and discard 2.
		one := c.nthKey(1, 0)
		two := c.nthKey(2, 0)
		three := c.nthKey(3, 0)
		c.mustParticipate(1, prepareSet(1, one, 0, 1, 2))
		c.mustParticipate(2, prepareSet(1, two, 0, 1, 2))
		c.mustParticipate(1, commitMessage(1))
		c.mustParticipate(1, prepareSet(2, c.nthKey(1, 1), 0, 1, 2)) // never prepared on partition 2
		c.mustParticipate(3, prepareSet(3, three, 0, 3))
		suite.Eventually(t, "the node has applied all transactions", func() bool {
			return n.set.Partitions()[1].High().Counter == 2 && n.set.Partitions()[2].Locks() != nil && n.set.Partitions()[3].Locks() != nil
		})
		snapshotNow(t, n) // make everything durable
		c.powerOff(1)
		report, err := RecoverLastCopy(t.Context(), c.opts[1], LastCopyPaths{From: []string{"data"}, To: "data-new"})
		if err != nil || report.CommittedBatches != 2 || report.DroppedBatches != 1 {
			t.Fatalf("RecoverLastCopy() = %+v, %v; want 2 committed transactions and 1 dropped", report, err)
		}
		o := smallOptions(c.opts[1].FS, wal.Always)
		o.Dir = "data-new"
		o.Partitions = 0
		recovered := open(t, o)
		defer closeNode(t, recovered)
		if got := contents(recovered); got != canonical(map[string]string{one: "new", two: "new", three: "new"}) {
			t.Errorf("recovered node contains\n%s\nwant the new value for all three keys", got)
		}
		for _, p := range recovered.set.Present() {
			if p.Group().Locks() != nil {
				t.Errorf("partition %d still has a prepared transaction", p.Number)
			}
		}
		mustPut(t, recovered, two, "later")
	})
}

func TestSwapDatabases_TakesEffectOnceWhenRetriedOnOtherNodes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startParticipants(t)
		keys := []string{c.nthKey(0, 0), c.nthKey(1, 0), c.nthKey(3, 0)}
		for _, key := range keys {
			c.put(key, "value")
		}
		session := command.Session{Seq: 1}
		// A session ID begins with its creation time. Reusing the ID and sequence number marks the
		// later requests as retries.
		binary.BigEndian.PutUint64(session.ID[:], uint64(c.nodes[0].Now()))
		// Send the request an even number of times, so that repeated swaps would cancel out.
		for _, n := range append(c.nodes, c.nodes[0]) {
			if err := n.Keyspace().SwapDatabases(t.Context(), 0, 1, &session); err != nil {
				t.Fatal(err)
			}
		}
		for _, key := range keys {
			if old, swapped := c.get(key), c.get(string(database.AppendKey(nil, 1, []byte(key)))); old != "" || swapped != "value" {
				t.Errorf("key %s = %q in database 0 and %q in database 1, want it only in database 1",
					key, old, swapped)
			}
		}
	})
}

// The eviction of a locked key would wait on the leader and take effect after the transaction
// commits, deleting the value that it has just written.
func TestParticipant_EvictionSkipsLockedKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startParticipants(t)
		cache := &cacheNodes{t, c.nodes, func(string) *Node { return c.leader(1) }}
		locked := c.nthKey(1, 0)
		free := c.nthKey(1, 1)
		cache.write(locked, fmt.Sprint("set ", locked, " old pxat ", c.nodes[0].Now()+3_600_000))
		c.mustParticipate(1, prepareSet(1, locked, 0, 1))
		n := c.leader(1)
		suite.Eventually(t, "the leader holds the lock", func() bool { return n.set.Partitions()[1].Locks() != nil })
		sources, _ := n.set.EvictionSources(true)
		if protects := sources[1].Protects; !protects([]byte(locked)) || protects([]byte(free)) {
			t.Error("Protects must be true for the locked key and false for the unlocked key")
		}
	})
}
