package node

import (
	"strconv"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/testkit/bubble"
	"github.com/prakashpandey/vegadb/testkit/suite"
)

// A write lock delays the change after it was planned for a single node, until the first peer has joined.
func TestKeyspace_ChangeThatMeetsTheFirstPeerTakesEffectOnceInAllPartitions(t *testing.T) {
	t.Parallel()
	const keys = 40
	for name, test := range map[string]struct {
		change func(*testing.T, *Node) error
		want   [2]int // the keys in the databases 0 and 1
	}{
		"flush": {func(t *testing.T, n *Node) error { return n.keyspace.Flush(t.Context(), database.All) }, [2]int{}},
		"swap": {
			func(t *testing.T, n *Node) error { return n.keyspace.SwapDatabases(t.Context(), 0, 1, nil) },
			[2]int{0, keys},
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			c := startPeers(t, 1, wal.Always)
			first := c.nodes[0]
			for i := range keys {
				c.put(strconv.Itoa(i), "value")
			}
			lock, err := first.set.Writer.LockWrites(t.Context(), first.set.Present()[1:2])
			if err != nil {
				t.Fatal(err)
			}
			result := make(chan error, 1)
			go func() { result <- test.change(t, first) }()
			suite.Eventually(t, "the change waits for the lock", lock.Wanted)

			c.add(wal.Always)
			lock.Release()
			if err := <-result; err != nil {
				t.Fatal(err)
			}
			c.settled(2)
			for _, n := range c.nodes {
				suite.Eventually(t, "each replica has the change", func() bool {
					var got [2]int
					for _, p := range n.set.Present() {
						for db := range got {
							got[db] += int(p.Databases()[db].Entries)
						}
					}
					return got == test.want
				})
			}
		})
	}
}
