package statemachine

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Sessions stores the results of client writes, so that a repeated write takes effect only once. A session
// id and a sequence number identify a write (an idempotency key). Sessions keeps all results that the
// client has not acknowledged yet. It is part of the group's replicated state, so all replicas have the
// same contents.
//
// A session lives for command.SessionLifetime of log time. Its id contains the time of its
// creation. After that, its writes are refused. Writes that the client had acknowledged are refused
// too, because the group can no longer detect whether they are repeated.
//
// Limits: maxSessions sessions, maxOutcomes results per session and maxOutcomesTotal in total, and the
// bytes of replies.go. If a result was dropped because of a limit, a repeated write is refused and not
// executed again.
type Sessions struct {
	byID map[[16]byte]*session
	last *session // last used session; nil: none
	// lowWatermark is the newest creation time of all sessions that were dropped because of the limit. An unknown
	// session that is not newer may be one of them.
	lowWatermark int64
	// purgedAt is the log time of the last removal of expired sessions. After a clock jump it is in the future.
	purgedAt int64
	outcomes int   // number in all sessions
	extras   int64 // number of outcomes with an extra
	capacity int   // of all lists of outcomes
	replyBudget
	// recording is the result that is being recorded, between begin and end. It belongs to the
	// session last.
	recording *outcome
	sink      command.Sink
}

type session struct {
	id      [16]byte
	created int64
	acked   uint64
	// outcomes[head:] are the results above acked, sorted by seq. The part before head is free. Most writes
	// arrive and are acknowledged in order, so the list works like a queue.
	outcomes []outcome
	head     int
	stored   [sizeClasses]int64 // bytes of the replies in outcomes
}

// outcome is the result of one write. A batch has one result per operation.
type outcome struct {
	seq   uint64
	at    int64 // log time of the write
	one   result
	n     int    // number of results
	extra *extra // nil: at most one result, without a value
}

// extra holds the parts that most results do not need.
type extra struct {
	more   []result // results of the second and further operations
	values [][]byte // by operation; there may be fewer values than operations
}

// result is a command.Result without its value.
type result struct {
	version  uint64
	int      int64
	expireAt int64
	status   wire.Status
	kind     command.ResultKind
	cut      bool // the value is not stored
}

const (
	maxSessions       = 1 << 16
	maxOutcomes       = 4096
	maxOutcomesTotal  = 1 << 17
	reservedResults   = 1024 // memory that a batch gets in advance, because its count is not checked yet
	purgeEveryMs      = 60_000
	clockJumpMs       = 120_000 // a larger step of the log time is a clock jump
	clockJumpSessions = 1024    // see clockJump
)

var lifetimeMs = command.SessionLifetime.Milliseconds()

// NewSessions returns an empty Sessions.
func NewSessions() *Sessions { return &Sessions{byID: make(map[[16]byte]*session)} }

// Len returns the number of sessions.
func (s *Sessions) Len() int { return len(s.byID) }

// begin checks a write of a session. timestamp is the log time of its entry. If execute is true, the write is
// new: apply it with the returned sink, then call end. Otherwise sink (which may be nil) has got the
// earlier results, SessionExpired, or Busy if its predecessor was not executed.
func (s *Sessions) begin(
	id command.Session, timestamp int64, count int, sink command.Sink,
) (record command.Sink, execute bool) {
	s.purge(timestamp)
	created := id.CreatedAt()
	if !isValid(created, timestamp) || id.Seq == 0 {
		answerExpired(sink, count)
		return nil, false
	}
	ses := s.find(id.ID)
	if ses == nil {
		if created <= s.lowWatermark {
			answerExpired(sink, count)
			return nil, false
		}
		ses = s.create(id.ID, created)
		s.last = ses
	}
	orphan := id.After != 0 && !ses.mayFollow(id.After)
	s.acknowledge(ses, id.Acked)
	at, known := ses.search(id.Seq)
	switch {
	case known:
		ses.outcomes[at].replay(sink, count)
		return nil, false
	case id.Seq <= ses.acked:
		answerExpired(sink, count)
		return nil, false
	case orphan:
		answerAll(sink, count, command.Result{Status: wire.Busy, Kind: command.ResultRefused, Orphan: true})
		return nil, false
	}
	if s.atOutcomeLimit(ses) {
		s.acknowledge(ses, ses.outcomes[ses.head].seq)
		if at, _ = ses.search(id.Seq); id.Seq <= ses.acked {
			answerExpired(sink, count)
			return nil, false
		}
	}
	s.capacity -= cap(ses.outcomes)
	s.recording = ses.insert(at, id.Seq)
	s.sink = sink
	s.capacity += cap(ses.outcomes)
	if count > 1 {
		s.recording.extra = &extra{more: make([]result, 0, min(count-1, reservedResults))}
	}
	s.outcomes++
	return s, true
}

