// Package partitiontest provides partitions without a node, for tests of the packages that copy or
// store their data.
package partitiontest

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/types"
)

// NewSet returns a set of two standalone partitions that are ready to accept writes.
func NewSet(t testing.TB, memory *store.Memory) *partition.Set {
	const partitions = 2
	const groups = partitions + 1 // includes the meta group
	set := partition.NewSet(partition.Config{
		Commands: types.Table(), Memory: memory, Standby: new(standby.State),
		Clock:    &monoclock.Clock{Wall: time.Now, Start: time.Now()},
		Founding: partitions, MaxPartitions: partitions, Policy: wal.Always,
		Leaders: peers.NewLeaders(ring.NodeID{1}, groups), Peers: peers.NewStates(), Own: new(peers.Own),
		View:  func() *meta.State { return nil },
		Fatal: func(doing string, err error) { t.Errorf("fatal error: cannot %s: %v", doing, err) },
	})
	set.SetReady(true)
	t.Cleanup(set.CloseTables)
	return set
}
