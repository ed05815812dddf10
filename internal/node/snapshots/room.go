package snapshots

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// A snapshot must fit into the memory of its receiver (see memory.Intake). So the leader first sends the size
// of the partition, and writes and sends the file only if the follower agrees.
//
// A leader also offers snapshots that Raft does not need. Suppose that the data grew to 10 GiB while a follower
// with 2 GiB was away, and was then deleted. That follower could never get through the log.

// RoomRequest is the body of peers.CallSnapshotRoom, as JSON.
type RoomRequest struct {
	Group    uint32 `json:"group"`
	Bytes    int64  `json:"bytes"`    // of the leader's table: store.Stats.Data
	Optional bool   `json:"optional"` // the leader still has the entries that the follower lacks
}

// roomReply is the answer to a RoomRequest.
type roomReply struct {
	Send  bool `json:"send"`
	Fresh bool `json:"fresh"` // an existing file may be too large, because it has keys that were deleted since
}

// sendIfItFits sends a snapshot, or returns memory.ErrNoRoom if the follower declines it.
func (s *Sender) sendIfItFits(what raftgroup.SendSnapshot, optional bool) error {
	if what.Group == raftgroup.MetaGroup {
		return s.send(what)
	}
	// A follower that does not reply gets the snapshots that Raft needs.
	reply := roomReply{Send: !optional}
	p := s.store.Partitions.OfGroup(what.Group)
	if !p.Stalled() {
		ctx, cancel := context.WithTimeout(s.Context, peers.CallTimeout)
		defer cancel()
		request := RoomRequest{what.Group, p.Table.Stats().Data, optional}
		_ = s.Call(ctx, what.Node, peers.CallSnapshotRoom, request, &reply)
	}
	if !reply.Send {
		return memory.ErrNoRoom
	}
	if reply.Fresh {
		what.First = max(what.First, p.Raft().Applied())
	}
	return s.send(what)
}

// OfferCatchUp offers a snapshot to the stuck followers of a partition that this node leads, about once a second.
// Call it regularly, on the Raft loop.
func (s *Sender) OfferCatchUp(st *raftgroup.Status) {
	inFlight := &s.offers[st.Group].inFlight
	if inFlight.Load() > 0 {
		return
	}
	s.Loop.Host().Progress(st.Group, func(p raftgroup.Progress) {
		if !p.Stuck || !p.Active || p.Snapshot || p.Loading {
			return
		}
		node, _ := st.Conf.Node(p.ID)
		what := raftgroup.SendSnapshot{
			Group: st.Group, Node: node, To: p.ID, From: st.Replica, Term: st.Term, First: st.Applied,
		}
		inFlight.Add(1)
		s.Go(func() {
			defer inFlight.Add(-1)
			s.recordOutcome(what, s.sendIfItFits(what, true))
			timeutil.Sleep(s.Context, sendAgainAfter)
		})
	})
}

// HandleRoom answers peers.CallSnapshotRoom.
func (r *Receiver) HandleRoom(_ context.Context, request *RoomRequest) (any, error) {
	partitions := r.store.Partitions
	isPartition := request.Group > 0 && uint64(request.Group) <= uint64(len(partitions.Partitions()))
	if !isPartition || partitions.OfGroup(request.Group).Mode() != partition.ModeRaft {
		return nil, errors.New("this node has no replica of the partition")
	}
	paused := partitions.Limiter.Intake.Paused()
	if request.Optional && !paused {
		return roomReply{}, nil // a snapshot does not help with a bad disk
	}
	isNew := !partitions.OfGroup(request.Group).Raft().Readable()
	if isNew && partitions.Limiter.EvictsFor(request.Bytes) {
		return roomReply{}, nil
	}
	if r.admit(request.Group, request.Bytes) == memory.ErrNoRoom {
		return roomReply{}, nil
	}
	r.announced[request.Group].Store(request.Bytes)
	return roomReply{Send: true, Fresh: paused}, nil
}

// admit is memory.Intake.AdmitCommitted for a snapshot whose data needs this many bytes.
func (r *Receiver) admit(group uint32, bytes int64) error {
	intake := r.store.Partitions.Limiter.Intake
	p := r.store.Partitions.OfGroup(group)
	if !intake.Limited() {
		return nil
	}
	if p.Stalled() {
		return wal.ErrBusy
	}
	current := p.Table.Stats().Data
	// A snapshot that needs no more memory is harmless. But a paused node would need another one after
	// each write, so it takes only those that free a good part.
	harmless := current
	if intake.Paused() {
		harmless -= current / 16
	}
	if bytes <= harmless {
		return nil
	}
	return intake.AdmitCommitted(bytes - current)
}

// reservePause is the time between two attempts to reserve memory for a snapshot.
const reservePause = 10 * time.Millisecond

// reserveMemory reserves the memory for a received snapshot, and returns the number of bytes. It waits if
// the decision depends on other snapshots that are being loaded.
func (r *Receiver) reserveMemory(ctx context.Context, info snapshot.Info) (bytes int64, err error) {
	intake := r.store.Partitions.Limiter.Intake
	if info.Group == raftgroup.MetaGroup || !intake.Limited() {
		return 0, nil
	}
	payload := r.store.storedPayload(info)
	r.reserving.Lock()
	defer r.reserving.Unlock()
	bytes = max(r.announced[info.Group].Swap(0), payload)
	err = r.admit(info.Group, bytes)
	for errors.Is(err, wal.ErrBusy) && timeutil.Sleep(ctx, reservePause) {
		err = r.admit(info.Group, bytes)
	}
	if err != nil {
		return 0, err
	}
	intake.Reserve(bytes)
	return bytes, nil
}

// releaseMemory ends a reservation in the background, when the replica has installed or dropped the snapshot.
func (r *Receiver) releaseMemory(group uint32, bytes int64) {
	if bytes == 0 {
		return
	}
	r.Go(func() {
		defer r.store.Partitions.Limiter.Intake.Reserve(-bytes)
		for timeutil.Sleep(r.Context, reservePause) {
			var st raftgroup.Status
			r.Loop.DoAndWait(func() { st, _ = r.Loop.Host().Status(group) })
			if !st.Installing {
				return
			}
		}
	})
}

// loadWithinBudget returns a sink that fills a cleared table no faster than its old content is freed. A view keeps that
// content until it is written. The pauses are limited, because the memory may also belong to a split that waits for
// this replica. The sink adds the bytes of all keys and values to done.
func (r *Receiver) loadWithinBudget(table *store.Table, done *atomic.Int64) snapshot.Sink {
	usage := r.store.Memory
	timeLeft := 30 * time.Second
	return func(entries []store.Entry) error {
		for timeLeft > 0 && usage.ViewLevel() >= footprint.Short && timeutil.Sleep(r.Context, reservePause) {
			timeLeft -= reservePause
		}
		if usage.Budget().Level() >= footprint.Low {
			table.FreeGarbage()
		}
		bytes := 0
		for i := range entries {
			bytes += len(entries[i].Key) + len(entries[i].Value)
		}
		done.Add(int64(bytes))
		return table.LoadAll(entries)
	}
}
