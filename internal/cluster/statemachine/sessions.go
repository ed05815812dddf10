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

// Sessions stores the results of client writes, so that a retried write takes effect only once. A
// write is identified by its idempotency key, which is a session ID and a sequence number. Its
// result is retained until the client acknowledges it. Sessions is part of the group's replicated
// state, so its contents are the same on all replicas.
//
// A session ID includes the session's creation time, and the session expires
// command.SessionLifetime later, as measured in log time. Writes in an expired session are
// rejected. So are writes that the client has already acknowledged, because the group can no longer
// determine whether they are retries.
//
// Memory is bounded by maxSessions, by maxOutcomes per session, by maxOutcomesTotal, and by the
// byte budgets in replies.go. If a result has been evicted because of one of these limits, a retry
// of that write is rejected rather than executed again.
type Sessions struct {
	byID map[[16]byte]*session
	last *session // most recently used session, or nil
	// lowWatermark is the latest creation time of any session that has been evicted. An unknown
	// session that was created at or before this time may have been evicted, so its writes are
	// rejected.
	lowWatermark int64
	// purgedAt is the log time at which expired sessions were last removed. After a clock jump, it
	// is set to a future time to postpone the next purge.
	purgedAt int64
	outcomes int   // number of outcomes across all sessions
	extras   int64 // number of outcomes with a non-nil extra
	capacity int   // total capacity of all outcomes slices
	replyBudget
	// recording is the outcome that is being recorded between begin and end. It belongs to the
	// session in the field "last". sink is the caller's callback, to which its results are
	// forwarded.
	recording *outcome
	sink      command.Sink
}

// session holds the unacknowledged outcomes of one client session.
type session struct {
	id      [16]byte
	created int64
	acked   uint64
	// outcomes[head:] holds the outcomes with sequence numbers above acked, sorted by seq. The
	// elements before head are unused. Most writes arrive and are acknowledged in order, so the
	// slice behaves like a queue.
	outcomes []outcome
	head     int
	stored   [sizeClasses]int64 // total size of the replies in outcomes, in bytes
}

// outcome holds the results of one write, which has one result per op.
type outcome struct {
	seq uint64
	at  int64 // log time of the write
	// first is the result of the first op. It is stored inline, because most writes have only one.
	first result
	n     int    // number of results
	extra *extra // nil if there is at most one result and it has no value
}

// extra holds the parts of an outcome that most writes do not need.
type extra struct {
	more   []result // results of the ops after the first
	values [][]byte // indexed by op; may be shorter than the number of ops
	// These fields save two allocations for a single short value, such as the reply to HSET.
	valuesSpace [1][]byte
	firstSpace  [8]byte
}

// result is a command.Result without its value.
type result struct {
	version   uint64
	int       int64
	expireAt  int64
	status    wire.Status
	kind      command.ResultKind
	discarded bool // set if the value has been discarded
}

const (
	maxSessions      = 1 << 16
	maxOutcomes      = 4096
	maxOutcomesTotal = 1 << 17
	// reservedResults caps the number of results preallocated for a write, whose op count has not
	// been validated yet.
	reservedResults   = 1024
	purgeEveryMs      = 60_000
	clockJumpMs       = 120_000 // a larger advance of the log time counts as a clock jump
	clockJumpSessions = 1024    // see clockJump
)

var lifetimeMs = command.SessionLifetime.Milliseconds()

// NewSessions returns an empty Sessions.
func NewSessions() *Sessions { return &Sessions{byID: make(map[[16]byte]*session)} }

// Len returns the number of sessions.
func (s *Sessions) Len() int { return len(s.byID) }

