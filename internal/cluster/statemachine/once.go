package statemachine

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file deduplicates entries that combine writes from several client sessions (see
// command.AppendOnce). A write is identified by a command.Session, which holds a session ID and a
// sequence number. The group stores each write's result, its outcome, until the client acknowledges
// it, so that a retry receives that result instead of being executed again.
//
// The combined writes are scripts and transactions that the leader executed in sequence before it
// wrote the entry. If one of them turns out to be a retry, the ones after it computed their results
// from the wrong state, so no part of the entry is executed. For example, if script A increments n
// and script B then reads n, but A had already been executed, B has seen one increment too many.
// The leader then looks up the retry's stored result with OutcomeAt and writes a new entry that
// omits it.
//
// A write may name a predecessor (command.Session.After), which is an earlier write in its session
// that must have been executed first.

// OutcomeAt looks up a session's write without executing it. isNew is true if the write may be
// executed. Otherwise r is the stored result if the write has already been executed, SessionExpired
// if that result is no longer available, or Busy if the write's predecessor has not been executed.
//
// now is the timestamp, in Unix milliseconds, of the entry that would contain the write, or 0 to
// use the current log time. It matters because the session may expire between those two times.
func (g *Group) OutcomeAt(id command.Session, now int64) (r command.Result, isNew bool) {
	return g.sessions.lookup(id, max(now, g.appliedTime))
}

// lookup makes the same decision as Sessions.begin, but does not modify any state. See OutcomeAt
// for its results.
func (s *Sessions) lookup(id command.Session, timestamp int64) (r command.Result, isNew bool) {
	expired := command.Result{Status: wire.SessionExpired}
	created := id.CreatedAt()
	if !isValid(created, timestamp) || id.Seq == 0 {
		return expired, false
	}
	ses := s.byID[id.ID]
	// lowWatermark is the latest creation time of any evicted session. An unknown session is new
	// only if it was created after that. Otherwise it may have been evicted along with this write's
	// result.
	isNew = created > s.lowWatermark
	if ses != nil {
		if at, known := ses.search(id.Seq); known {
			ses.outcomes[at].replay(command.SinkFunc(func(_ int, stored *command.Result) { r = *stored }), 1)
			return r, false
		}
		isNew = id.Seq > ses.acked
	}
	if isNew && id.After != 0 && !ses.mayFollow(id.After) {
		return command.Result{Status: wire.Busy, Orphan: true}, false
	}
	// The result is meaningful only if isNew is false.
	return expired, isNew
}

// allNew reports whether every write in an entry built with command.AppendOnce is new and has had
// its predecessor executed. It must not modify any state, because Group.Lock also calls it for
// entries that never reach the log.
func (s *Sessions) allNew(entry []byte, timestamp int64) bool {
	all := true
	var buffer [16]command.Session
	earlier := buffer[:0]
	_ = command.EachOnce(entry, func(id command.Session, r *command.Result) { // Apply reports the error
		// A predecessor that appears earlier in the same entry counts as executed.
		for i := len(earlier) - 1; i >= 0 && id.After != 0; i-- {
			if earlier[i].Seq == id.After && earlier[i].ID == id.ID {
				id.After = 0
			}
		}
		_, isNew := s.lookup(id, timestamp)
		all = all && isNew
		// A script that failed with NOSCRIPT did not run, so it cannot serve as a predecessor.
		if command.MayBeFollowed(r) {
			earlier = append(earlier, id)
		}
	})
	return all
}

// checkedByLock reports whether Group.Lock checks the sessions of an entry. The result of that
// check must stay valid until the entry is applied, because the corresponding entries in other
// groups are applied regardless.
func checkedByLock(entry []byte) bool {
	if command.HasOnce(entry) {
		return true
	}
	// SWAPDB and the flush commands name no keys, and apply to every partition.
	_, _, swaps := command.Swaps(entry)
	_, flushes := command.Flushes(entry)
	return (swaps || flushes) && command.HasSessions(entry)
}

// executes reports whether Sessions.begin would execute a write.
func (s *Sessions) executes(id command.Session, timestamp int64) bool {
	_, isNew := s.lookup(id, timestamp)
	ses := s.byID[id.ID]
	// At the limit, begin discards the oldest outcome, which causes any write that is even older to
	// be rejected.
	tooOld := ses != nil && s.atOutcomeLimit(ses) && id.Seq <= ses.outcomes[ses.head].seq
	return isNew && !tooOld
}

// recordAll stores the results of an executed entry that was built with command.AppendOnce.
func (s *Sessions) recordAll(entry []byte, timestamp int64) {
	s.purge(timestamp)
	_ = command.EachOnce(entry, func(id command.Session, r *command.Result) {
		id.After = 0 // already checked by allNew
		// A session can expire while its transaction is prepared. If a wrong clock caused that, the
		// session will become valid again, so the write has to be recorded anyway.
		validAt := timestamp
		if s.find(id.ID) != nil {
			validAt = min(timestamp, id.CreatedAt()+lifetimeMs-1)
		}
		if record, isNew := s.begin(id, validAt, 1, nil); isNew {
			s.recording.at = timestamp
			command.Decompress(r, func(r *command.Result) { record.Result(0, r) })
			s.end()
		}
	})
}
