package statemachine

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// The memory of stored replies (docs/decisions/0048). A reply may hold the only copy of a popped
// job, so a write is refused unexecuted if there is no space for its reply. These rules depend
// only on the log, so all replicas decide alike. A
// change of any number here needs a new version of the peer protocol. The limits for a whole node
// come with each entry (command.ReplyBudget).

// sizeClass separates replies by size, so that large ones cannot use up the budget of small ones.
type sizeClass uint8

const (
	tinyReply  sizeClass = iota // there is always space, because the number of replies has a limit
	smallReply                  // up to command.SmallReplyBytes
	largeReply
	sizeClasses
)

const (
	tinyReplyBytes = 64
	// smallBudget is the budget for small replies in a group. One session may use half of it.
	smallBudget = 8 << 20
	// minLargeBudget is the budget for large replies in a group if max-value-bytes is smaller. One
	// session may use a quarter of the budget.
	minLargeBudget = 4 << 20
	// resultBytes is the memory of one result of a batch, without its value.
	resultBytes = 32
	// ProtectedMs is how long a reply stays although other clients need its budget, in log time. A
	// client repeats a write immediately, and a waiting write has 5 s by default.
	ProtectedMs = 4000
	// reclaimEveryMs limits how often a full group searches for replies that it may drop.
	reclaimEveryMs = 100
)

