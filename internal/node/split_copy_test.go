//go:build integration || long

package node

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// A split moves part of a parent partition's slots to a new child partition. Each node copies the
// moved keys to the child, and deletes them from the parent afterward. This file tests crashes,
// memory limits and backups during that process.
//
// Slots are hash slots, as in Redis Cluster. The child takes the upper part of the parent's range,
// starting at the slot At. A split is first reserved in the meta group, which assigns the child's
// number. It takes effect when the parent applies a split entry from its own log. c.split(parent,
// child) submits that entry directly, and awaitSplit waits until every node runs the child and has
// deleted the moved keys from the parent.
//
// startPeers(t, n, policy) starts n in-process nodes with in-memory disks and the given fsync
// policy, and awaitConverged(r) waits until the cluster has settled with r replicas per partition.
// bubble runs a test with a simulated clock and network, so sleeps take no real time.
// awaitReplicated waits until all running replicas hold the given keys and values.

// reserveSplit proposes to the meta group that parent be split at the middle of its slot range, and
// returns the number of the new partition.
func (c *testCluster) reserveSplit(parent int) (into int) {
	c.t.Helper()
	n := c.nodes[0]
	into = len(n.meta.View().Placements)
	suite.Eventually(c.t, "the split is reserved", func() bool {
		view := n.meta.View()
		if len(view.Placements) == into {
			_, _ = n.meta.Propose(c.t.Context(), &meta.Split{Partition: parent, At: view.Slots().Middle(parent)})
		}
		return len(n.meta.View().Placements) > into
	})
	return into
}

// failSnapshotsOf makes writing a snapshot of the given partition fail on every node.
func (c *testCluster) failSnapshotsOf(number int) {
	name, _, _ := strings.Cut(snapshot.FileName(partition.GroupID(number), 0), "-")
	for _, hook := range c.hooks {
		hook.set(func(op vfs.Op) error {
			if op.Kind == vfs.OpCreate && strings.Contains(op.Name, name) {
				return errors.New("injected snapshot failure")
			}
			return nil
		})
	}
}

// putMany sets count keys with the given prefix to value, and records them in want.
func (c *testCluster) putMany(want map[string]string, prefix string, count int, value string) {
	c.t.Helper()
	for i := range count {
		key := fmt.Sprint(prefix, i)
		want[key] = value
		c.put(key, value)
	}
}

// restartAll simulates a power failure on all nodes and restarts them.
func (c *testCluster) restartAll() {
	for i := range c.nodes {
		c.powerOff(i)
	}
	var wg sync.WaitGroup
	for i := range c.nodes {
		wg.Go(func() { c.start(i) })
	}
	wg.Wait()
}

// Until a child has a snapshot, recovery must rebuild it from its parent's log.
func TestSplit_NewPartitionWithoutASnapshotServesAndSurvivesPowerLoss(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		want := map[string]string{}
		c.putMany(want, "before-", 60, "old")
		// The current number of partitions is the number that the child will be assigned.
		c.failSnapshotsOf(c.nodes[0].set.Slots().Load().Len())
		child := c.reserveSplit(0)
		c.awaitSplit(0, child)
		c.awaitConverged(3)
		c.putMany(want, "before-", 30, "new")
		for _, n := range c.nodes {
			if _, err := n.files.Write(t.Context(), n.set.Partitions()[0]); err != nil {
				t.Fatal(err)
			}
		}
		// Split the child too. Recovering the grandchild then requires the logs of both its
		// ancestors.
		c.failSnapshotsOf(child)
		grandchild := c.reserveSplit(child)
		c.awaitSplit(child, grandchild)
		c.putMany(want, "after-", 30, "new")

		c.restartAll()
		for key, value := range want {
			if got := c.get(key); got != value {
				t.Errorf("get(%q) = %q, want %q", key, got, value)
			}
		}
		for _, hook := range c.hooks {
			hook.clear()
		}
		for i, n := range c.nodes {
			suite.Eventually(t, fmt.Sprintf("node %d has each key once and has written all snapshots",
				i), func() bool {
				return n.Keys() == int64(len(want)) && !n.set.Partitions()[0].Splits.LogNeeded()
			})
		}
	})
}