// begin starts a write of count ops whose entry has the given log time. If the write is new,
// execute is true, and the caller must apply it with the returned sink and then call end. Otherwise
// begin has already replied to sink, which may be nil. That reply is the stored results,
// SessionExpired, or Busy if the write's predecessor was not executed.
func (s *Sessions) begin(
	id command.Session, timestamp int64, count int, sink command.Sink,
) (record command.Sink, execute bool) {
	s.purge(timestamp)
	created := id.CreatedAt()
	if !isValid(created, timestamp) || id.Seq == 0 {
		replyExpired(sink, count)
		return nil, false
	}
	ses := s.find(id.ID)
	if ses == nil {
		if created <= s.lowWatermark {
			replyExpired(sink, count)
			return nil, false
		}
		ses = s.create(id.ID, created)
		s.last = ses
	}
	// A write is an orphan if its predecessor was not executed. Check this before processing the
	// acknowledgment, which may remove the predecessor's outcome.
	orphan := id.After != 0 && !ses.mayFollow(id.After)
	s.acknowledge(ses, id.Acked)
	at, found := ses.search(id.Seq)
	switch {
	case found:
		ses.outcomes[at].replay(sink, count)
		return nil, false
	case id.Seq <= ses.acked:
		replyExpired(sink, count)
		return nil, false
	case orphan:
		replyToAll(sink, count, command.Result{Status: wire.Busy, Kind: command.ResultRejected, Orphan: true})
		return nil, false
	}
	// Make space by evicting the oldest outcome, as if the client had acknowledged it. If this
	// write is even older, it now counts as acknowledged too and must be rejected.
	if s.atOutcomeLimit(ses) {
		s.acknowledge(ses, ses.outcomes[ses.head].seq)
		if at, _ = ses.search(id.Seq); id.Seq <= ses.acked {
			replyExpired(sink, count)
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

// isValid reports whether a session with the given creation time accepts writes at the given log
// time. It does not if it has expired, or if it claims to have been created more than one lifetime
// in the future.
func isValid(created, timestamp int64) bool {
	return timestamp < created+lifetimeMs && created <= timestamp+lifetimeMs
}

// atOutcomeLimit reports whether a new write in ses would have to evict the session's oldest
// outcome.
func (s *Sessions) atOutcomeLimit(ses *session) bool {
	return ses.count() >= maxOutcomes || (s.outcomes >= maxOutcomesTotal && ses.count() > 0)
}

// find returns the session with the given ID, or nil if there is none.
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

// count returns the number of stored outcomes.
func (ses *session) count() int { return len(ses.outcomes) - ses.head }

// search returns the position of seq in outcomes, or the position at which to insert it if found is
// false.
func (ses *session) search(seq uint64) (at int, found bool) {
	n := len(ses.outcomes)
	if ses.head == n || ses.outcomes[n-1].seq < seq {
		return n, false // the common case, since writes usually arrive in order
	}
	at, found = slices.BinarySearchFunc(ses.outcomes[ses.head:], seq,
		func(o outcome, seq uint64) int { return cmp.Compare(o.seq, seq) })
	return ses.head + at, found
}

// mayFollow reports whether the write seq is known to have been executed, so that a write naming it
// as its predecessor may run. An acknowledged write does not qualify, because the client may have
// abandoned it. ses may be nil.
func (ses *session) mayFollow(seq uint64) bool {
	if ses == nil {
		return false
	}
	at, found := ses.search(seq)
	if !found {
		return false
	}
	stored, value := ses.outcomes[at].get(0)
	return !stored.discarded && command.MayBeFollowed(&command.Result{Status: stored.status, Bytes: value})
}

// insert adds an empty outcome for seq at a position returned by search.
func (ses *session) insert(at int, seq uint64) *outcome {
	// Reuse the space before head instead of growing a slice that is mostly unused.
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

// Result implements command.Sink. It records the result of one op and forwards it to the caller's
// sink.
func (s *Sessions) Result(i int, r *command.Result) {
	s.recording.keep(r)
	if s.sink != nil {
		s.sink.Result(i, r)
	}
}

// end completes the write that begin started.
func (s *Sessions) end() {
	s.account(s.last, s.recording, 1)
	s.recording = nil
	s.sink = nil
}

// rejectCurrent rejects all count ops of the write that begin started. Busy is temporary, so the
// outcome is removed to let the client retry. Any other status is final and is stored, so that a
// delayed attempt cannot execute the write after all.
func (s *Sessions) rejectCurrent(id command.Session, count int, status wire.Status) {
	if status == wire.Busy {
		at, _ := s.last.search(id.Seq)
		s.last.outcomes = slices.Delete(s.last.outcomes, at, at+1)
		s.outcomes--
	} else {
		s.recording.first = result{status: status, kind: command.ResultRejected}
		s.recording.n = 1
		s.recording.extra = nil
	}
	replyToAll(s.sink, count, command.Result{Status: status, Kind: command.ResultRejected})
	s.recording = nil
	s.sink = nil
}

// create adds a session, first evicting old ones if there are too many.
func (s *Sessions) create(id [16]byte, created int64) *session {
	if len(s.byID) >= maxSessions {
		s.dropOldest()
	}
	ses := &session{id: id, created: created}
	s.byID[id] = ses
	return ses
}

// dropOldest evicts the oldest eighth of the sessions. It sorts them by creation time and ID, so
// that every replica evicts the same ones.
func (s *Sessions) dropOldest() {
	for _, ses := range s.sorted()[:len(s.byID)/8+1] {
		s.lowWatermark = max(s.lowWatermark, ses.created)
		s.drop(ses)
	}
	for _, ses := range s.byID {
		// Also evict sessions that were created at the same time as an evicted one, because
		// lowWatermark cannot distinguish them.
		if ses.created <= s.lowWatermark {
			s.drop(ses)
		}
	}
}

// drop removes a session and all of its outcomes.
func (s *Sessions) drop(ses *session) {
	s.acknowledge(ses, math.MaxUint64)
	s.capacity -= cap(ses.outcomes)
	delete(s.byID, ses.id)
	if s.last == ses {
		s.last = nil
	}
}

// sorted returns the sessions, sorted by creation time and ID.
func (s *Sessions) sorted() []*session {
	return slices.SortedFunc(maps.Values(s.byID), func(a, b *session) int {
		return cmp.Or(cmp.Compare(a.created, b.created), bytes.Compare(a.id[:], b.id[:]))
	})
}

// stepBack handles the log time moving back to now. While the time was too high, purge may have
// removed sessions that are valid again. A write from an unknown session that was created before
// now could therefore be a retry, and must be rejected. Known sessions are not affected.
func (s *Sessions) stepBack(now int64) { s.lowWatermark, s.purgedAt = now+monoclock.Tolerance, now }

// clockJump postpones the next purge by one session lifetime. The jump may have been caused by a
// wrong clock, in which case clients may still retry writes in sessions that appear to have
// expired.
//
// In a mostly idle group, every entry looks like a clock jump. To keep purges from being postponed
// forever, they resume once the group has clockJumpSessions sessions.
func (s *Sessions) clockJump(from, to int64) {
	if postponed := s.purgedAt > from; !postponed || len(s.byID) < clockJumpSessions {
		s.purgedAt = to + lifetimeMs
	}
}

// purge removes expired sessions, at most once per minute of log time.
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

// acknowledge removes a session's outcomes up to and including seq.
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

// keep stores the result of the next op.
func (o *outcome) keep(r *command.Result) {
	o.add(result{status: r.Status, kind: r.Kind, int: r.Int, version: r.Version, expireAt: r.ExpireAt}, r.Bytes)
}

// add appends the result of the next op. It copies value, which may be empty.
func (o *outcome) add(r result, value []byte) {
	if o.extra == nil && (o.n > 0 || len(value) > 0) {
		o.extra = &extra{}
	}
	if o.n == 0 {
		o.first = r
	} else {
		o.extra.more = append(o.extra.more, r)
	}
	if len(value) > 0 {
		// If one op returns a value, most of the others probably do too, so allocate for all of
		// them.
		if o.extra.values == nil {
			o.extra.values = slices.Grow(o.extra.valuesSpace[:0], 1+cap(o.extra.more))
		}
		// Pad values up to index n, since earlier ops may have returned no value.
		o.extra.values = append(o.extra.values, make([][]byte, o.n+1-len(o.extra.values))...)
		var space []byte
		if o.n == 0 {
			space = o.extra.firstSpace[:0]
		}
		o.extra.values[o.n] = append(space, value...)
	}
	o.n++
}

// get returns the result and value of op i.
func (o *outcome) get(i int) (r *result, value []byte) {
	if o.extra != nil && i < len(o.extra.values) {
		value = o.extra.values[i]
	}
	if i == 0 {
		return &o.first, value
	}
	return &o.extra.more[i-1], value
}

// bytes returns the total size of the stored values.
func (o *outcome) bytes() (n int64) {
	if o.extra != nil {
		for _, value := range o.extra.values {
			n += int64(len(value))
		}
	}
	return n
}

// replay sends the stored results to sink, in reply to a retry that consists of count ops.
func (o *outcome) replay(sink command.Sink, count int) {
	if sink == nil {
		return
	}
	if o.first.kind == command.ResultRejected {
		replyToAll(sink, count, command.Result{Status: o.first.status, Kind: o.first.kind})
		return
	}
	// Either dropResults has discarded the results, or the first attempt had a different number of
	// ops.
	if o.n != count {
		replyToAll(sink, count, command.Result{Status: wire.UnknownOutcome})
		return
	}
	for i := range o.n {
		stored, value := o.get(i)
		r := command.Result{
			Status:   stored.status,
			Kind:     stored.kind,
			Int:      stored.int,
			Bytes:    value,
			Version:  stored.version,
			ExpireAt: stored.expireAt,
		}
		if stored.discarded {
			r = command.Result{Status: wire.UnknownOutcome} // executed, but the value is no longer stored
		}
		sink.Result(i, &r)
	}
}

// replyExpired reports SessionExpired for every op in an entry.
func replyExpired(sink command.Sink, count int) {
	replyToAll(sink, count, command.Result{Status: wire.SessionExpired})
}

// replyToAll reports the same result for every op in an entry. sink may be nil.
func replyToAll(sink command.Sink, count int, r command.Result) {
	if sink == nil {
		return
	}
	for i := range count {
		sink.Result(i, &r)
	}
}
