package split

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// appliedSplit is a split whose log entry this node has applied. The split transfers some slots
// from an existing partition, the parent, to a new one, the child. Normally their keys have already
// been copied to the child's table (see earlycopy.go).
//
// What remains are phases 3 to 5 in the package documentation: starting the child's Raft replica,
// writing its first snapshot, and deleting the moved keys from the parent. In this file, "the loop"
// is the node's Raft loop.
type appliedSplit struct {
	*fork.Fork
	parent, child *partition.Partition
	hard          raftgroup.HardState // initial Raft state of the child's replica
}

// Begin is called when the parent has applied a split entry. It routes the moved slots to the child
// and starts the child's replica: immediately if the early copy is complete, and otherwise once the
// keys have been moved and saved. It must be called on the loop, or before the loop runs.
func (s *Splitter) Begin(parent *partition.Partition, f *fork.Fork) {
	// The child's replica inherits the ID of the parent's replica on this node.
	id := f.Group.Configuration().ReplicaOn(s.Network.Self())
	a := &appliedSplit{
		f, parent, s.all[f.Into], raftgroup.HardState{Replica: id, Term: f.First.Term, Commit: f.First.Index},
	}
	a.child.Open()
	var reserved int64
	var vote *raftgroup.Message
	if c := s.copies[f.Into]; c != nil {
		reserved = c.release()
		vote = c.vote
	}
	late := false
	// The replica must not be created twice, so first check that this node does not have it and
	// never had it.
	canCreate := !f.Restored && s.mayCreate(f.Into, id)
	switch {
	// The child may start without a snapshot only if the parent's log stays intact. A snapshot of
	// the parent that is about to be installed would replace that log.
	case canCreate && f.Filled && parent.ReceivedUpTo() < f.First.Index:
		s.startNow(a, vote)
	case canCreate:
		a.child.SetMode(partition.ModeForming)
		late = true
	case f.Filled:
		// This node already had the child's replica, so the copy is not needed.
		a.child.Table.Clear()
		f.SetDuplicateBytes(0)
	}
	s.AddSplit(f.Split)
	s.Group.Go(func() {
		defer s.reserved.Add(-reserved)
		defer f.SetDuplicateBytes(0)
		if s.divideTable(a, late) && s.awaitMajority(a) {
			parent.Splits.EndSplit()
			s.Logger.Info("partition split completed", "partition", parent.Number, "slot", f.At, "new", f.Into)
			s.saveParent(parent)
		}
	})
}

// divideTable removes the moved keys from the parent's table. If late is set, the child has not
// started yet, so divideTable first fills the child's table if necessary and starts its replica in
// the background. It returns false if the node is shutting down.
//
// divideTable must not wait for other nodes, because incoming entries and snapshots may be waiting
// for the memory that it frees.
func (s *Splitter) divideTable(a *appliedSplit, late bool) bool {
	// BeginSplit runs now, and the function that it returns runs on exit.
	defer s.Partitions.Limiter.Follower.BeginSplit()()
	// Only a late child without a complete early copy needs to be filled.
	ok := !late || a.Filled || s.fill(a)
	a.View.Close()
	if !ok {
		return false
	}
	if late {
		a.child.SetFork(a.Fork)
		a.parent.Splits.CountMoved(a.Fork, a.child.Table)
		s.Group.Go(func() { s.startLate(a) })
	}
	if s.dropMoved(a) != nil {
		return false
	}
	a.SetDuplicateBytes(0)
	a.CompactParent()
	return true
}

// startNow starts the replica of a child whose table is already filled, without waiting for its
// first snapshot. If vote is not nil, it is a vote request that arrived early, and is delivered to
// the new replica. startNow must be called on the loop.
func (s *Splitter) startNow(a *appliedSplit, vote *raftgroup.Message) {
	a.child.SetFork(a.Fork)
	a.parent.Splits.CountMoved(a.Fork, a.child.Table)
	a.parent.Table.AnnounceSplit(a.child.Number)
	// Treat the election like a leader transfer, so that requests wait for it instead of failing.
	a.child.Raft().BeginTransfer(s.Loop.NowMs() + raftgroup.ElectionTicks*raftgroup.TickMs)
	start := raftgroup.RaftConfig{Hard: a.hard, Parent: partition.GroupID(a.parent.Number), Campaign: a.parent.Leads()}
	if !s.startRaft(a.child, start) {
		return
	}
	s.saveLater(a.parent, a.child)
	if vote == nil {
		return
	}
	if from, ok := a.Group.Configuration().Node(vote.Raft.GetFrom()); ok {
		s.Loop.Host().Receive(from, vote)
	}
}

