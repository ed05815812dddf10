package statemachine

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// An entry can hold the writes of several sessions (command.AppendOnce): scripts and transactions
// that were executed one after the other before the entry was written. If one of them repeats an
// earlier write, the results of those after it are wrong, so nothing of the entry is executed. The
// leader then asks for the result of the earlier write (OutcomeAt), and writes a new entry without it.

// OutcomeAt returns the result of a session's write if the group has executed it, or SessionExpired if the result
// is no longer stored, or Busy if it has not executed the predecessor. isNew is true if the write may be executed.
// now is the time of the entry that would have the write, in unix ms, or 0 for the current log time. The session
// may expire in between.
func (g *Group) OutcomeAt(id command.Session, now int64) (r command.Result, isNew bool) {
	return g.sessions.lookup(id, max(now, g.appliedTime))
}

// lookup returns the same decision as begin, and changes nothing.
func (s *Sessions) lookup(id command.Session, timestamp int64) (r command.Result, isNew bool) {
	expired := command.Result{Status: wire.SessionExpired}
	created := id.CreatedAt()
	if !isValid(created, timestamp) || id.Seq == 0 {
		return expired, false
	}
	ses := s.byID[id.ID]
	isNew = created > s.lowWatermark
	if ses != nil {
		if at, known := ses.search(id.Seq); known {
			ses.outcomes[at].replay(command.SinkFunc(func(_ int, kept *command.Result) { r = *kept }), 1)
			return r, false
		}
		isNew = id.Seq > ses.acked
	}
	if isNew && id.After != 0 && !ses.mayFollow(id.After) {
		return command.Result{Status: wire.Busy, Orphan: true}, false
	}
	return expired, isNew
}

// allNew reports whether no write of an entry with AppendOnce is a repetition or lacks its predecessor.
// It changes nothing, because Group.Lock also asks for entries that never reach the log.
func (s *Sessions) allNew(entry []byte, timestamp int64) bool {
	all := true
	var buffer [16]command.Session
	earlier := buffer[:0]
	_ = command.EachOnce(entry, func(id command.Session, r *command.Result) { // Apply reports the error
		for i := len(earlier) - 1; i >= 0 && id.After != 0; i-- {
			if earlier[i].Seq == id.After && earlier[i].ID == id.ID {
				id.After = 0
			}
		}
		_, isNew := s.lookup(id, timestamp)
		all = all && isNew
		if command.MayBeFollowed(r) {
			earlier = append(earlier, id)
		}
	})
	return all
}

// checkedByLock reports whether Group.Lock checks the sessions of an entry. Nothing may change the
// answer before the entry is applied, because the entries of other groups are applied in any case.
func checkedByLock(entry []byte) bool {
	if command.HasOnce(entry) {
		return true
	}
	_, _, swaps := command.Swaps(entry)
	_, flushes := command.Flushes(entry)
	return (swaps || flushes) && command.HasSessions(entry)
}

// executes reports whether begin would execute a write.
func (s *Sessions) executes(id command.Session, timestamp int64) bool {
	_, isNew := s.lookup(id, timestamp)
	ses := s.byID[id.ID]
	// At the limit, begin drops the oldest outcome. That refuses a write that is even older.
	tooOld := ses != nil && s.atOutcomeLimit(ses) && id.Seq <= ses.outcomes[ses.head].seq
	return isNew && !tooOld
}

// recordAll stores the results of an entry with AppendOnce that was executed.
func (s *Sessions) recordAll(entry []byte, timestamp int64) {
	s.purge(timestamp)
	_ = command.EachOnce(entry, func(id command.Session, r *command.Result) {
		id.After = 0 // allNew has checked it
		// A session can expire while its batch is pending. If that was the effect of a wrong clock, the
		// session becomes valid again, and must then know of this write.
		alive := timestamp
		if s.find(id.ID) != nil {
			alive = min(timestamp, id.CreatedAt()+lifetimeMs-1)
		}
		if record, isNew := s.begin(id, alive, 1, nil); isNew {
			s.recording.at = timestamp
			record.Result(0, r)
			s.end()
		}
	})
}