// isValid reports whether a session that was created at one time accepts writes at a log time.
func isValid(created, timestamp int64) bool {
	return timestamp < created+lifetimeMs && created <= timestamp+lifetimeMs
}

// atOutcomeLimit reports whether a new write of ses replaces its oldest outcome.
func (s *Sessions) atOutcomeLimit(ses *session) bool {
	return ses.count() >= maxOutcomes || (s.outcomes >= maxOutcomesTotal && ses.count() > 0)
}

// find returns a session, or nil.
func (s *Sessions) find(id [16]byte) *session {
	if s.last != nil && s.last.id == id {
		return s.last
	}
	ses := s.byID[id]
	if ses != nil {
		s.last = ses
	}
	return ses
}

// count returns the number of stored results.
func (ses *session) count() int { return len(ses.outcomes) - ses.head }

// search returns the position of seq in outcomes, or the position where it belongs.
func (ses *session) search(seq uint64) (at int, known bool) {
	n := len(ses.outcomes)
	if ses.head == n || ses.outcomes[n-1].seq < seq {
		return n, false // the normal case: writes arrive in order
	}
	at, known = slices.BinarySearchFunc(ses.outcomes[ses.head:], seq,
		func(o outcome, seq uint64) int { return cmp.Compare(o.seq, seq) })
	return ses.head + at, known
}

// mayFollow reports whether the write seq was executed. An acknowledged write does not count, because
// its client may have given it up. ses may be nil.
func (ses *session) mayFollow(seq uint64) bool {
	if ses == nil {
		return false
	}
	at, known := ses.search(seq)
	if !known {
		return false
	}
	kept, value := ses.outcomes[at].get(0)
	return !kept.cut && command.MayBeFollowed(&command.Result{Status: kept.status, Bytes: value})
}

// insert adds a result for seq at a position from search.
func (ses *session) insert(at int, seq uint64) *outcome {
	if len(ses.outcomes) == cap(ses.outcomes) && ses.head > len(ses.outcomes)/2 {
		n := copy(ses.outcomes, ses.outcomes[ses.head:])
		clear(ses.outcomes[n:])
		ses.outcomes = ses.outcomes[:n]
		at -= ses.head
		ses.head = 0
	}
	if at == len(ses.outcomes) {
		ses.outcomes = append(ses.outcomes, outcome{seq: seq})
	} else {
		ses.outcomes = slices.Insert(ses.outcomes, at, outcome{seq: seq})
	}
	return &ses.outcomes[at]
}

// Result stores the result of one operation and passes it on.
func (s *Sessions) Result(i int, r *command.Result) {
	s.recording.keep(r)
	if s.sink != nil {
		s.sink.Result(i, r)
	}
}

// end completes the write that begin has started.
func (s *Sessions) end() {
	s.account(s.last, s.recording, 1)
	s.recording = nil
	s.sink = nil
}

// refuseBegun refuses the count operations of the write id that begin has started. After Busy the
// client repeats the write. Any other refusal is final and is stored, so that no late attempt writes.
func (s *Sessions) refuseBegun(id command.Session, count int, status wire.Status) {
	if status == wire.Busy {
		at, _ := s.last.search(id.Seq)
		s.last.outcomes = slices.Delete(s.last.outcomes, at, at+1)
		s.outcomes--
	} else {
		s.recording.one = result{status: status, kind: command.ResultRefused}
		s.recording.n = 1
		s.recording.extra = nil
	}
	answerAll(s.sink, count, command.Result{Status: status, Kind: command.ResultRefused})
	s.recording = nil
	s.sink = nil
}

// create adds a session, and removes old ones if there are too many.
func (s *Sessions) create(id [16]byte, created int64) *session {
	if len(s.byID) >= maxSessions {
		s.dropOldest()
	}
	ses := &session{id: id, created: created}
	s.byID[id] = ses
	return ses
}

// dropOldest removes the oldest eighth of the sessions. They are sorted by creation time and id, so every
// replica removes the same ones.
func (s *Sessions) dropOldest() {
	for _, ses := range s.sorted()[:len(s.byID)/8+1] {
		s.lowWatermark = max(s.lowWatermark, ses.created)
		s.drop(ses)
	}
	for _, ses := range s.byID {
		// also remove sessions of the same age as a removed one, because lowWatermark cannot distinguish them
		if ses.created <= s.lowWatermark {
			s.drop(ses)
		}
	}
}

func (s *Sessions) drop(ses *session) {
	s.acknowledge(ses, math.MaxUint64)
	s.capacity -= cap(ses.outcomes)
	delete(s.byID, ses.id)
	if s.last == ses {
		s.last = nil
	}
}

