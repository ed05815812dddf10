package snapshots

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// This file lets a replica offer a snapshot when its group has no leader.
//
// A node that missed a split is a voter in the new partition, but has no replica of it. Normally
// the new partition's leader sends it a snapshot. However, if one of the other two voters fails
// first, no leader can be elected. A leaderless replica therefore offers its newest snapshot to the
// other voters, and a node that never created its replica starts from that snapshot. This is safe
// because a snapshot contains only committed entries, so the result is the same as if the node had
// applied the split and those entries itself.

const (
	// offerTerm is the term in a transferHeader that marks the snapshot as an offer. No leader can
	// have this term.
	offerTerm = 0
	// offerAfter is how long a group must be without a leader before each offer. It is longer than
	// an election takes.
	offerAfter = 2 * time.Second
)

// offerState tracks the snapshot offers for one partition.
type offerState struct {
	// quietSince is when the replica last had a leader or made an offer. Only the Raft loop
	// accesses it.
	quietSince time.Time
	inFlight   atomic.Int32
}

// Offer offers a snapshot of a partition that was created by a split to the other voters, if the
// partition has had no leader for offerAfter. It must be called regularly on the Raft loop.
func (s *Sender) Offer(st *raftgroup.Status, now time.Time) {
	state := &s.offers[st.Group]
	readable := s.store.Partitions.OfGroup(st.Group).Raft().Readable()
	if st.Leader != 0 || state.quietSince.IsZero() || state.inFlight.Load() > 0 || !readable {
		state.quietSince = now
	}
	if now.Sub(state.quietSince) < offerAfter {
		return
	}
	state.quietSince = now
	for _, r := range st.Conf.Replicas() {
		if r.Node == s.store.Dir.Node || r.Role != raftgroup.Voter || s.Peers.Silent(r.Node) {
			continue
		}
		req := raftgroup.SendSnapshot{Group: st.Group, Node: r.Node, To: r.ID, From: st.Replica, Term: offerTerm}
		state.inFlight.Add(1)
		s.Go(func() {
			defer state.inFlight.Add(-1)
			if err := s.send(req); err != nil { // expected, since most nodes already have the replica
				s.store.Logger.Debug("an offered snapshot was not accepted",
					"group", req.Group, "to", r.Node, "err", err)
			}
		})
	}
}

// errLoaded signals that an offered snapshot was loaded successfully. It is returned as an error to
// keep the file from being published.
var errLoaded = errors.New("the snapshot is loaded")

// ReceiveOffer starts the replica with the given ID from an offered snapshot, provided that this
// node does not have the replica yet.
//
// The offered file is not kept, because it may have snapshot.Meta.Raft set. If the node crashed
// before writing the replica's first hard state, recovery would take such a file as evidence of
// lost votes and fail to start. Instead, the node writes its own first snapshot, as it does after a
// split.
func (r *Receiver) ReceiveOffer(ctx context.Context, group uint32, id uint64, size int64, body io.Reader) error {
	if group == 0 || uint64(group) >= uint64(len(r.store.groups)) {
		return r.unwantedError(group, id)
	}
	p := r.store.Partitions.OfGroup(group)
	r.Splitter.StopCopy(p.Number)
	missing := false
	reserved := false
	if !r.Loop.DoAndWait(func() { missing = r.Splitter.Misses(group, id) }) || !missing {
		return r.unwantedError(group, id)
	}
	if !r.offerFits(p, size) {
		return memory.ErrDoesNotFit
	}
	var offered snapshot.Meta
	_, err := r.save(ctx, group, size, body, func(_ context.Context, info snapshot.Info) error {
		if !r.offerFits(p, r.store.storedPayload(info)) {
			return memory.ErrDoesNotFit
		}
		// Accept the snapshot only if its own configuration places this replica ID on this node.
		if g, err := groupOf(info.Meta); err == nil && g.Configuration().ReplicaOn(r.store.Dir.Node) == id {
			reserved = r.reserve(group, id)
		}
		if !reserved {
			return r.unwantedError(group, id)
		}
		offered = info.Meta
		return cmp.Or(r.load(info, new(atomic.Int64)), errLoaded)
	})
	if !reserved {
		return err
	}
	// The failure is fatal, because the parent partition may already rely on the reservation, and
	// only a restart can undo it.
	if !errors.Is(err, errLoaded) {
		r.Fatal("start a new partition", fmt.Errorf("offered snapshot of partition %d: %w", p.Number, err))
		return err
	}
	r.store.SetNewest(group, 0) // load recorded the offered file, which is not kept
	if !r.Splitter.Adopt(p, raftgroup.HardState{Replica: id, Term: offered.Term, Commit: offered.Index}) {
		return nodeapi.ErrClosed
	}
	r.store.Logger.Info("starting a replica from another node's snapshot because this node missed the split",
		"partition", p.Number, "index", offered.Index)
	return nil
}

// offerFits reports whether the container has enough memory for the given number of additional
// bytes, and logs a warning if not. It ignores the node's memory limit, because accepting the offer
// may be the partition's only way to regain a majority.
func (r *Receiver) offerFits(p *partition.Partition, bytes int64) bool {
	budget := r.store.Memory.Budget()
	if budget.Used()+bytes <= budget.Size() {
		return true
	}
	r.store.Logger.Warn("a new partition does not fit in this node's container; give the container more memory",
		"partition", p.Number, "bytes", bytes)
	return false
}

// reserve claims the replica for an offered snapshot, so that it is not also created by the split
// or by a message from a leader. It returns false if one of those has already created it.
func (r *Receiver) reserve(group uint32, id uint64) bool {
	missing := false
	return r.Loop.DoAndWait(func() {
		if missing = r.Splitter.Misses(group, id); missing {
			p := r.store.Partitions.OfGroup(group)
			p.Open()
			p.SetMode(partition.ModeForming)
		}
	}) && missing
}
