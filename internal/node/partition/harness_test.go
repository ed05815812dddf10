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

// newSet returns the partitions of a test node, ready for requests. There are two of them, and
// splits may create up to four. They are in memory, without a memory limit, and standalone, which
// means that a write is applied immediately instead of going through Raft.
//
// The adjust functions may modify the configuration first. For example, a test sets Config.Raft to
// use Raft groups. newSet creates the loop that drives those groups but does not run it, so
// proposals and reads stay queued until the test does.
func newSet(t *testing.T, adjust ...func(*Config)) *Set {
	// This is the cluster's member list. A redirect to the other node must carry the client address
	// given here.
	view := &meta.State{Members: []meta.Member{
		{NodeInfo: meta.NodeInfo{ID: self}}, {NodeInfo: meta.NodeInfo{ID: other, Addr: "other:6379"}},
	}}
	c := Config{
		Commands: types.Table(), Memory: store.NewMemory(0), Standby: new(standby.State),
		Clock:    &monoclock.Clock{Wall: time.Now, Start: time.Now()},
		Founding: 2, MaxPartitions: 4, QueueBytes: 1 << 20,
		// Track the leaders of five groups: the four possible partitions and the group that stores
		// the cluster's configuration.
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