// sorted returns the sessions sorted by creation time and id.
func (s *Sessions) sorted() []*session {
	return slices.SortedFunc(maps.Values(s.byID), func(a, b *session) int {
		return cmp.Or(cmp.Compare(a.created, b.created), bytes.Compare(a.id[:], b.id[:]))
	})
}

// stepBack handles a log time that goes back to now. By the later time, purge may have forgotten
// sessions that are still valid by the earlier time. So an unknown session that was created before
// now is refused: its write may be a retry. Known sessions continue.
func (s *Sessions) stepBack(now int64) { s.lowWatermark, s.purgedAt = now+monoclock.Tolerance, now }

// clockJump postpones the next purge by a session's lifetime. The log time may have jumped because of a
// wrong clock, so clients may still repeat writes of sessions that appear expired. In a nearly idle
// group every entry is a clock jump: there, purges resume when the group has clockJumpSessions sessions.
func (s *Sessions) clockJump(from, to int64) {
	if postponed := s.purgedAt > from; !postponed || len(s.byID) < clockJumpSessions {
		s.purgedAt = to + lifetimeMs
	}
}

// purge removes expired sessions, once per minute of log time.
func (s *Sessions) purge(timestamp int64) {
	if timestamp-s.purgedAt < purgeEveryMs {
		return
	}
	s.purgedAt = timestamp
	for _, ses := range s.byID {
		if ses.created+lifetimeMs <= timestamp {
			s.drop(ses)
		}
	}
}

// acknowledge removes a session's results up to seq.
func (s *Sessions) acknowledge(ses *session, seq uint64) {
	if seq <= ses.acked {
		return
	}
	ses.acked = seq
	from := ses.head
	for ses.head < len(ses.outcomes) && ses.outcomes[ses.head].seq <= seq {
		o := &ses.outcomes[ses.head]
		s.account(ses, o, -1)
		o.extra = nil
		ses.head++
	}
	s.outcomes -= ses.head - from
	if ses.head == len(ses.outcomes) {
		ses.outcomes = ses.outcomes[:0]
		ses.head = 0
	}
}

// keep stores the result of one operation.
func (o *outcome) keep(r *command.Result) {
	o.add(result{status: r.Status, kind: r.Kind, int: r.Int, version: r.Version, expireAt: r.ExpireAt}, r.Bytes)
}

// add appends the result of the next operation. It copies value, which may be empty.
func (o *outcome) add(r result, value []byte) {
	if o.extra == nil && (o.n > 0 || len(value) > 0) {
		o.extra = &extra{}
	}
	if o.n == 0 {
		o.one = r
	} else {
		o.extra.more = append(o.extra.more, r)
	}
	if len(value) > 0 {
		if o.extra.values == nil { // then most results of a batch have a value
			o.extra.values = make([][]byte, 0, 1+cap(o.extra.more))
		}
		o.extra.values = append(o.extra.values, make([][]byte, o.n+1-len(o.extra.values))...)
		o.extra.values[o.n] = bytes.Clone(value)
	}
	o.n++
}

// get returns the result and value of operation i.
func (o *outcome) get(i int) (r *result, value []byte) {
	if o.extra != nil && i < len(o.extra.values) {
		value = o.extra.values[i]
	}
	if i == 0 {
		return &o.one, value
	}
	return &o.extra.more[i-1], value
}

// bytes returns the size of the stored values.
func (o *outcome) bytes() (n int64) {
	if o.extra != nil {
		for _, value := range o.extra.values {
			n += int64(len(value))
		}
	}
	return n
}

// replay passes the stored results to sink, for a write with count operations.
func (o *outcome) replay(sink command.Sink, count int) {
	if sink == nil {
		return
	}
	if o.one.kind == command.ResultRefused {
		answerAll(sink, count, command.Result{Status: o.one.status, Kind: o.one.kind})
		return
	}
	if o.n != count { // see dropResults; or the first attempt had another form
		answerAll(sink, count, command.Result{Status: wire.UnknownOutcome})
		return
	}
	for i := range o.n {
		kept, value := o.get(i)
		r := command.Result{
			Status:   kept.status,
			Kind:     kept.kind,
			Int:      kept.int,
			Bytes:    value,
			Version:  kept.version,
			ExpireAt: kept.expireAt,
		}
		if kept.cut {
			r = command.Result{Status: wire.UnknownOutcome} // the write was executed, but its value is no longer stored
		}
		sink.Result(i, &r)
	}
}

// answerExpired answers all operations of an entry whose session has expired.
func answerExpired(sink command.Sink, count int) {
	answerAll(sink, count, command.Result{Status: wire.SessionExpired})
}

// answerAll gives all operations of an entry the same result. sink may be nil.
func answerAll(sink command.Sink, count int, r command.Result) {
	if sink == nil {
		return
	}
	for i := range count {
		sink.Result(i, &r)
	}
}
