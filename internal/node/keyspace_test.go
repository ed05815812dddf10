package node

import (
	"context"
	"fmt"
	"strconv"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/testkit/bubble"
	"github.com/prakashpandey/vegadb/testkit/suite"
)

// The change is planned for a single node. Then a write lock delays it, until the first peer has joined and
// partition 0 has been split.
func TestKeyspace_ChangeThatMeetsTheFirstPeerTakesEffectOnceInAllPartitions(t *testing.T) {
	t.Parallel()
	const keys = 40
	flush := func(ctx context.Context, n *Node) error { return n.keyspace.Flush(ctx, database.All) }
	swap := func(ctx context.Context, n *Node) error { return n.keyspace.SwapDatabases(ctx, 0, 1, nil) }
	for _, test := range []struct {
		name       string
		change     func(context.Context, *Node) error
		partitions int
		want       [2]int // the keys in the databases 0 and 1
	}{
		{"flush", flush, 1, [2]int{}},
		{"flush", flush, 4, [2]int{}},
		{"swap", swap, 1, [2]int{0, keys}},
		{"swap", swap, 4, [2]int{0, keys}},
	} {
		bubble.Run(t, fmt.Sprintf("%s of %d", test.name, test.partitions), func(t *testing.T) {
			c := &testCluster{t: t, partitions: test.partitions}
			first := c.add(wal.Always)
			for i := range keys {
				c.put(strconv.Itoa(i), "value")
			}
			lock, err := first.set.Writer.LockWrites(t.Context(), first.set.Present()[:1])
			if err != nil {
				t.Fatal(err)
			}
			result := make(chan error, 1)
			go func() { result <- test.change(t.Context(), first) }()
			suite.Eventually(t, "the change waits for the lock", lock.Wanted)

			c.add(wal.Always)
			c.settled(2)
			c.splitDespiteLock(0, test.partitions)
			lock.Release()
			if err := <-result; err != nil {
				t.Fatal(err)
			}
			for _, n := range c.nodes {
				suite.EventuallySucceeds(t, func() error {
					if got := keysByDatabase(n); got != test.want {
						return fmt.Errorf("the databases have %v keys, want %v", got, test.want)
					}
					return nil
				})
			}
		})
	}
}

// splitDespiteLock proposes a split as the splitter does, which does not wait for a write lock.
func (c *testCluster) splitDespiteLock(parent, into int) {
	c.t.Helper()
	n := c.leader(parent)
	first, last := n.set.Slots().Load().Range(parent)
	entry := command.AppendSplit(command.Begin(nil), command.Split{At: (first+last)/2 + 1, Into: into})
	part := partition.Part{Partition: n.set.Partitions()[parent], Entry: entry, Internal: true}
	if err := n.set.Writer.SubmitAndWait(c.t.Context(), part); err != nil {
		c.t.Fatal(err)
	}
	c.divided(parent, into)
}

func keysByDatabase(n *Node) (keys [2]int) {
	for _, p := range n.set.Present() {
		for db := range keys {
			keys[db] += int(p.Databases()[db].Entries)
		}
	}
	return keys
}
