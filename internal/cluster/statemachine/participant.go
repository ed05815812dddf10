package statemachine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A group as a participant of transactions across partitions: it applies the messages of package txn.
// testdata/participant has traces.

// participant is the replicated state for these transactions.
type participant struct {
	// high is the highest id that the group has seen. A Fence raises it to (epoch, 0).
	high    txn.ID
	pending *pendingBatch // nil: none
	// shared has, for each other partition, the last committed batch that both took part in. No later
	// batch can replace that id while it is pending there. So recovery finds each outcome that it needs.
	shared map[int]txn.ID
}

// pendingBatch is a batch between its Prepare and its Finish.
type pendingBatch struct {
	locks           *Locks
	writes, replies []byte // see command.CommitParts
	// tableTime is the log time of the Prepare. The table's time stays there, so that no replica removes a
	// locked key that expires, and the writes find what their jobs have seen.
	tableTime int64
}

// Locks returns the locks of the pending batch; nil: none.
func (g *Group) Locks() *Locks {
	if b := g.participant.pending; b != nil {
		return b.locks
	}
	return nil
}

// tableTime returns the argument for store.Table.SetTime.
func (g *Group) tableTime() int64 {
	if b := g.participant.pending; b != nil {
		return b.tableTime
	}
	return g.appliedTime
}

// applyTransaction applies a message. sink gets one result, with the encoded txn.Answer.
func (g *Group) applyTransaction(
	t *store.Table, index, term uint64, timestamp int64, message []byte, sink command.Sink,
) error {
	m, err := txn.Decode(message)
	if err != nil {
		return err
	}
	g.barrier = txn.ID{}
	s := &g.participant
	answer := txn.Answer{Verdict: txn.Stale, Index: index, Before: s.high}
	if m.SenderEpoch() >= s.high.Epoch {
		answer.Verdict = txn.Yes
		switch m := m.(type) {
		case *txn.Prepare:
			answer.Verdict, err = g.prepare(t, index, timestamp, m)
		case *txn.Finish:
			err = g.finish(t, index, term, timestamp, m)
		case *txn.Fence:
			s.fence(m, &answer)
		}
	}
	if err != nil {
		return fmt.Errorf("entry %d, transaction across partitions: %w", index, err)
	}
	if sink != nil {
		if s.pending != nil {
			answer.Pending = s.pending.locks.ID
		}
		sink.Result(0, &command.Result{Kind: command.ResultBytes, Bytes: answer.Append(nil), Version: index})
	}
	return nil
}

func (s *participant) raise(id txn.ID) {
	if id.Compare(s.high) > 0 {
		s.high = id
	}
}

func (s *participant) isPending(id txn.ID) bool { return s.pending != nil && s.pending.locks.ID == id }

// splitBody is command.Table.SplitCommit for a body that may be empty.
func splitBody(commands *command.Table, m *txn.Prepare) (command.CommitParts, error) {
	if len(m.Body) == 0 {
		return command.CommitParts{}, nil
	}
	return commands.SplitCommit(m.Body)
}

func (g *Group) prepare(t *store.Table, index uint64, timestamp int64, m *txn.Prepare) (txn.Verdict, error) {
	s := &g.participant
	body, err := splitBody(g.applier.Commands(), m)
	switch {
	case err != nil:
		return 0, err
	case s.isPending(m.ID):
		return txn.Yes, nil
	case m.ID.Compare(s.high) <= 0:
		return txn.Old, nil
	}
	b := &pendingBatch{replies: body.Replies(), tableTime: timestamp}
	b.locks = newLocks(m, &body, b.replies)
	verdict := g.vote(t, index, m, body.Checks, b)
	if verdict == txn.Yes {
		b.writes = body.Writes()
		s.pending = b
	}
	// A no is final too: a copy of this message must not get a yes after the coordinator has given up.
	s.high = m.ID
	return verdict, nil
}