// replyBudget is the part of Sessions that limits the stored replies. All fields except stored and
// node are replicated.
type replyBudget struct {
	node     command.ReplyBudget // of the current entry
	stored   [sizeClasses]int64  // bytes, in all sessions
	maxValue int64               // max-value-bytes of the latest write; 0: no entry had a session
	// since is the log time of the first entry in term. Replies are protected from then on again,
	// because clients could not repeat their writes while there was no leader.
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

// limits returns the budget of a class in bytes. The last reply that is admitted may exceed it.
func (r *replyBudget) limits(class sizeClass) (perSession, total int64) {
	if class == smallReply {
		return smallBudget / 2, smallBudget
	}
	total = max(r.maxValue, minLargeBudget)
	return total / 4, total
}

// nodeLimit returns the limit of the current entry for a class, in bytes. It can be command.NoReplyBudget.
func (r *replyBudget) nodeLimit(class sizeClass) int64 {
	limit := r.node.Large
	if class == smallReply {
		limit = r.node.Small
	}
	return cmp.Or(limit, math.MaxInt64)
}

// batchLimit returns the most bytes that the ops of one entry may return together.
func (r *replyBudget) batchLimit() int64 {
	const framing = 1 << 20
	_, total := r.limits(largeReply)
	return total + framing
}

// account adds the size of a reply to the counters (sign 1), or subtracts it (sign -1).
func (s *Sessions) account(ses *session, o *outcome, sign int64) {
	if o.extra == nil {
		return
	}
	size := o.size()
	ses.stored[classOf(size)] += sign * size
	s.stored[classOf(size)] += sign * size
	s.extras += sign
}

// size returns the memory of a reply beyond that of an outcome without values.
func (o *outcome) size() int64 { return o.bytes() + resultBytes*int64(max(o.n-1, 0)) }

// dropResults drops the results of a write. A retry is still recognized, and gets UnknownOutcome.
func (o *outcome) dropResults() {
	o.one = result{cut: true}
	o.n = 1
	o.extra = nil
}

// canStoreAny reports whether there is space for every reply of a session. It is cheaper than canStore.
func (s *Sessions) canStoreAny(ses *session) bool {
	for class := smallReply; class < sizeClasses; class++ {
		perSession, total := s.limits(class)
		if ses.stored[class] >= perSession || s.stored[class] >= min(total, s.nodeLimit(class)) {
			return false
		}
	}
	return true
}

// canStore reports whether there is space for a reply of this size to the write id of ses.
func (s *Sessions) canStore(ses *session, id command.Session, bytes int64) bool {
	class := classOf(bytes)
	if class == tinyReply {
		return true
	}
	perSession, total := s.limits(class)
	own := ses.stored[class]
	for i := ses.head; i < len(ses.outcomes) && ses.outcomes[i].seq <= id.Acked; i++ {
		if size := ses.outcomes[i].size(); classOf(size) == class {
			own -= size
		}
	}
	// The client cannot acknowledge later writes before its oldest one, so that one must not wait for them.
	if oldest := id.Seq == max(ses.acked, id.Acked)+1; own >= perSession && !oldest {
		return false
	}
	used := s.stored[class] - ses.stored[class] + own
	// A reply that replaces as many acknowledged bytes needs no more memory.
	if used >= s.nodeLimit(class) && used+bytes > s.stored[class] {
		return false
	}
	return used < total || (class == largeReply && used-s.largestShare(ses, own) < total)
}

// largestShare returns the most bytes of large replies in one session, if ses has own bytes. One
// reply can fill the whole budget of a group. This share does not count, so that a dead client cannot
// block the others.
func (s *Sessions) largestShare(ses *session, own int64) int64 {
	largest := own
	for _, other := range s.byID {
		if other != ses {
			largest = max(largest, other.stored[largeReply])
		}
	}
	return largest
}

// CanStoreReply reports whether the group can store a reply of this size for a write with
// command.AppendOnce. The leader asks before it proposes the entry, which is then always stored. It
// is true for a write that is not new. After false, the next entries may make space.
func (g *Group) CanStoreReply(id command.Session, bytes int, node command.ReplyBudget) bool {
	s := g.sessions
	s.node = node // the next entry sets its own
	id.After = 0  // the predecessor may be in the same entry
	if _, isNew := s.lookup(id, g.appliedTime); !isNew {
		return true
	}
	ses := s.byID[id.ID]
	if ses == nil {
		ses = &session{}
	}
	return s.canStore(ses, id, int64(bytes))
}

// Acknowledgements returns those of acked (command.Session.Acked by ID) that would free a large reply.
// An entry with such a session only acknowledges: its own sequence number counts as used.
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

// NeedsPurge reports whether the group has large replies, and has been idle for so long that only
// an entry without effect would free those of expired sessions. now is in unix ms.
func (g *Group) NeedsPurge(now int64) bool {
	return g.sessions.stored[largeReply] > 0 && now-g.timestamp >= purgeEveryMs
}

// replyStatus returns OK if the reply to the write that begin has started can be stored. The write has count
// operations, whose values have this many bytes together.
func (s *Sessions) replyStatus(id command.Session, count int, bytes int64) wire.Status {
	switch {
	case bytes == 0:
		return wire.OK
	case count > 1 && bytes > s.batchLimit():
		return wire.TooLarge
	case !s.canStore(s.last, id, bytes+resultBytes*int64(count-1)):
		return wire.Busy
	}
	return wire.OK
}

// tick is called before each entry with data. timestamp is its log time.
func (s *Sessions) tick(entry []byte, term uint64, timestamp int64) {
	s.node = command.ReplyBudgetOf(entry)
	if command.HasSessions(entry) || command.HasReplyBudget(entry) {
		s.maxValue = max(s.maxValue, 1)
		if limit, ok := command.ValueLimit(entry); ok {
			s.maxValue = limit
		}
	}
	if s.maxValue == 0 {
		return
	}
	// since is also reset if a wrong clock has moved log time, in either direction.
	if term != s.term || command.HasClockJump(entry) || command.StepsBack(entry) {
		s.term = term
		s.since = timestamp
		s.reclaimedAt = timestamp
	}
	s.purge(timestamp)
	if timestamp-s.since < ProtectedMs {
		return
	}
	// Entries without a session are rare, and must not be skipped.
	if s.node.FewerSessions && !command.HasSessions(entry) {
		s.shrink(timestamp)
	}
	if timestamp-s.reclaimedAt >= reclaimEveryMs {
		s.reclaim(entry, timestamp)
	}
}

// reclaim drops the replies that are no longer protected, of each class that is full.
func (s *Sessions) reclaim(entry []byte, timestamp int64) {
	var full [sizeClasses]bool
	for class := smallReply; class < sizeClasses; class++ {
		_, total := s.limits(class)
		full[class] = s.stored[class] >= total || (s.stored[class] > 0 && s.nodeLimit(class) == command.NoReplyBudget)
	}
	tooMany := s.outcomes >= maxOutcomesTotal*3/4
	needed := full[smallReply] || full[largeReply] || tooMany
	if !needed || checkedByLock(entry) {
		return
	}
	s.reclaimedAt = timestamp
	spared := s.admitsLarge()
	for _, ses := range s.byID {
		if tooMany {
			s.dropOldOutcomes(ses, timestamp)
		}
		for i := ses.head; i < len(ses.outcomes); i++ {
			o := &ses.outcomes[i]
			class := classOf(o.size())
			if full[class] && o.unprotected(timestamp) && !(class == largeReply && spared) {
				s.account(ses, o, -1)
				o.dropResults()
			}
		}
	}
}

// admitsLarge reports whether large replies are still admitted, so that none has to be dropped.
func (s *Sessions) admitsLarge() bool {
	_, total := s.limits(largeReply)
	return s.node.Large != command.NoReplyBudget && s.stored[largeReply]-s.largestShare(nil, 0) < total
}

// unprotected reports whether a reply is no longer protected at this log time.
func (o *outcome) unprotected(timestamp int64) bool {
	return timestamp-o.at >= ProtectedMs || o.at > timestamp
}

// dropOldOutcomes removes the writes of a session that are no longer protected, except its last one.
func (s *Sessions) dropOldOutcomes(ses *session, timestamp int64) {
	for ses.count() > 1 && ses.outcomes[ses.head].unprotected(timestamp) {
		s.acknowledge(ses, ses.outcomes[ses.head].seq)
	}
}

// shrink frees memory of the sessions themselves. If there are many, it drops the idle ones among the
// oldest eighth. Their clients begin new sessions.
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

// Kept is the memory that a replica keeps for clients, in bytes for each kind.
type Kept [4]int64

// The indexes of Kept.
const (
	KeptLarge    = iota // replies above command.SmallReplyBytes
	KeptSmall           // smaller replies
	KeptSessions        // the sessions themselves, and replies of a few bytes
	KeptChanges         // watches and their changes
)

// Kept returns the memory that the group keeps for clients. It can differ between replicas.
func (g *Group) Kept() (k Kept) {
	const sessionBytes, outcomeBytes, extraBytes = 160, 64, 80
	const step = 4 << 10 // so that most writes do not change the number
	s := g.sessions
	k[KeptLarge], k[KeptSmall] = s.stored[largeReply], s.stored[smallReply]
	own := int64(len(s.byID)*sessionBytes+s.capacity*outcomeBytes) + s.extras*extraBytes + s.stored[tinyReply]
	k[KeptSessions] = own / step * step
	if g.watches != nil {
		k[KeptChanges] = int64(g.watches.bytes + g.watches.keyBytes)
	}
	return k
}
