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

// This file ensures that a snapshot fits in the receiver's memory (see memory.FollowerAdmission).
// The leader first announces the partition's size, and neither writes nor sends the file if the
// follower declines. If the follower does not reply, or the size is unknown because the partition is
// stalled, the leader still sends a snapshot that Raft requires. The receiver then checks its memory
// before it loads the file.
//
// A leader also offers snapshots that Raft does not strictly need. Suppose that the data grew to 10
// GiB and was then deleted again while a follower with 2 GiB of memory was down. That follower
// could never catch up by applying the log, but it can install a snapshot of the current data.

// MemoryRequest is the JSON body of peers.CallSnapshotMemory. It asks a follower whether it can
// accept a snapshot.
type MemoryRequest struct {
	Group    uint32 `json:"group"`
	Bytes    int64  `json:"bytes"`    // size of the leader's table (store.Stats.Data)
	Optional bool   `json:"optional"` // set if the follower could also catch up from the log
}

// memoryReply is the reply to a MemoryRequest.
type memoryReply struct {
	Send bool `json:"send"`
	// Fresh requests a new snapshot, because an existing file may be too large if keys were deleted
	// since it was written.
	Fresh bool `json:"fresh"`
}

// sendIfItFits sends a snapshot unless the follower declines it, in which case it returns
// memory.ErrDoesNotFit. optional indicates that Raft has not requested the snapshot. An optional
// snapshot also counts as declined if the follower could not be asked.
func (s *Sender) sendIfItFits(req raftgroup.SendSnapshot, optional bool) error {
	if req.Group == raftgroup.MetaGroup {
		return s.send(req)
	}
	// If the follower does not reply, send the snapshot only if Raft needs it.
	reply := memoryReply{Send: !optional}
	p := s.store.Partitions.OfGroup(req.Group)
	// Reading the table's size would block while the partition applies a long entry.
	if !p.Stalled() {
		ctx, cancel := context.WithTimeout(s.Context, peers.CallTimeout)
		defer cancel()
		request := MemoryRequest{req.Group, p.Table.Stats().Data, optional}
		_ = s.Call(ctx, req.Node, peers.CallSnapshotMemory, request, &reply)
	}
	if !reply.Send {
		return memory.ErrDoesNotFit
	}
	if reply.Fresh {
		// First is the lowest acceptable snapshot index, so raising it rules out older files.
		req.First = max(req.First, p.Raft().Applied())
	}
	return s.send(req)
}

// OfferCatchUp offers a snapshot, about once a second, to the stuck followers of a partition that
// this node leads. It must be called regularly on the Raft loop.
func (s *Sender) OfferCatchUp(st *raftgroup.Status) {
	inFlight := &s.offers[st.Group].inFlight
	if inFlight.Load() > 0 {
		return
	}
	s.Loop.Host().Progress(st.Group, func(p raftgroup.Progress) {
		// Consider only followers that respond but make no progress, and that are not already
		// receiving or loading a snapshot.
		if !p.Stuck || !p.Active || p.Snapshot || p.Loading {
			return
		}
		node, _ := st.Conf.Node(p.ID)
		req := raftgroup.SendSnapshot{
			Group: st.Group, Node: node, To: p.ID, From: st.Replica, Term: st.Term, First: st.Applied,
		}
		inFlight.Add(1)
		s.Go(func() {
			defer inFlight.Add(-1)
			s.recordOutcome(req, s.sendIfItFits(req, true))
			timeutil.Sleep(s.Context, resendDelay)
		})
	})
}

// HandleMemoryRequest handles peers.CallSnapshotMemory. It replies whether this node has enough
// memory for the announced snapshot. It declines an optional snapshot unless its replicas are
// paused for lack of memory.
func (r *Receiver) HandleMemoryRequest(_ context.Context, request *MemoryRequest) (any, error) {
	partitions := r.store.Partitions
	isPartition := request.Group > 0 && uint64(request.Group) <= uint64(len(partitions.Partitions()))
	if !isPartition || partitions.OfGroup(request.Group).Mode() != partition.ModeRaft {
		return nil, errors.New("this node has no replica of the partition")
	}
	paused := partitions.Limiter.Follower.Paused()
	if request.Optional && !paused {
		return memoryReply{}, nil // stuck for another reason, such as a bad disk
	}
	// A new replica may have to wait while this node evicts keys to make space for it.
	isNew := !partitions.OfGroup(request.Group).Raft().Readable()
	if isNew && partitions.Limiter.EvictsFor(request.Bytes) {
		return memoryReply{}, nil
	}
	if r.admit(request.Group, request.Bytes) == memory.ErrDoesNotFit {
		return memoryReply{}, nil
	}
	r.announced[request.Group].Store(request.Bytes)
	return memoryReply{Send: true, Fresh: paused}, nil
}

// admit returns nil if this node has enough memory to replace a group's data with a snapshot that
// needs the given number of bytes. Its errors are the same as for
// memory.FollowerAdmission.AdmitCommitted.
func (r *Receiver) admit(group uint32, bytes int64) error {
	admission := r.store.Partitions.Limiter.Follower
	p := r.store.Partitions.OfGroup(group)
	if !admission.Limited() {
		return nil
	}
	if p.Stalled() {
		return wal.ErrBusy
	}
	current := p.Table.Stats().Data
	// A snapshot that needs no additional memory is harmless. A paused node, however, would then
	// need another snapshot after every write, so it treats a snapshot as harmless only if it frees
	// at least 1/16 of the current size.
	harmlessBytes := current
	if admission.Paused() {
		harmlessBytes -= current / 16
	}
	if bytes <= harmlessBytes {
		return nil
	}
	return admission.AdmitCommitted(bytes - current)
}

// reservePause is the polling interval while waiting for memory to be reserved or freed.
const reservePause = 10 * time.Millisecond

// reserveMemory reserves memory for a received snapshot and returns the number of bytes reserved.
// If the outcome depends on other snapshots that are still being loaded, it waits for them.
func (r *Receiver) reserveMemory(ctx context.Context, info snapshot.Info) (bytes int64, err error) {
	admission := r.store.Partitions.Limiter.Follower
	if info.Group == raftgroup.MetaGroup || !admission.Limited() {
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
	admission.Reserve(bytes)
	return bytes, nil
}

// releaseMemory releases a reservation in the background, once the replica has installed or
// discarded the snapshot.
func (r *Receiver) releaseMemory(group uint32, bytes int64) {
	if bytes == 0 {
		return
	}
	r.Go(func() {
		defer r.store.Partitions.Limiter.Follower.Reserve(-bytes)
		for timeutil.Sleep(r.Context, reservePause) {
			var st raftgroup.Status
			r.Loop.DoAndWait(func() { st, _ = r.Loop.Host().Status(group) })
			if !st.Installing {
				return
			}
		}
	})
}

// loadWithinBudget returns a sink that fills a cleared table no faster than the table's old
// contents are freed. An open view of the table keeps the old contents in memory until the view has
// been written out. The total waiting time is limited, because the memory may also be held by a
// split that is itself waiting for this replica. The sink adds the size of every key and value to
// done.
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
