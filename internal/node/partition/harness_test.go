package partition

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// self is the ID of the node under test, and other is the ID of its only peer.
var self, other = ring.NodeID{1}, ring.NodeID{2}

// newSet returns a Set of two in-memory standalone partitions that are ready for requests. It does
// not start their Raft loop. The adjust functions may modify the configuration first.
func newSet(t *testing.T, adjust ...func(*Config)) *Set {
	view := &meta.State{Members: []meta.Member{
		{NodeInfo: meta.NodeInfo{ID: self}}, {NodeInfo: meta.NodeInfo{ID: other, Addr: "other:6379"}},
	}}
	c := Config{
		Commands: types.Table(), Memory: store.NewMemory(0), Standby: new(standby.State),
		Clock:    &monoclock.Clock{Wall: time.Now, Start: time.Now()},
		Founding: 2, MaxPartitions: 4, QueueBytes: 1 << 20,
		Leaders: peers.NewLeaders(self, 5), Peers: peers.NewStates(), Own: new(peers.Own),
		View:  func() *meta.State { return view },
		Fatal: func(doing string, err error) { t.Errorf("fatal error: cannot %s: %v", doing, err) },
	}
	for _, f := range adjust {
		f(&c)
	}
	s := NewSet(c)
	s.SetLoop(raftgroup.NewLoop(raftgroup.Options{}))
	s.SetReady(true)
	t.Cleanup(s.CloseTables)
	return s
}
