package node

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// reserveSplit lets the meta group order a split in the middle, and returns the new partition.
func (c *peers) reserveSplit(parent int) (into int) {
	c.t.Helper()
	n := c.nodes[0]
	into = len(n.meta.view.Load().Placements)
	eventually(c.t, "the split is reserved", func() bool {
		view := n.meta.view.Load()
		if len(view.Placements) == into && agreedVersion(view) >= versionGrowth {
			_, _ = n.meta.propose(c.t.Context(), &meta.Split{Partition: parent, At: view.Slots().Middle(parent)})
		}
		return len(n.meta.view.Load().Placements) > into
	})
	return into
}

// failSnapshotsOf lets no node write a snapshot of a partition.
func (c *peers) failSnapshotsOf(partition int) {
	name, _, _ := strings.Cut(snapshot.FileName(groupID(partition), 0), "-")
	for _, hook := range c.hooks {
		hook.set(func(op vfs.Op) error {
			if op.Kind == vfs.OpCreate && strings.Contains(op.Name, name) {
				return errors.New("no snapshot of the new partition")
			}
			return nil
		})
	}
}

func (c *peers) putMany(want map[string]string, prefix string, count int, value string) {
	c.t.Helper()
	for i := range count {
		key := fmt.Sprint(prefix, i)
		want[key] = value
		c.put(key, value)
	}
}

// restartAll cuts the power of all nodes, and starts them again.
func (c *peers) restartAll() {
	for i := range c.nodes {
		c.stop(i)
	}
	var wg sync.WaitGroup
	for i := range c.nodes {
		wg.Go(func() { c.start(i) })
	}
	wg.Wait()
}

func TestSplit_NewPartitionWithoutASnapshotServesAndSurvivesAPowerCut(t *testing.T) {
	t.Parallel()
	c := startPeers(t, 3, wal.Always)
	c.settled(3)
	want := map[string]string{}
	c.putMany(want, "before-", 60, "old")
	c.failSnapshotsOf(c.nodes[0].slots.Load().Len())
	child := c.reserveSplit(0)
	c.divided(0, child)
	c.settled(3)
	c.putMany(want, "before-", 30, "new")
	for _, n := range c.nodes {
		if _, err := n.files.writePartition(t.Context(), n.partitions[0]); err != nil {
			t.Fatal(err)
		}
	}
	// The child of the child needs the logs of both.
	c.failSnapshotsOf(child)
	grandchild := c.reserveSplit(child)
	c.divided(child, grandchild)
	c.putMany(want, "after-", 30, "new")

	c.restartAll()
	for key, value := range want {
		if got := c.get(key); got != value {
			t.Errorf("%s is %q, not %q", key, got, value)
		}
	}
	for _, hook := range c.hooks {
		hook.clear()
	}
	for i, n := range c.nodes {
		eventually(t, fmt.Sprintf("node %d has each key once, and all snapshots", i), func() bool {
			return n.Keys() == int64(len(want)) && n.partitions[0].unsaved.Load() == 0
		})
	}
}

func TestSplit_WaitsForMemory(t *testing.T) {
	t.Parallel()
	c := startPeers(t, 3, wal.Always)
	c.settled(3)
	want := map[string]string{}
	middle := c.nodes[0].slots.Load().Middle(0)
	for i := 0; len(want) < 200; i++ {
		if key := fmt.Sprint("key-", i); c.partitionOf(key) == 0 && ring.Slot([]byte(key)) >= middle {
			want[key] = strings.Repeat("x", 6<<10)
			c.put(key, want[key])
		}
	}
	c.holdEverywhere(want)
	for _, n := range c.nodes {
		n.memory.SetLimit(n.partitions[0].Table.Stats().Data * 5 / 4)
	}
	into := c.reserveSplit(0)
	for key := range want { // the parent goes on
		want[key] = strings.Repeat("y", 6<<10)
		c.put(key, want[key])
	}
	for i, n := range c.nodes {
		if n.slots.Load().Len() > into || n.splitter.reserved.Load() > 0 {
			t.Fatalf("the split has not waited on node %d", i)
		}
	}
	for _, n := range c.nodes {
		n.memory.SetLimit(0)
	}
	c.divided(0, into)
	c.holdEverywhere(want)
	for _, n := range c.nodes {
		eventually(t, "no memory is reserved", func() bool { return n.splitter.reserved.Load() == 0 })
	}
}
