package statemachine

import (
	"bytes"
	"math"
	"slices"
)

// Stored replies and the changes of watched keys have copies of values, which snapshots contain even
// after the keys are deleted. An entry with command.AppendForget drops the old ones on all replicas.

// OldestCopy returns the log time of the oldest copy, or math.MaxInt64 if there is none.
func (g *Group) OldestCopy() int64 {
	oldest := int64(math.MaxInt64)
	g.sessions.eachWithValue(func(_ *session, o *outcome) { oldest = min(oldest, o.at) })
	if s := g.watches; s != nil && s.queue.Len() > 0 {
		oldest = min(oldest, s.oldestTime())
	}
	return oldest
}

// forget drops the copies up to a log time. A retry then gets UnknownOutcome, and a watcher that
// lacks these changes reads the keys again.
func (g *Group) forget(upTo int64) {
	g.sessions.eachWithValue(func(ses *session, o *outcome) {
		if o.at <= upTo {
			g.sessions.account(ses, o, -1)
			o.dropResults()
		}
	})
	for s := g.watches; s != nil && s.queue.Len() > 0 && s.oldestTime() <= upTo; {
		s.queue.Pop().drop(s)
	}
}

func (s *Sessions) eachWithValue(f func(*session, *outcome)) {
	for _, ses := range s.byID {
		for i := ses.head; i < len(ses.outcomes); i++ {
			if o := &ses.outcomes[i]; o.extra != nil && slices.ContainsFunc(o.extra.values, mayHaveValue) {
				f(ses, o)
			}
		}
	}
}

// mayHaveValue is false for the most common replies, such as +OK, :1 and $-1.
func mayHaveValue(reply []byte) bool {
	return len(reply) > len("+OK\r\n") || (len(reply) > 0 && !bytes.HasSuffix(reply, []byte("\r\n")))
}

// oldestTime returns the log time of the first change in the queue, which is not empty.
func (s *watches) oldestTime() int64 { return s.queue.Items()[0].changes.Items()[0].time }
