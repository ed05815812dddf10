package node

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// What a node does when it has applied a split: steps 3 to 5 of split.go.

// begin executes a split. On the worker, or before it runs.
func (s *splitter) begin(parent *partition.Partition, f *fork.Fork) {
	q := s.partitions[f.Into]
	q.Open()
	var room int64
	var vote *raftgroup.Message
	if c := s.copies[f.Into]; c != nil {
		room, vote = c.release(), c.vote
	}
	hard := raftgroup.HardState{
		Replica: f.Group.Configuration().ReplicaOn(s.self), Term: f.First.Term, Commit: f.First.Index,
	}
	forms := s.mayForm(q, hard.Replica)
	switch {
	// A snapshot of the parent that is about to be installed would replace the log that q needs.
	case forms && f.Filled && parent.ReceivedUpTo() < f.First.Index:
		s.switchOver(parent, q, f, hard, vote)
		forms = false
	case forms:
		q.SetMode(partition.ModeForming)
	case f.Filled:
		q.Table.Clear()
		f.SetDuplicateBytes(0)
	}
	s.addSplit(f.Split)
	s.wg.Go(func() {
		defer s.reserved.Add(-room)
		defer f.SetDuplicateBytes(0)
		formed := !forms || s.form(parent, q, f, hard)
		f.View.Close()
		if formed && s.awaitMajority(q, f) && s.dropMoved(parent, q, f) == nil {
			parent.Splits.EndSplit()
			s.logger.Info("a partition is split", "partition", parent.Number, "slot", f.At, "new", q.Number)
		}
	})
}

// mayForm reports whether this node has never had the replica of a new partition with this id. On
// the worker, or before it runs.
func (c *cluster) mayForm(q *partition.Partition, id uint64) bool {
	group := partition.GroupID(q.Number)
	return q.Mode() == partition.ModeAbsent && id > c.lost.goneUpTo(group) && c.lost.damagedIn(group) == nil
}

// switchOver starts the replica of a new partition whose table is filled, without a snapshot. vote is a
// request that has arrived for it; nil: none. On the worker.
func (s *splitter) switchOver(parent, q *partition.Partition, f *fork.Fork, hard raftgroup.HardState, vote *raftgroup.Message) {
	q.SetFork(f)
	parent.Splits.CountMoved(f, q.Table)
	q.Raft().BeginTransfer(s.loop.NowMs() + raftgroup.ElectionTicks*raftgroup.TickMs) // requests wait for the first leader
	start := raftgroup.RaftConfig{Hard: hard, Parent: partition.GroupID(parent.Number), Campaign: parent.Leads()}
	if err := s.groups.addRaft(q, start); err != nil {
		s.fatal("begin a new partition", err)
		return
	}
	s.saveLater(parent, q)
	if vote == nil {
		return
	}
	if from, ok := f.Group.Configuration().Node(vote.Raft.GetFrom()); ok {
		s.loop.Host().Receive(from, vote)
	}
}

// saveLater writes the first snapshot of a new partition that is running. The parent keeps its log until then.
func (s *splitter) saveLater(parent, q *partition.Partition) {
	parent.Splits.AddUnsaved(1)
	s.wg.Go(func() {
		if s.writeFirst(q) {
			parent.Splits.AddUnsaved(-1)
		}
	})
}

// form makes this node's replica of a new partition in the background. It returns false if the node closes.
func (s *splitter) form(parent, q *partition.Partition, f *fork.Fork, hard raftgroup.HardState) bool {
	copied := func() error {
		f.SetDuplicateBytes(q.Table.Stats().Data)
		return s.ctx.Err()
	}
	if !f.Filled {
		if err := f.Fill(q.Table, copied); err != nil {
			if s.ctx.Err() == nil {
				s.fatal("copy the entries of a new partition", err)
			}
			return false
		}
	}
	q.SetFork(f)
	parent.Splits.CountMoved(f, q.Table)
	return s.writeFirst(q) && s.run(q, hard, parent.Leads())
}

// writeFirst waits until a new partition has a snapshot, or is removed. It returns false if the node closes.
func (s *splitter) writeFirst(q *partition.Partition) bool {
	for {
		_, err := s.files.writePartition(s.ctx, q)
		if err == nil && s.files.newest(q.Number) > 0 || q.Mode() == partition.ModeAbsent {
			return true
		}
		pause := pollAtLeast // it is being replaced or split itself
		if err != nil && s.ctx.Err() == nil {
			s.logger.Error("cannot write the first snapshot of a new partition; it is tried again",
				"partition", q.Number, "err", err)
			pause = splitAgainAfter
		}
		if !timeutil.Sleep(s.ctx, pause) {
			return false
		}
	}
}

// run starts the replica of a new partition, whose first snapshot is durable. It returns false if
// the node closes.
func (s *splitter) run(q *partition.Partition, hard raftgroup.HardState, leads bool) bool {
	return s.loop.Do(func() {
		if err := s.groups.addRaft(q, raftgroup.RaftConfig{Hard: hard, Campaign: leads}); err != nil {
			s.fatal("begin a new partition", err)
		}
	})
}

// splitAgainAfter is the pause after a failure: the disk may be full, or the leader may have changed.
const splitAgainAfter = time.Second

// awaitMajority waits until the child has applied an entry after its first index, which proves that a majority
// has begun, or until the new partition's replica here was
// removed. A replica can only be removed by an entry after the first one. It returns false if the
// node closes.
func (s *splitter) awaitMajority(q *partition.Partition, f *fork.Fork) bool {
	for q.Raft().Applied() <= f.First.Index && q.Mode() != partition.ModeAbsent {
		if !timeutil.Sleep(s.ctx, 10*time.Millisecond) {
			return false
		}
	}
	return true
}

// dropMoved deletes the entries that the parent has given to q. An error means that the node closes.
func (s *splitter) dropMoved(parent, q *partition.Partition, f *fork.Fork) error {
	if s.o.BeforeDrop != nil {
		s.o.BeforeDrop(s.ctx)
	}
	duty := snapshot.NewDutyCycle(time.Now)
	bytes, keys := float64(f.DuplicateBytes()), float64(max(q.Table.Len(), 1))
	dropped := 0.0
	moved := func(key []byte) bool {
		if ring.Slot(key) < f.At {
			return false
		}
		dropped++
		return true
	}
	return parent.Splits.DropMoved(parent.Table, moved, func() error {
		f.SetDuplicateBytes(int64(bytes * max(1-dropped/keys, 0)))
		return duty.Rest(s.ctx)
	})
}
