//go:build integration || long

package node

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests partition splits in a cluster. A partition owns a range of hash slots, and a
// split moves the slots from At upward to a new partition, Into. For example, splitting slots 0 to
// 4095 at 2048 leaves 0 to 2047 in the parent. Partitions are numbered consecutively, so Into is
// always the current number of partitions.
//
// Normally the meta group first reserves the new number, and the parent's leader then appends a
// split entry to its log. Most tests here submit that entry directly.
//
// startPeers(t, n, policy) starts n in-process nodes with in-memory disks and the given fsync
// policy, and awaitConverged(r) waits until the cluster has settled with r replicas per partition.
// bubble runs a test with a simulated clock and network, so sleeps take no real time. powerOff(i)
// simulates a power failure on node i, which loses its unsynced writes, and start(i) restarts the
// node. awaitReplicated waits until all running replicas hold the given keys and values.

// split submits an entry that moves the upper half of the parent's slots to the new partition into.
// It retries until the leader has applied the split.
func (c *testCluster) split(parent, into int) {
	c.t.Helper()
	first, last := c.leader(parent).set.Slots().Load().Range(parent)
	at := first + (last-first)/2 + 1
	suite.Eventually(c.t, "the partition is split", func() bool {
		n := c.leader(parent)
		if n.set.Slots().Load().Len() > into {
			return true
		}
		o := newOutcome()
		if _, err := n.set.Writer.Submit(n.set.Partitions()[parent], n.Now(), command.AppendSplit(command.Begin(nil), command.Split{At: at, Into: into}), o); err == nil {
			<-o.done
		}
		return false
	})
}

// awaitSplit waits until the split is complete on every node: the new partition is running and the
// parent has deleted the moved keys.
func (c *testCluster) awaitSplit(parent, into int) {
	c.t.Helper()
	suite.Eventually(c.t, "the split is complete", func() bool {
		for _, n := range c.nodes {
			if n != nil && (n.set.Slots().Load().Len() <= into || n.set.Partitions()[parent].Splits.HasMovedKeys() || n.set.Partitions()[into].Mode() != partition.ModeRaft) {
				return false
			}
		}
		return true
	})
}

func TestSplit_PartitionIsSplitWhileClientsWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		into := c.nodes[0].set.Slots().Load().Len()
		want := map[string]string{}
		stop := make(chan struct{})
		for i := range 500 {
			want[fmt.Sprint("before-", i)] = fmt.Sprint(i)
			c.put(fmt.Sprint("before-", i), fmt.Sprint(i))
		}
		var wg sync.WaitGroup
		// Four clients write throughout the split. written[w] is the number of writes acknowledged
		// to client w.
		var written [4]int
		for w := range written {
			wg.Go(func() {
				for i := 0; ; i++ {
					select {
					case <-stop:
						written[w] = i
						return
					default:
						c.put(fmt.Sprint(w, "-", i), fmt.Sprint(i))
					}
				}
			})
		}
		time.Sleep(50 * time.Millisecond)
		began := time.Now()
		c.split(0, into)
		c.awaitSplit(0, into)
		t.Logf("the split took %v", time.Since(began))
		time.Sleep(50 * time.Millisecond)
		close(stop)
		wg.Wait()
		moved := 0
		for w, n := range written {
			for i := range n {
				want[fmt.Sprint(w, "-", i)] = fmt.Sprint(i)
			}
		}
		for key, value := range want {
			if got := c.get(key); got != value {
				t.Errorf("get(%q) = %q, want %q", key, got, value)
			}
			if c.partitionOf(key) == into {
				moved++
			}
		}
		if moved == 0 {
			t.Error("no key moved to the new partition")
		}
		c.awaitReplicated(want)
		for i, n := range c.nodes {
			// A higher count would mean that the parent has kept some of the moved keys.
			if keys := n.Keys(); keys != int64(len(want)) {
				t.Errorf("node %d: Keys() = %d, want %d", i, keys, len(want))
			}
		}

	})
}