// A message from the child's leader can reach a lagging node before the parent's split entry does.
// The child then starts empty and needs a snapshot, which fits in memory only after the parent has
// deleted the moved keys.
func TestSplit_FullNodeInstallsTheSnapshotOfAChildThatStartedEmpty(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		want := c.fillUpperHalf()
		late := c.nodes[0]
		if late == c.leader(0) {
			late = c.nodes[1]
		}
		// Leave the follower no free memory, so that it cannot hold the moved keys twice.
		late.set.Limiter.Usage.SetLimit(late.set.Limiter.Usage.Data())
		into := late.set.Slots().Load().Len()
		c.startEmptyChild(late, into)
		c.split(0, into)
		c.awaitSplit(0, into)
		c.awaitReplicated(want)
	})
}

// startEmptyChild starts an empty replica of a child of partition 0 on n, as a message from the
// child's leader would.
func (c *testCluster) startEmptyChild(n *Node, into int) {
	n.loop.DoAndWait(func() {
		parent, _ := n.loop.Host().Status(partition.GroupID(0))
		child := n.set.Partitions()[into]
		child.Open()
		empty := raftgroup.RaftConfig{Hard: raftgroup.HardState{Replica: parent.Replica}}
		if err := child.StartRaft(empty, n.splitter.Begin); err != nil {
			c.t.Error(err)
		}
	})
}

// fillUpperHalf writes more than 1 MiB to keys that a split of partition 0 would move, and returns
// the keys and values.
func (c *testCluster) fillUpperHalf() map[string]string {
	c.t.Helper()
	written := map[string]string{}
	middle := c.nodes[0].set.Slots().Load().Middle(0)
	for i := 0; len(written) < 200; i++ {
		if key := fmt.Sprint("key-", i); c.partitionOf(key) == 0 && ring.Slot([]byte(key)) >= middle {
			written[key] = strings.Repeat("x", 6<<10)
			c.put(key, written[key])
		}
	}
	c.awaitReplicated(written)
	return written
}

func TestSplit_WaitsForMemory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		want := c.fillUpperHalf()
		for _, n := range c.nodes {
			// All of the keys would move, so the split needs twice their size. Allow only 25%
			// extra.
			n.set.Limiter.Usage.SetLimit(n.set.Partitions()[0].Table.Stats().Data * 5 / 4)
		}
		into := c.reserveSplit(0)
		// The parent must keep accepting writes while the split waits.
		for key := range want {
			want[key] = strings.Repeat("y", 6<<10)
			c.put(key, want[key])
		}
		for i, n := range c.nodes {
			if n.set.Slots().Load().Len() > into || n.splitter.ReservedBytes() > 0 {
				t.Fatalf("the split began on node %d, want it to wait for free memory", i)
			}
		}
		suite.Eventually(t, "the status explains the wait", func() bool {
			return slices.Equal(c.nodes[0].status.ClusterStatus(t.Context()).Splits.NoMemory, []int{0})
		})
		for _, n := range c.nodes {
			// Zero removes the limit, which must let the split proceed.
			n.set.Limiter.Usage.SetLimit(0)
		}
		c.awaitSplit(0, into)
		c.awaitReplicated(want)
		for _, n := range c.nodes {
			suite.Eventually(t, "no memory is reserved", func() bool { return n.splitter.ReservedBytes() == 0 })
		}
	})
}

// All of the keys would move, so the copy fits once 3/8 of them have been evicted. Only the leader
// can evict, whichever node is full.
func TestSplit_FullCacheEvictsUntilTheCopyFits(t *testing.T) {
	t.Parallel()
	for name, isFull := range map[string]func(leads bool) bool{
		"all nodes": func(bool) bool { return true },
		"leader":    func(leads bool) bool { return leads },
		"followers": func(leads bool) bool { return !leads },
	} {
		bubble.Run(t, name, func(t *testing.T) {
			c := startPeers(t, 3, wal.Always)
			c.awaitConverged(3)
			keys := len(c.fillUpperHalf())
			leader := c.leader(0)
			for _, n := range c.nodes {
				n.set.Limiter.Evictor.SetEviction("allkeys-lru")
				if isFull(n == leader) {
					n.set.Limiter.Usage.SetLimit(n.set.Limiter.Usage.Data())
				}
			}
			into := c.reserveSplit(0)
			c.awaitSplit(0, into)
			if left := leader.set.Partitions()[into].Table.Len(); left < keys/2 || left > keys*3/4 {
				t.Errorf("the new partition has %d of the %d keys, want about 5/8 of them", left, keys)
			}
		})
	}
}

