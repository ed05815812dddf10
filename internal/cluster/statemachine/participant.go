package statemachine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file implements a group's role as a participant in two-phase commit. The coordinator sends
// three kinds of messages (see package txn), each of which is applied as a log entry:
//   - Prepare checks the key versions, stores the writes, locks the keys and votes.
//   - Finish commits or aborts the prepared transaction and releases its locks.
//   - Fence announces a new coordinator. Each coordinator has a higher epoch than its predecessor,
//     and messages from older epochs are ignored from then on.
//
// At most one transaction is prepared at a time. See testdata/participant for example traces.

// participant is a group's replicated two-phase commit state.
type participant struct {
	// high is the highest transaction ID that the group has seen. A Fence raises it to (epoch, 0).
	high     txn.ID
	prepared *preparedTransaction // nil if no transaction is prepared
	// shared maps each other partition to the last committed transaction in which both partitions
	// took part. While that transaction is still prepared in the other partition, no later one can
	// commit there and overwrite the ID. Recovery can therefore always find the outcomes that it
	// needs.
	shared map[int]txn.ID
}

// preparedTransaction is a cross-partition transaction that the group has voted to commit and whose
// Finish it has not applied yet. It represents one of the coordinator's batches, which may combine
// many client transactions.
type preparedTransaction struct {
	locks           *Locks
	writes, replies []byte // see command.CommitParts
	// tableTime is the log time of the Prepare. The table's clock is frozen at this time until the
	// Finish, so that no replica expires a locked key, and the writes are applied to the same state
	// from which they were computed.
	tableTime int64
}

// Locks returns the locks of the prepared transaction, or nil if there is none.
func (g *Group) Locks() *Locks {
	if tx := g.participant.prepared; tx != nil {
		return tx.locks
	}
	return nil
}

// tableTime returns the time to which the table's clock should be set. That is the log time, unless
// a prepared transaction has frozen the clock.
func (g *Group) tableTime() int64 {
	if tx := g.participant.prepared; tx != nil {
		return tx.tableTime
	}
	return g.appliedTime
}

// applyTransaction applies a two-phase commit message. sink receives a single result that contains
// the encoded txn.Reply.
func (g *Group) applyTransaction(
	t *store.Table, index, term uint64, timestamp int64, message []byte, sink command.Sink,
) error {
	m, err := txn.Decode(message)
	if err != nil {
		return err
	}
	g.barrier = txn.ID{}
	s := &g.participant
	// The verdict stays Stale if the message comes from a superseded coordinator.
	reply := txn.Reply{Verdict: txn.Stale, Index: index, Before: s.high}
	if m.SenderEpoch() >= s.high.Epoch {
		reply.Verdict = txn.Yes
		switch m := m.(type) {
		case *txn.Prepare:
			reply.Verdict, err = g.prepare(t, index, timestamp, m)
		case *txn.Finish:
			err = g.finish(t, index, term, timestamp, m)
		case *txn.Fence:
			s.fence(m, &reply)
		}
	}
	if err != nil {
		return fmt.Errorf("applying the cross-partition transaction message in entry %d: %w", index, err)
	}
	if sink != nil {
		if s.prepared != nil {
			reply.Pending = s.prepared.locks.ID
		}
		sink.Result(0, &command.Result{Kind: command.ResultBytes, Bytes: reply.Append(nil), Version: index})
	}
	return nil
}

// raise advances high to id, unless it is already higher.
func (s *participant) raise(id txn.ID) {
	if id.Compare(s.high) > 0 {
		s.high = id
	}
}

func (s *participant) isPrepared(id txn.ID) bool {
	return s.prepared != nil && s.prepared.locks.ID == id
}

// splitBody wraps command.Table.SplitCommit to accept a Prepare with an empty body.
func splitBody(commands *command.Table, m *txn.Prepare) (command.CommitParts, error) {
	if len(m.Body) == 0 {
		return command.CommitParts{}, nil
	}
	return commands.SplitCommit(m.Body)
}

// prepare applies a Prepare and returns the group's vote. A duplicate of the Prepare for the
// currently prepared transaction receives Yes again.
func (g *Group) prepare(t *store.Table, index uint64, timestamp int64, m *txn.Prepare) (txn.Verdict, error) {
	s := &g.participant
	body, err := splitBody(g.applier.Commands(), m)
	switch {
	case err != nil:
		return 0, err
	case s.isPrepared(m.ID):
		return txn.Yes, nil
	case m.ID.Compare(s.high) <= 0:
		return txn.Old, nil
	}
	tx := &preparedTransaction{replies: body.Replies(), tableTime: timestamp}
	tx.locks = newLocks(m, &body, tx.replies)
	verdict := g.vote(t, index, m, body.Checks, tx)
	if verdict == txn.Yes {
		tx.writes = body.Writes()
		s.prepared = tx
	}
	// A no vote is final too. A duplicate of this message must not receive a yes after the
	// coordinator has aborted.
	s.high = m.ID
	return verdict, nil
}