// Either one node or all nodes lose power at a random point during a split. No write may be lost.
func TestSplit_NodesThatAreKilledDuringASplitLoseNothing(t *testing.T) {
	rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
	for round := range suite.Size(4, 8) {
		bubble.Run(t, fmt.Sprint(round), func(t *testing.T) {
			c := startPeers(t, 3, wal.Always)
			c.awaitConverged(3)
			into := c.nodes[0].set.Slots().Load().Len()
			want := map[string]string{}
			for i := range 200 {
				want[fmt.Sprint("before-", i)] = fmt.Sprint(i)
				c.put(fmt.Sprint("before-", i), fmt.Sprint(i))
			}
			c.split(0, into)
			// Rounds 0 and 1 lose power immediately. Each later pair of rounds picks a delay from a
			// wider range, to reach later stages of the split.
			time.Sleep(time.Duration(rng.IntN(suite.Size(60, 20)*(round/2)+1)) * time.Millisecond)
			// Odd rounds stop all nodes, and even rounds stop one at random.
			var down []int
			for i := range c.nodes {
				if round%2 == 1 || i == rng.IntN(3) || (i == 2 && len(down) == 0) {
					c.powerOff(i)
					down = append(down, i)
				}
				if round%2 == 0 && len(down) == 1 {
					break
				}
			}
			if len(down) == 1 {
				for i := range 50 {
					want[fmt.Sprint("while-", i)] = fmt.Sprint(i)
					c.put(fmt.Sprint("while-", i), fmt.Sprint(i))
				}
			}
			var wg sync.WaitGroup
			for _, i := range down {
				wg.Go(func() { c.start(i) })
			}
			wg.Wait()
			c.split(0, into)
			c.awaitSplit(0, into)
			for i := range 50 {
				want[fmt.Sprint("after-", i)] = fmt.Sprint(i)
				c.put(fmt.Sprint("after-", i), fmt.Sprint(i))
			}
			c.awaitReplicated(want)
			for key, value := range want {
				if got := c.get(key); got != value {
					t.Errorf("get(%q) = %q, want %q", key, got, value)
				}
			}
			for i := range c.nodes {
				suite.Eventually(t, fmt.Sprintf("node %d has %d keys", i, len(want)), func() bool { return c.nodes[i].Keys() == int64(len(want)) })
			}
		})
	}
}

// This test covers a split end to end, from the request to the meta group until clients use the new
// partition.
func TestSplit_MetaGroupOrdersASplit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		n := c.nodes[0]
		into := n.set.Slots().Load().Len()
		first, last := n.set.Slots().Load().Range(1)
		want := map[string]string{}
		for i := range 300 {
			want[fmt.Sprint("key-", i)] = fmt.Sprint(i)
			c.put(fmt.Sprint("key-", i), fmt.Sprint(i))
		}
		suite.Eventually(t, "the split is reserved", func() bool {
			r, err := n.meta.Propose(t.Context(), &meta.Split{Partition: 1, At: first + (last-first)/2})
			if err != nil {
				t.Fatal(err)
			}
			return r.Code == meta.OK
		})
		c.awaitSplit(1, into)
		c.awaitConverged(3)
		c.awaitReplicated(want)
		for _, n := range c.nodes {
			if got := len(n.meta.View().Placements); got != into+1 {
				t.Errorf("the meta state has %d placements, want %d", got, into+1)
			}
		}
		for i := range 300 {
			c.put(fmt.Sprint("key-", i), "again")
			want[fmt.Sprint("key-", i)] = "again"
		}
		// A node that joins later must receive the new partition like any other.
		c.add(wal.Always)
		c.awaitConverged(3)
		c.awaitReplicated(want)
	})
}

func TestSplit_FlushEmptiesTheNewPartition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		into := c.nodes[0].set.Slots().Load().Len()
		c.put("key", "value")
		parent := c.partitionOf("key")
		c.split(parent, into)
		c.awaitSplit(parent, into)
		if err := c.nodes[0].Keyspace().Flush(t.Context(), database.All, nil); err != nil {
			t.Error(err)
		}
		if got := c.get("key"); got != "" {
			t.Errorf("after Flush, get(key) = %q, want no value", got)
		}
	})
}

