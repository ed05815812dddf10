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

// Offered snapshots. A node that has missed a split is a voter of the new partition, but has no replica of it.
// Usually the new partition's leader sends it a snapshot. But if another of three nodes is lost first, no leader can
// be elected. So a replica without a leader offers its newest snapshot to the other voters, and a node that never had
// its replica starts from that snapshot. A snapshot has only committed entries, so the result is the same as if the
// node had applied the split and these entries itself.

const (
	// offerTerm in the header of a snapshot marks it as offered. No leader has this term.
	offerTerm = 0
	// offerAfter is the time without a leader before each offer: more than an election takes.
	offerAfter = 2 * time.Second
)

// offerState belongs to the offers of one partition.
type offerState struct {
	quietSince time.Time // when the replica last had a leader or made an offer; only the Raft loop uses it
	inFlight   atomic.Int32
}

// Offer offers a snapshot of a partition that was split off, if it has had no leader for two seconds. Call it
// regularly, on the Raft loop.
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
		what := raftgroup.SendSnapshot{Group: st.Group, Node: r.Node, To: r.ID, From: st.Replica, Term: offerTerm}
		state.inFlight.Add(1)
		s.Go(func() {
			defer state.inFlight.Add(-1)
			if err := s.send(what); err != nil { // this is usual, because most nodes have their replica
				s.store.Logger.Debug("an offered snapshot was not taken", "group", what.Group, "to", r.Node, "err", err)
			}
		})
	}
}

// errLoaded prevents the publication of an offered snapshot that is in the table.
var errLoaded = errors.New("the snapshot is loaded")

// ReceiveOffer starts the replica with this id from an offered snapshot, if this node lacks that replica.
//
// The offered file is not kept, because it may have snapshot.Meta.Raft set. After a crash before the replica's first
// hard state, recovery would treat such a file as proof of lost votes, and refuse to start. So the node writes its
// own first snapshot, as after a split.
func (r *Receiver) ReceiveOffer(ctx context.Context, group uint32, id uint64, size int64, body io.Reader) error {
	if group == 0 || uint64(group) >= uint64(len(r.store.groups)) {
		return r.unwantedError(group, id)
	}
	p := r.store.Partitions.OfGroup(group)
	r.Splitter.StopCopy(p.Number)
	lacks := false
	reserved := false
	if !r.Loop.DoAndWait(func() { lacks = r.Splitter.Misses(group, id) }) || !lacks {
		return r.unwantedError(group, id)
	}
	if !r.hasRoomForOffer(p, size) {
		return memory.ErrNoRoom
	}
	var first snapshot.Meta
	_, err := r.save(ctx, group, size, body, func(_ context.Context, info snapshot.Info) error {
		if !r.hasRoomForOffer(p, r.store.storedPayload(info)) {
			return memory.ErrNoRoom
		}
		if g, err := groupOf(info.Meta); err == nil && g.Configuration().ReplicaOn(r.store.Dir.Node) == id {
			reserved = r.reserve(group, id)
		}
		if !reserved {
			return r.unwantedError(group, id)
		}
		first = info.Meta
		return cmp.Or(r.load(info, new(atomic.Int64)), errLoaded)
	})
	if !reserved {
		return err
	}
	if !errors.Is(err, errLoaded) { // the parent may already rely on the reservation; a restart undoes it
		r.Fatal("begin a new partition", fmt.Errorf("offered snapshot of partition %d: %w", p.Number, err))
		return err
	}
	r.store.SetNewest(group, 0) // load has counted the offered file
	if !r.Splitter.Adopt(p, raftgroup.HardState{Replica: id, Term: first.Term, Commit: first.Index}) {
		return nodeapi.ErrClosed
	}
	r.store.Logger.Info("a replica starts from a snapshot of another node, because this node has missed the split",
		"partition", p.Number, "index", first.Index)
	return nil
}

// hasRoomForOffer reports whether the container can hold this many more bytes, and logs a refusal. The memory limit
// does not apply, because the partition may have no other way to a majority.
func (r *Receiver) hasRoomForOffer(p *partition.Partition, bytes int64) bool {
	budget := r.store.Memory.Budget()
	if budget.Used()+bytes <= budget.Size() {
		return true
	}
	r.store.Logger.Warn("a new partition does not fit into this node's container; give it more memory",
		"partition", p.Number, "bytes", bytes)
	return false
}

// reserve ensures that neither the split nor a leader creates the replica too. It returns false if
// one of them was first.
func (r *Receiver) reserve(group uint32, id uint64) bool {
	lacks := false
	return r.Loop.DoAndWait(func() {
		if lacks = r.Splitter.Misses(group, id); lacks {
			p := r.store.Partitions.OfGroup(group)
			p.Open()
			p.SetMode(partition.ModeForming)
		}
	}) && lacks
}