// vote decides whether a new transaction can be prepared. As a side effect, it marks checked keys
// that have an expiration time as written, which makes readers wait. The transaction found those
// keys alive, so a client that sees one of them expire must also see the transaction's effects.
func (g *Group) vote(
	t *store.Table, index uint64, m *txn.Prepare, checks []command.KeyVersion, tx *preparedTransaction,
) txn.Verdict {
	switch {
	case g.participant.prepared != nil:
		return txn.Occupied
	case g.movedSlots.end != 0 && g.hasMoved(m, tx.locks):
		return txn.Moved
	case tx.replies != nil && !g.sessions.allNew(tx.replies, tx.tableTime):
		return txn.Repeated
	// AfterIndex requires the Prepare to follow that index directly, with no entry in between.
	case m.AfterIndex != 0 && index != m.AfterIndex+1:
		return txn.Conflict
	}
	for _, check := range checks {
		passes, expires := g.applier.CheckPasses(t, check, tx.tableTime)
		if !passes {
			return txn.Conflict
		}
		if expires {
			tx.locks.keys[string(check.Key)] = true
		}
	}
	return txn.Yes
}

// hasMoved reports whether a split has moved any of the transaction's slots to another group.
func (g *Group) hasMoved(m *txn.Prepare, l *Locks) bool {
	for key := range l.keys {
		if g.movedSlots.beyond([]byte(key)) {
			return true
		}
	}
	return m.LastSlot >= g.movedSlots.end
}

// finish applies a Finish. If it names the prepared transaction, that transaction is committed or
// aborted and its locks are released.
func (g *Group) finish(t *store.Table, index, term uint64, timestamp int64, m *txn.Finish) error {
	s := &g.participant
	if tx := s.prepared; s.isPrepared(m.ID) {
		if m.Commit {
			if err := g.commit(t, index, term, timestamp, tx); err != nil {
				return err
			}
		}
		s.prepared = nil
	}
	s.raise(m.ID) // so that a late Prepare is rejected
	s.raise(txn.ID{Epoch: m.Epoch})
	return nil
}

// commit applies the writes of the prepared transaction and stores its replies.
func (g *Group) commit(t *store.Table, index, term uint64, timestamp int64, tx *preparedTransaction) error {
	if tx.writes != nil {
		if err := g.applyWatched(t, index, tx.writes, nil); err != nil {
			return err
		}
	}
	if tx.replies != nil {
		g.sessions.tick(tx.replies, term, timestamp)
		g.sessions.recordAll(tx.replies, timestamp)
	}
	// A transaction that locks all keys but has no body is a barrier (see Barrier).
	if tx.locks.AllKeys && !tx.locks.allWritten {
		g.barrier = tx.locks.ID
	}
	s := &g.participant
	if s.shared == nil {
		s.shared = map[int]txn.ID{}
	}
	for _, partition := range tx.locks.Participants {
		// Skip this group's own partition, whose number is the group number minus one.
		if partition != int(g.id)-1 {
			s.shared[partition] = tx.locks.ID
		}
	}
	return nil
}

// Barrier returns the ID of the barrier committed by the last two-phase commit message, or the zero
// ID if that message did not commit one. A barrier is a transaction that locks all keys but writes
// nothing.
func (g *Group) Barrier() txn.ID { return g.barrier }

// Passed returns an ID that separates the group's past from its future. Every transaction that the
// group has committed has an ID less than or equal to it, and every transaction that the group will
// commit has a higher one.
func (g *Group) Passed() txn.ID {
	if l := g.Locks(); l != nil {
		// The prepared transaction may still commit, so return the ID just below it.
		return txn.ID{Epoch: l.ID.Epoch, Counter: l.ID.Counter - 1}
	}
	return g.participant.high
}

// Shared maps each other partition to the last committed transaction in which both partitions took
// part. The caller must not modify the map.
func (g *Group) Shared() map[int]txn.ID { return g.participant.shared }

// LeaveTransactions commits or aborts the prepared transaction without a log entry, and discards
// all transaction IDs. It is used when the data is carried over into a new cluster, where epochs
// start over.
func (g *Group) LeaveTransactions(t *store.Table, commit bool) error {
	if tx := g.participant.prepared; tx != nil && commit {
		g.Advance(g.applied+1, g.appliedTerm, nil) // give the written keys a new version
		if err := g.commit(t, g.applied, g.appliedTerm, g.appliedTime, tx); err != nil {
			return err
		}
		g.logSummary.Changed = g.applied
	}
	g.participant = participant{}
	t.SetTime(g.tableTime())
	return nil
}

// fence applies a Fence. It shuts out older coordinators, and fills in the state that the new
// coordinator needs for recovery.
func (s *participant) fence(m *txn.Fence, reply *txn.Reply) {
	s.raise(txn.ID{Epoch: m.Epoch})
	if s.prepared != nil {
		reply.Participants = s.prepared.locks.Participants
	}
	reply.Shared = slices.Compact(slices.SortedFunc(maps.Values(s.shared), txn.ID.Compare))
}