// A cluster that has lost all nodes but one can be recovered from that node, even after a split.
func TestSplit_LastCopyRecoveryIncludesSplitPartitions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// If complete is false, the node loses power without waiting for the split to finish.
		for _, complete := range []bool{true, false} {
			c := startPeers(t, 3, wal.Always)
			c.awaitConverged(3)
			into := c.nodes[0].set.Slots().Load().Len()
			want := map[string]string{}
			for i := range 200 {
				want[fmt.Sprint("key-", i)] = fmt.Sprint(i)
				c.put(fmt.Sprint("key-", i), fmt.Sprint(i))
			}
			c.awaitReplicated(want)
			c.split(0, into)
			if complete {
				c.awaitSplit(0, into)
			}
			c.powerOff(1)
			report, err := RecoverLastCopy(t.Context(), c.opts[1], LastCopyPaths{From: []string{"data"}, To: "data-new"})
			if err != nil {
				t.Fatal(err)
			}
			o := smallOptions(c.opts[1].FS, wal.Always)
			o.Dir = "data-new"
			o.Partitions = 0
			n := open(t, o)
			if got := contents(n); got != canonical(want) || report.Keys != int64(len(want)) {
				t.Errorf("complete=%v: report = %+v and node contains\n%s\nwant\n%s",
					complete, report, got, canonical(want))
			}
			for key, value := range want {
				if got := lookUp(n.set.Partition([]byte(key)), key); got != value {
					t.Errorf("complete=%v: key %s = %q, want %q", complete, key, got, value)
				}
			}
			mustPut(t, n, "later", "x")
			closeNode(t, n)
		}
	})
}

// A snapshot that is offered for a new replica reaches the disk before the log has a hard state for
// that replica. The node must be able to restart after a power failure between the two.
func TestSplit_NodeSurvivesPowerLossWhileInstallingAnOfferedSnapshot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		budget := footprint.NewBudget(256<<20, footprint.HostProcess{})
		c.powerOff(2)
		c.opts[2].Budget = budget
		c.start(2)
		c.awaitConverged(3)
		c.put("key", "value")
		n := c.nodes[2]
		parent := c.partitionOf("key")
		c.awaitReplicated(map[string]string{"key": "value"})
		// Keep every node from applying the split once it is reserved.
		for _, n := range c.nodes {
			n.loop.DoAndWait(func() { n.splitter.Postpone(parent, time.Hour) })
		}
		into := n.set.Slots().Load().Len()
		first, last := n.set.Slots().Load().Range(parent)
		suite.Eventually(t, "the split is reserved", func() bool {
			_, err := n.meta.Propose(t.Context(), &meta.Split{Partition: parent, At: first + (last-first)/2})
			return err == nil && len(n.meta.View().Placements) > into
		})
		// Build a snapshot for the child by relabeling a snapshot of the parent, which contains the
		// one key.
		m, img := n.set.Partitions()[parent].Capture(partition.NoSnapshot)
		m.Cluster = n.dir.Cluster
		m.Partitions = uint32(n.dir.Partitions)
		m.Group = partition.GroupID(into)
		offered, written, err := snapshot.WriteForSend(t.Context(), vfs.NewMem(), "/", m, img, snapshot.WriteOptions{})
		size := written.Bytes
		img.Close()
		if err != nil {
			t.Fatal(err)
		}
		defer offered.Close()
		g, err := partition.RestoreGroup(nil, m)
		if err != nil {
			t.Fatal(err)
		}

		id := g.Configuration().ReplicaOn(n.dir.Node)
		if err := n.receiver.ReceiveOffer(t.Context(), m.Group, id, budget.Size()+1,
			offered); err != memory.ErrDoesNotFit {
			t.Fatalf("ReceiveOffer of a snapshot larger than the memory budget = %v, want %v",
				err, memory.ErrDoesNotFit)
		}

		// Simulate a power failure after the replica has started, but before the log has recorded
		// that.
		disk := c.disks[2]
		crashed := make(chan *vfs.Mem, 1)
		cutPower := sync.OnceFunc(func() { crashed <- disk.CutPower(nil) })
		c.hooks[2].set(func(op vfs.Op) error {
			if strings.HasPrefix(op.Name, n.dir.LogDir()) && n.set.Partitions()[into].Mode() == partition.ModeRaft {
				cutPower()
			}
			return nil
		})
		if err := n.receiver.ReceiveOffer(t.Context(), m.Group, id, size, offered); err != nil {
			t.Fatal(err)
		}
		c.disks[2] = <-crashed
		if keys := n.set.Partitions()[into].Table.Len(); keys != 1 {
			t.Errorf("the replica started with %d keys, want 1", keys)
		}
		c.hooks[2].clear()
		c.powerOff(2)
		c.start(2)
	})
}
