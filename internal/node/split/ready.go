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

// The parent's leader asks the other replicas whether they have their copies (peers.CallSplitReady). The request
// is the number of the child as a uvarint. The answer is one byte: 1 if the split need not wait for the node.

// awaitPeers sets allReady when this node leads the parent, and no other replica is still copying. A replica
// that does not answer, or is stuck, cannot delay the split.
func (s *Splitter) awaitPeers(ctx context.Context, c *earlyCopy) {
	request := binary.AppendUvarint(nil, uint64(c.Into))
	copying := func(r raftgroup.Replica) bool {
		if r.Node == s.Network.Self() || !s.Peers.KeepsUp(r.Node) {
			return false
		}
		call, cancel := context.WithTimeout(ctx, peers.CallTimeout)
		defer cancel()
		ready, err := s.Network.CallNode(call, r.Node, peers.CallSplitReady, request)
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

// handleReady answers the leader's question.
func (s *Splitter) handleReady(_ context.Context, body []byte) ([]byte, error) {
	child, size := binary.Uvarint(body)
	if size <= 0 || child >= uint64(len(s.all)) {
		return nil, errors.New("not the number of a partition")
	}
	ready := false
	s.Loop.DoAndWait(func() {
		if c := s.copies[int(child)]; c != nil {
			ready = c.ready.Load() || !c.ownsChild
		} else if pl := s.View().Group(child + 1); pl != nil {
			ready = !pl.AwaitsSplit() || !s.mayCopy(s.all[pl.From.Partition], int(child))
		}
	})
	if ready || s.Partitions.Limiter.Intake.Outdated() {
		return []byte{1}, nil
	}
	return []byte{0}, nil
}
