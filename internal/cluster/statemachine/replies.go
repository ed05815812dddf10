package statemachine

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file limits the memory used by the replies that a group stores for retries (see
// docs/design/replication.md). Each client has a session, in which it numbers its writes. The session
// holds an outcome, which contains the reply, for every write that the client has not acknowledged
// yet. A reply may hold the only copy of a popped element, so a write whose reply would not fit is
// rejected with Busy, without being executed.
//
// Replies are divided into size classes, each with a budget per session and per group. A reply is
// normally freed when its client acknowledges it. If a budget is exhausted, reclaim also evicts
// replies, but only those older than ProtectedMs, so that a client has time to retry.
//
// For example, with a 4 MiB budget for large replies, each session may use 1 MiB. A client that
// pops a 2 MiB element is still served, because the last reply may overshoot the budget. Until it
// acknowledges that reply, its later writes with large replies are rejected, while those with small
// replies succeed.
//
// The rules depend only on the log, so that all replicas make the same decisions. Times are
// therefore log times, which come from the timestamps of entries, and node-wide limits are carried
// in each entry (see command.ReplyBudget). For the same reason, changing any constant in this file
// requires a new version of the peer protocol.

// sizeClass groups replies by size. Each class has its own budget, so that large replies cannot
// crowd out small ones.
type sizeClass uint8

const (
	// A tinyReply is always stored, because the limit on the number of replies already bounds the
	// memory of this class.
	tinyReply  sizeClass = iota
	smallReply           // up to command.SmallReplyBytes
	largeReply
	sizeClasses
)

const (
	tinyReplyBytes = 64
	// smallBudget is a group's budget for small replies, in bytes. A single session may use half of
	// it.
	smallBudget = 8 << 20
	// minLargeBudget is the lower bound on a group's budget for large replies, which is otherwise
	// max-value-bytes. A single session may use a quarter of that budget.
	minLargeBudget = 4 << 20
	// resultBytes is the memory used by one result of a multi-op write, excluding its value.
	resultBytes = 32
	// ProtectedMs is how long, in log time, a reply is protected from eviction when other clients
	// need the space. Clients retry immediately, while a write that is waiting for space has 5
	// seconds by default.
	ProtectedMs = 4000
	// reclaimEveryMs is the minimum interval at which a group whose budget is exhausted scans for
	// replies to evict.
	reclaimEveryMs = 100
)

// replyBudget is the part of Sessions that limits the memory of stored replies. All of its fields
// except stored and node are replicated.
type replyBudget struct {
	node   command.ReplyBudget // node-wide limits carried by the current entry
	stored [sizeClasses]int64  // bytes stored across all sessions
	// maxValue is the max-value-bytes setting carried by the latest write, or 0 if no entry has had
	// a session yet.
	maxValue int64
	// term is the Raft term of the latest entry, and since is the log time of that term's first
	// entry. The protection period of every reply restarts at that time, because clients could not
	// retry while there was no leader.
	term        uint64
	since       int64
	reclaimedAt int64
}

func classOf(bytes int64) sizeClass {
	switch {
	case bytes <= tinyReplyBytes:
		return tinyReply
	case bytes <= command.SmallReplyBytes:
		return smallReply
	}
	return largeReply
}

// limits returns the per-session and per-group budgets of a size class, in bytes. The last reply to
// be admitted may overshoot them.
func (r *replyBudget) limits(class sizeClass) (perSession, total int64) {
	if class == smallReply {
		return smallBudget / 2, smallBudget
	}
	total = max(r.maxValue, minLargeBudget)
	return total / 4, total
}

// nodeLimit returns the node-wide limit, in bytes, that the current entry sets for a size class.
// The result may be command.BudgetExhausted.
func (r *replyBudget) nodeLimit(class sizeClass) int64 {
	limit := r.node.Large
	if class == smallReply {
		limit = r.node.Small
	}
	// Zero means that the entry sets no limit, whereas BudgetExhausted leaves no space at all.
	return cmp.Or(limit, math.MaxInt64)
}

// entryReplyLimit returns the maximum number of bytes that the ops in one entry may return in
// total.
func (r *replyBudget) entryReplyLimit() int64 {
	const framing = 1 << 20
	_, total := r.limits(largeReply)
	return total + framing
}

// account adds the size of a reply to the counters if sign is 1, or subtracts it if sign is -1.
func (s *Sessions) account(ses *session, o *outcome, sign int64) {
	if o.extra == nil {
		return
	}
	size := o.size()
	ses.stored[classOf(size)] += sign * size
	s.stored[classOf(size)] += sign * size
	s.extras += sign
}

// size returns the memory that a reply uses in addition to the outcome struct itself.
func (o *outcome) size() int64 { return o.bytes() + resultBytes*int64(max(o.n-1, 0)) }

// dropResults discards the results of a write but keeps its outcome, so that a retry is still
// recognized and receives UnknownOutcome.
func (o *outcome) dropResults() {
	o.first = result{discarded: true}
	o.n = 1
	o.extra = nil
}

// canStoreAny reports whether a reply of any size could be stored for ses. It is a cheaper and more
// conservative check than canStore.
func (s *Sessions) canStoreAny(ses *session) bool {
	for class := smallReply; class < sizeClasses; class++ {
		perSession, total := s.limits(class)
		if ses.stored[class] >= perSession || s.stored[class] >= min(total, s.nodeLimit(class)) {
			return false
		}
	}
	return true
}

// canStore reports whether there is space to store a reply of the given size for the write id in
// session ses. Replies that the write acknowledges count as free space.
func (s *Sessions) canStore(ses *session, id command.Session, bytes int64) bool {
	class := classOf(bytes)
	if class == tinyReply {
		return true
	}
	perSession, total := s.limits(class)
	sessionUsed := ses.stored[class]
	for i := ses.head; i < len(ses.outcomes) && ses.outcomes[i].seq <= id.Acked; i++ {
		if size := ses.outcomes[i].size(); classOf(size) == class {
			sessionUsed -= size
		}
	}
	// The session's oldest outstanding write is exempt from the per-session limit. The client
	// cannot acknowledge later writes until that one has completed, so it would wait forever.
	if oldest := id.Seq == max(ses.acked, id.Acked)+1; sessionUsed >= perSession && !oldest {
		return false
	}
	used := s.stored[class] - ses.stored[class] + sessionUsed
	// At the node's limit, still admit a reply that is no larger than the replies that its write
	// acknowledges.
	if used >= s.nodeLimit(class) && used+bytes > s.stored[class] {
		return false
	}
	return used < total || (class == largeReply && used-s.largestShare(ses, sessionUsed) < total)
}

// largestShare returns the largest number of bytes that any one session uses for large replies,
// assuming that ses uses own bytes. Callers exclude this share from the group's total. A single
// reply can fill the whole budget, so one dead client could otherwise block all the others.
func (s *Sessions) largestShare(ses *session, own int64) int64 {
	largest := own
	for _, other := range s.byID {
		if other != ses {
			largest = max(largest, other.stored[largeReply])
		}
	}
	return largest
}

// CanStoreReply reports whether the group can store a reply of the given size for a write that will
// be added with command.AppendOnce. The leader must check before proposing the entry, because the
// replies in such an entry are stored unconditionally. The result is always true for a write that
// is not new. A false result is temporary, since later entries may free up space.
func (g *Group) CanStoreReply(id command.Session, bytes int, node command.ReplyBudget) bool {
	s := g.sessions
	// The other replicas do not know this budget, so the next entry must not see it.
	defer func(applied command.ReplyBudget) { s.node = applied }(s.node)
	s.node = node
	id.After = 0 // the predecessor may be in the same entry
	if _, isNew := s.lookup(id, g.appliedTime); !isNew {
		return true
	}
	ses := s.byID[id.ID]
	if ses == nil {
		ses = &session{}
	}
	return s.canStore(ses, id, int64(bytes))
}

// Acknowledgements selects the acknowledgments that would free a large reply. acked maps session
// IDs to their command.Session.Acked values. Each returned session acknowledges its own sequence
// number, so an entry that carries it frees replies without executing anything.
func (g *Group) Acknowledgements(acked map[[16]byte]uint64) (useful []command.Session) {
	for id, seq := range acked {
		ses := g.sessions.byID[id]
		frees := func(o outcome) bool { return o.seq <= seq && classOf(o.size()) == largeReply }
		if ses != nil && ses.stored[largeReply] > 0 && slices.ContainsFunc(ses.outcomes[ses.head:], frees) {
			useful = append(useful, command.Session{ID: id, Seq: seq, Acked: seq})
		}
	}
	slices.SortFunc(useful, func(a, b command.Session) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return useful
}

// NeedsPurge reports whether the group holds large replies and has been idle for a full purge
// interval. Expired sessions are purged only when an entry is applied, so the caller should then
// propose a no-op entry. now is in Unix milliseconds.
func (g *Group) NeedsPurge(now int64) bool {
	return g.sessions.stored[largeReply] > 0 && now-g.timestamp >= purgeEveryMs
}

// replyStatus returns OK if the reply to the write started by begin can be stored, and otherwise
// the status with which to reject the write. The write consists of count ops, which return the
// given number of bytes in total.
func (s *Sessions) replyStatus(id command.Session, count int, bytes int64) wire.Status {
	switch {
	case bytes == 0:
		return wire.OK
	case count > 1 && bytes > s.entryReplyLimit():
		return wire.TooLarge
	case !s.canStore(s.last, id, bytes+resultBytes*int64(count-1)):
		return wire.Busy
	}
	return wire.OK
}

// inUse reports whether the group has ever applied an entry with a session or a reply budget. Until
// it has, tick has nothing to do for other entries.
func (s *Sessions) inUse() bool { return s.maxValue != 0 }

// tick updates the limits from an entry and performs any cleanup that is due. It is called before
// each entry that carries data, with the entry's log time.
func (s *Sessions) tick(entry []byte, term uint64, timestamp int64) {
	s.node = command.ReplyBudget{}
	if command.HasSessions(entry) || command.HasReplyBudget(entry) {
		s.node = command.ReplyBudgetOf(entry)
		// A nonzero maxValue records that sessions are in use, which enables the cleanup below.
		s.maxValue = max(s.maxValue, 1)
		if limit, ok := command.ValueLimit(entry); ok {
			s.maxValue = limit
		}
	}
	if !s.inUse() {
		return
	}
	// Restart the protection period in a new term, and also when a wrong clock has moved the log
	// time in either direction.
	if term != s.term || command.HasClockJump(entry) || command.StepsBack(entry) {
		s.term = term
		s.since = timestamp
		s.reclaimedAt = timestamp
	}
	s.purge(timestamp)
	if timestamp-s.since < ProtectedMs {
		return
	}
	// Entries without a session are rare, so shrink on each of them rather than on an interval.
	if s.node.FewerSessions && !command.HasSessions(entry) {
		s.shrink(timestamp)
	}
	if timestamp-s.reclaimedAt >= reclaimEveryMs {
		s.reclaim(entry, timestamp)
	}
}

// reclaim evicts the unprotected replies in every size class whose budget is exhausted.
func (s *Sessions) reclaim(entry []byte, timestamp int64) {
	var full [sizeClasses]bool
	for class := smallReply; class < sizeClasses; class++ {
		_, total := s.limits(class)
		full[class] = s.stored[class] >= total || (s.stored[class] > 0 && s.nodeLimit(class) == command.BudgetExhausted)
	}
	tooMany := s.outcomes >= maxOutcomesTotal*3/4
	needed := full[smallReply] || full[largeReply] || tooMany
	// Group.Lock has already checked the sessions of such an entry, and an eviction could
	// invalidate that check.
	if !needed || checkedByLock(entry) {
		return
	}
	s.reclaimedAt = timestamp
	keepLarge := s.admitsLarge()
	for _, ses := range s.byID {
		if tooMany {
			s.dropOldOutcomes(ses, timestamp)
		}
		for i := ses.head; i < len(ses.outcomes); i++ {
			o := &ses.outcomes[i]
			class := classOf(o.size())
			if full[class] && o.unprotected(timestamp) && !(class == largeReply && keepLarge) {
				s.account(ses, o, -1)
				o.dropResults()
			}
		}
	}
}

// admitsLarge reports whether new large replies can still be admitted, in which case there is no
// need to evict any.
func (s *Sessions) admitsLarge() bool {
	_, total := s.limits(largeReply)
	return s.node.Large != command.BudgetExhausted && s.stored[largeReply]-s.largestShare(nil, 0) < total
}

// unprotected reports whether the reply may be evicted at the given log time.
func (o *outcome) unprotected(timestamp int64) bool {
	// A reply from the future predates a step back of the clock, and would otherwise be protected
	// for too long.
	return timestamp-o.at >= ProtectedMs || o.at > timestamp
}

// dropOldOutcomes removes a session's unprotected outcomes, oldest first, but always retains the
// latest one.
func (s *Sessions) dropOldOutcomes(ses *session, timestamp int64) {
	for ses.count() > 1 && ses.outcomes[ses.head].unprotected(timestamp) {
		s.acknowledge(ses, ses.outcomes[ses.head].seq)
	}
}

// shrink reduces the memory used by the sessions themselves. If there are many sessions, it also
// evicts the idle ones among the oldest eighth, whose clients will then have to start new sessions.
func (s *Sessions) shrink(timestamp int64) {
	const manySessions = 64
	for _, ses := range s.byID {
		s.dropOldOutcomes(ses, timestamp)
		s.capacity -= cap(ses.outcomes)
		ses.outcomes = append([]outcome(nil), ses.outcomes[ses.head:]...)
		ses.head = 0
		s.capacity += cap(ses.outcomes)
	}
	if len(s.byID) < manySessions || s.outcomes > 2*len(s.byID) {
		return
	}
	protected := func(o outcome) bool { return !o.unprotected(timestamp) }
	for _, ses := range s.sorted()[:len(s.byID)/8] {
		if timestamp-ses.created >= ProtectedMs && !slices.ContainsFunc(ses.outcomes, protected) {
			s.lowWatermark = max(s.lowWatermark, ses.created)
			s.drop(ses)
		}
	}
}

// Kept is the memory that a replica retains on behalf of clients, in bytes, broken down by kind.
type Kept [4]int64

// These constants are the indexes into a Kept.
const (
	KeptLarge    = iota // replies larger than command.SmallReplyBytes
	KeptSmall           // smaller replies
	KeptSessions        // the sessions themselves, and tiny replies
	KeptChanges         // watches and their changes
)

// Kept returns the memory that the group retains on behalf of clients. The result may differ
// between replicas.
func (g *Group) Kept() (k Kept) {
	// These are the approximate sizes in memory of a session, an outcome and an extra.
	const sessionBytes, outcomeBytes, extraBytes = 160, 64, 80
	const step = 4 << 10 // round down, so that most writes do not change the result
	s := g.sessions
	k[KeptLarge], k[KeptSmall] = s.stored[largeReply], s.stored[smallReply]
	overhead := int64(len(s.byID)*sessionBytes+s.capacity*outcomeBytes) + s.extras*extraBytes + s.stored[tinyReply]
	k[KeptSessions] = overhead / step * step
	if g.watches != nil {
		k[KeptChanges] = int64(g.watches.bytes + g.watches.keyBytes)
	}
	return k
}
