package statemachine

import (
	"bytes"
	"math"
	"slices"
)

// This file removes lingering copies of deleted values. Besides the table, two parts of a group
// hold copies of values, which end up in snapshots even after the keys have been deleted:
//
//   - A client session retains the reply to each unacknowledged write, called its outcome, in case
//     the client retries. The reply to GETDEL, for example, contains the deleted value. The bytes
//     of the reply are in outcome.extra.
//   - A watch retains the recent changes to its keys, including old and new values. watches.queue
//     has one element per change, oldest first, which points to the watch that holds it.
//
// An entry built with command.AppendForget discards the old copies on all replicas. Ages are
// measured in log time, the replicated clock that the timestamps of log entries drive, so every
// replica discards the same copies.

// OldestCopy returns the log time of the oldest value copy that the group holds, or math.MaxInt64
// if it holds none.
func (g *Group) OldestCopy() int64 {
	oldest := int64(math.MaxInt64)
	g.sessions.eachWithValue(func(_ *session, o *outcome) { oldest = min(oldest, o.at) })
	if s := g.watches; s != nil && s.count > 0 {
		oldest = min(oldest, s.oldestTime())
	}
	return oldest
}

// forget discards the copies made at or before the log time upTo. A retry of an affected write then
// receives UnknownOutcome, and a watcher that has not seen the discarded changes has to read its
// keys again.
func (g *Group) forget(upTo int64) {
	g.sessions.eachWithValue(func(ses *session, o *outcome) {
		if o.at <= upTo {
			// Subtract the reply's size from the memory counters before discarding it.
			g.sessions.account(ses, o, -1)
			o.dropResults()
		}
	})
	for s := g.watches; s != nil && s.count > 0 && s.oldestTime() <= upTo; {
		s.dropOldest()
	}
}

// eachWithValue calls f for every stored outcome whose reply may contain a copy of a value.
func (s *Sessions) eachWithValue(f func(*session, *outcome)) {
	for _, ses := range s.byID {
		for i := ses.head; i < len(ses.outcomes); i++ {
			if o := &ses.outcomes[i]; o.extra != nil && slices.ContainsFunc(o.extra.values, mayHaveValue) {
				f(ses, o)
			}
		}
	}
}

// mayHaveValue reports whether a reply might contain a copy of a value. It returns false for the
// most common replies, such as +OK, :1 and $-1.
func mayHaveValue(reply []byte) bool {
	// A complete RESP reply of at most five bytes is too short to contain a value. Bytes that do
	// not end in CRLF are not RESP, so they may be a raw value of any length.
	return len(reply) > len("+OK\r\n") || (len(reply) > 0 && !bytes.HasSuffix(reply, []byte("\r\n")))
}

// oldestTime returns the log time of the oldest recorded change. There must be at least one.
func (s *watches) oldestTime() int64 { return s.oldest().changes.Items()[0].time }