// vote decides on a new batch. It also marks the checked keys that expire as written: a client that has
// seen such a key expire must see the effects of the batch, which has found it alive.
func (g *Group) vote(
	t *store.Table, index uint64, m *txn.Prepare, checks []command.KeyVersion, b *pendingBatch,
) txn.Verdict {
	switch {
	case g.participant.pending != nil:
		return txn.Occupied
	case g.movedSlots.end != 0 && g.hasMoved(m, b.locks):
		return txn.Moved
	case b.replies != nil && !g.sessions.allNew(b.replies, b.tableTime):
		return txn.Repeated
	case m.AfterIndex != 0 && index != m.AfterIndex+1:
		return txn.Conflict
	}
	for _, check := range checks {
		holds, expires := g.applier.CheckPasses(t, check, b.tableTime)
		if !holds {
			return txn.Conflict
		}
		if expires {
			b.locks.keys[string(check.Key)] = true
		}
	}
	return txn.Yes
}

// hasMoved reports whether a split has taken a slot of a batch away.
func (g *Group) hasMoved(m *txn.Prepare, l *Locks) bool {
	for key := range l.keys {
		if g.movedSlots.beyond([]byte(key)) {
			return true
		}
	}
	return m.LastSlot >= g.movedSlots.end
}

func (g *Group) finish(t *store.Table, index, term uint64, timestamp int64, m *txn.Finish) error {
	s := &g.participant
	if b := s.pending; s.isPending(m.ID) {
		if m.Commit {
			if err := g.commit(t, index, term, timestamp, b); err != nil {
				return err
			}
		}
		s.pending = nil
	}
	s.raise(m.ID) // so that a late Prepare gets no
	s.raise(txn.ID{Epoch: m.Epoch})
	return nil
}

// commit applies the pending batch.
func (g *Group) commit(t *store.Table, index, term uint64, timestamp int64, b *pendingBatch) error {
	if b.writes != nil {
		if err := g.applyWatched(t, index, b.writes, nil); err != nil {
			return err
		}
	}
	if b.replies != nil {
		g.sessions.tick(b.replies, term, timestamp)
		g.sessions.recordAll(b.replies, timestamp)
	}
	if b.locks.AllKeys && !b.locks.allWritten {
		g.barrier = b.locks.ID
	}
	s := &g.participant
	if s.shared == nil {
		s.shared = map[int]txn.ID{}
	}
	for _, other := range b.locks.Participants {
		if other != int(g.id)-1 {
			s.shared[other] = b.locks.ID
		}
	}
	return nil
}

// Barrier returns the id of the barrier that the last message has committed; zero: none.
func (g *Group) Barrier() txn.ID { return g.barrier }

// Passed returns an id that divides the group's batches: those that it has committed are up to this id, and
// those that it will commit are above.
func (g *Group) Passed() txn.ID {
	if l := g.Locks(); l != nil {
		return txn.ID{Epoch: l.ID.Epoch, Counter: l.ID.Counter - 1}
	}
	return g.participant.high
}

// Shared returns, for each other partition, the last committed batch that both took part in. Do not change it.
func (g *Group) Shared() map[int]txn.ID { return g.participant.shared }

// LeaveTransactions ends the pending batch without a log entry, and forgets all ids. It is for the data of a
// new cluster, whose epochs begin again.
func (g *Group) LeaveTransactions(t *store.Table, commit bool) error {
	if b := g.participant.pending; b != nil && commit {
		g.Advance(g.applied+1, g.appliedTerm, nil) // the keys get a new version
		if err := g.commit(t, g.applied, g.appliedTerm, g.appliedTime, b); err != nil {
			return err
		}
		g.logSummary.Changed = g.applied
	}
	g.participant = participant{}
	t.SetTime(g.tableTime())
	return nil
}

func (s *participant) fence(m *txn.Fence, answer *txn.Answer) {
	s.raise(txn.ID{Epoch: m.Epoch})
	if s.pending != nil {
		answer.Participants = s.pending.locks.Participants
	}
	answer.Shared = slices.Compact(slices.SortedFunc(maps.Values(s.shared), txn.ID.Compare))
}
