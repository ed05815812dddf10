package split

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// A split moves keys from an existing partition, the parent, to a new one, the child. To keep the
// split short, each replica copies these keys in advance (see earlycopy.go).
//
// Before proposing the split, the parent's leader asks the other replicas whether their early
// copies are complete (peers.CallSplitReady). The request is the child's partition number as a
// uvarint. The response is a single byte, which is 1 if the split does not need to wait for the
// responding node.

// awaitPeers waits until this node leads the parent and no other replica is still copying, and then
// sets c.allReady, which allows the split to be proposed. c is this node's own early copy, and
// c.Into is the child's partition number. Replicas that do not respond or are stuck are ignored, so
// that they cannot delay the split.
func (s *Splitter) awaitPeers(ctx context.Context, c *earlyCopy) {
	request := binary.AppendUvarint(nil, uint64(c.Into))
	copying := func(r raftgroup.Replica) bool {
		if r.Node == s.Network.Self() || !s.Peers.KeepsUp(r.Node) {
			return false
		}
		callCtx, cancel := context.WithTimeout(ctx, peers.CallTimeout)
		defer cancel()
		ready, err := s.Network.CallNode(callCtx, r.Node, peers.CallSplitReady, request)
		return err == nil && string(ready) != "\x01"
	}
	var pause backoff.Pause
	for !c.parent.Raft().Leads() || slices.ContainsFunc(c.parent.Replicas(), copying) {
		if !pause.Sleep(ctx, backoff.Bounds{First: shortPause, Last: longPause}) {
			return
		}
	}
	c.allReady.Store(true)
	s.MaintainSoon()
}

// handleReady handles a peers.CallSplitReady request from the parent's leader. It reports this node
// as ready if its copy is complete, and also if waiting would not help: the copy was abandoned, the
// node will not make one, or the node has stopped making progress.
func (s *Splitter) handleReady(_ context.Context, body []byte) ([]byte, error) {
	child, size := binary.Uvarint(body)
	if size <= 0 || child >= uint64(len(s.all)) {
		return nil, errors.New("invalid partition number")
	}
	ready := false
	s.Loop.DoAndWait(func() {
		// A copy that no longer owns the child has been abandoned, or was used by the split. If
		// there is no copy yet, consult the child's placement in the cluster's metadata (partition
		// n is Raft group n+1): the leader must wait only if the split is still pending and this
		// node is going to make a copy.
		if c := s.copies[int(child)]; c != nil {
			ready = c.ready.Load() || !c.ownsChild
		} else if pl := s.View().Group(child + 1); pl != nil {
			ready = !pl.AwaitsSplit() || !s.mayCopy(s.all[pl.From.Partition], int(child))
		}
	})
	// Outdated means that some of this node's replicas cannot keep up with their leaders.
	if ready || s.Partitions.Limiter.Follower.Outdated() {
		return []byte{1}, nil
	}
	return []byte{0}, nil
}