// backUpAtomically takes a single backup of all partitions and returns its keys and values. It
// fails the test if a key appears in more than one file.
func (c *testCluster) backUpAtomically() (all map[string]string) {
	c.t.Helper()
	suite.Eventually(c.t, "a backup is read", func() bool {
		token, partitions, err := c.leader(0).backups.BeginAll(c.t.Context(), 0)
		if err != nil {
			return false
		}
		all = map[string]string{}
		for p := range partitions {
			n := c.leader(p)
			for other := range partitions {
				defer n.backups.End(token, other)
			}
			info, _, err := n.backups.Read(c.t.Context(), token, p, 0, nil)
			if err != nil {
				return false // the leader has changed
			}
			_, entries := entriesOf(c.t, readAll(c.t, n, info))
			for key, value := range entries {
				if _, dup := all[key]; dup {
					c.t.Fatalf("key %q appears in two backup files", key)
				}
				all[key] = value
			}
		}
		return true
	})
	return all
}

// After a split, the parent still holds stale copies of the moved keys until it deletes them. This
// test blocks that deletion, and checks that backups, key counts, SWAPDB and flushes work and
// ignore the stale copies.
func TestSplit_BackupSwapAndFlushDoNotWaitForTheDeletionOfMovedKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		mayDrop := make(chan struct{})
		c := &testCluster{t: t, beforeDrop: func(ctx context.Context) {
			select {
			case <-mayDrop:
			case <-ctx.Done():
			}
		}}
		for range 3 {
			c.add(wal.Always)
		}
		c.awaitConverged(3)
		want := map[string]string{}
		c.putMany(want, "key-", 60, "old")
		into := c.reserveSplit(0)
		c.awaitConverged(3)
		c.putMany(want, "key-", 60, "new")
		expect := func(when string, want map[string]string) {
			t.Helper()
			if got := c.backUpAtomically(); canonical(got) != canonical(want) {
				t.Errorf("%s, backup contains\n%s\nwant\n%s", when, canonical(got), canonical(want))
			}
			for i, n := range c.nodes {
				suite.Eventually(t, fmt.Sprintf("%s, node %d counts %d keys", when, i, len(want)), func() bool {
					keys := 0
					for _, p := range n.set.Present() {
						keys += p.Len()
					}
					return keys == len(want)
				})
			}
		}
		expect("after the split", want)

		session := &command.Session{Seq: 1}
		// A session ID begins with its creation time. The session ensures that a retried SWAPDB
		// takes effect only once.
		binary.BigEndian.PutUint64(session.ID[:], uint64(c.nodes[1].Now()))
		suite.Eventually(t, "SWAPDB", func() bool {
			return c.nodes[1].Keyspace().SwapDatabases(t.Context(), 0, 1, session) == nil
		})
		swapped := map[string]string{}
		for key, value := range want {
			swapped[string(database.AppendKey(nil, 1, []byte(key)))] = value
		}
		clear(want)
		c.putMany(want, "key-", 30, "later")
		maps.Copy(swapped, want)
		expect("after SWAPDB", swapped)

		// Flushing database 1 removes the swapped keys, and leaves the 30 that were written to
		// database 0 afterward.
		suite.Eventually(t, "FLUSHDB", func() bool { return c.nodes[2].Keyspace().Flush(t.Context(), 1, nil) == nil })
		expect("after FLUSHDB", want)
		suite.Eventually(t, "FLUSHALL", func() bool { return c.nodes[0].Keyspace().Flush(t.Context(), database.All, nil) == nil })
		clear(want)
		c.putMany(want, "last-", 30, "last")
		expect("after FLUSHALL", want)

		if !c.leader(0).set.Partitions()[0].Splits.HasMovedKeys() {
			t.Fatal("test setup: the moved keys were deleted too early")
		}
		// Let the deletion run. The flushed keys must not reappear, even after a power failure.
		close(mayDrop)
		c.awaitSplit(0, into)
		c.restartAll()
		c.awaitReplicated(want)
	})
}