// fill moves the keys to a child that has no early copy. It returns false if the node is shutting
// down.
func (s *Splitter) fill(a *appliedSplit) bool {
	// Free whatever is left of an early copy that did not finish in time.
	a.child.Table.FreeGarbage()
	err := a.Fill(a.child.Table, s.Context.Err)
	if err != nil && s.Context.Err() == nil {
		s.Fatal("copy the keys to a new partition", err)
	}
	return err == nil
}

// startLate writes a snapshot of a child whose table is filled, and then starts its replica.
func (s *Splitter) startLate(a *appliedSplit) {
	if s.save(a.child) {
		s.Loop.Do(func() { s.startRaft(a.child, raftgroup.RaftConfig{Hard: a.hard, Campaign: a.parent.Leads()}) })
	}
}

// Adopt saves a child that has loaded a snapshot offered by another replica (see Misses), and then
// starts the child's replica. It returns false if the node is shutting down. It must not be called
// on the loop.
func (s *Splitter) Adopt(child *partition.Partition, hard raftgroup.HardState) bool {
	return s.save(child) && s.Loop.Do(func() { s.startRaft(child, raftgroup.RaftConfig{Hard: hard}) })
}

// startRaft adds the child's replica to the loop. It returns false after a fatal error.
func (s *Splitter) startRaft(child *partition.Partition, start raftgroup.RaftConfig) bool {
	err := child.StartRaft(start, s.Begin)
	if err != nil {
		s.Fatal("start a new partition", err)
	}
	return err == nil
}

// saveLater writes the first snapshot of a running child in the background. The parent retains its
// log until that snapshot exists.
func (s *Splitter) saveLater(parent, child *partition.Partition) {
	parent.Splits.AddUnsaved(1)
	s.Group.Go(func() {
		if s.save(child) {
			parent.Splits.AddUnsaved(-1)
		}
	})
}

// saveParent writes a snapshot of the parent without the moved keys, as soon as that is allowed.
// Until then, a restart would load these keys into the parent as well, which is why their memory
// stays reserved.
func (s *Splitter) saveParent(parent *partition.Partition) {
	for parent.Splits.LogNeeded() || parent.Splits.HasMovedKeys() {
		if !timeutil.Sleep(s.Context, longPause) {
			return
		}
	}
	s.save(parent)
}

// save tries to write a snapshot of p until one exists or the replica is removed. It returns false
// if the node is shutting down.
func (s *Splitter) save(p *partition.Partition) bool {
	for {
		saved, err := s.Snapshots.Save(s.Context, p)
		if (err == nil && saved) || p.Mode() == partition.ModeAbsent {
			return true
		}
		// Without an error, the table is being replaced or p is itself being split.
		pause := longPause
		if err != nil && s.Context.Err() == nil {
			s.Logger.Error("cannot write a snapshot after a split; will retry",
				"partition", p.Number, "err", err)
			pause = retryAfter
		}
		if !timeutil.Sleep(s.Context, pause) {
			return false
		}
	}
}

// awaitMajority waits until a majority of the replicas have started the child. It returns false if
// the node is shutting down.
//
// Any committed entry after the split's index is sufficient evidence. That includes an entry that
// removes this node's replica.
func (s *Splitter) awaitMajority(a *appliedSplit) bool {
	for a.child.Raft().Applied() <= a.First.Index && a.child.Mode() != partition.ModeAbsent {
		if !timeutil.Sleep(s.Context, shortPause) {
			return false
		}
	}
	return true
}

// dropMoved deletes the moved keys from the parent's table. It returns an error only if the node is
// shutting down.
func (s *Splitter) dropMoved(a *appliedSplit) error {
	if s.BeforeDrop != nil {
		s.BeforeDrop(s.Context)
	}
	dutyCycle := snapshot.NewDutyCycle(time.Now)
	bytes := float64(a.DuplicateBytes())
	keys := float64(max(a.child.Table.Len(), 1))
	dropped := 0.0
	moved := func(key []byte) bool {
		if !a.IsMoved(key) {
			return false
		}
		dropped++
		return true
	}
	return a.parent.Splits.DropMoved(a.parent.Table, moved, func() error {
		// Reduce the estimate of duplicated memory in proportion to the keys deleted so far.
		a.SetDuplicateBytes(int64(bytes * max(1-dropped/keys, 0)))
		// Writes are waiting for this memory, so do not throttle the deletion.
		if s.Partitions.Memory.Budget().Level() >= footprint.Short {
			return s.Context.Err()
		}
		return dutyCycle.Throttle(s.Context)
	})
}
