package replica

import (
	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// The memory of stored replies (docs/decisions/0048). A reply may hold the only copy of a popped
// job, so a write is refused unexecuted if there is no room for its reply. These rules apply to
// entries with command.KeepReplies. They depend only on the log, so all replicas decide alike. A
// change of any number here needs a new version of the peer protocol.

// sizeClass separates replies by size, so that large ones cannot use up the room of small ones.
type sizeClass uint8

const (
	tinyReply  sizeClass = iota // there is always room, because the number of replies has a limit
	smallReply                  // up to command.SmallReplyBytes
	largeReply
	sizeClasses
)

const (
	tinyReplyBytes = 64
	// smallRoom is the room for small replies in a group. One session may use half of it.
	smallRoom = 8 << 20
	// leastLargeRoom is the room for large replies in a group if max-value-bytes is smaller. One
	// session may use a quarter of the room.
	leastLargeRoom = 4 << 20
	// resultBytes is the memory of one result of a batch, without its value.
	resultBytes = 32
	// protectedMs is how long a reply stays although other clients need its room, in log time. A
	// client repeats a write at once, and a waiting write has 5 s by default.
	protectedMs = 4000
	// reclaimEveryMs limits how often a full group searches for replies that it may drop.
	reclaimEveryMs = 100
)

// replyRoom is the part of Sessions that limits the stored replies. All but held is replicated.
type replyRoom struct {
	held     [sizeClasses]int64 // bytes, in all sessions
	maxValue int64              // max-value-bytes of the latest write; 0: no entry had command.KeepReplies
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

// limits returns the room of a class in bytes. The last reply that is admitted may exceed it.
func (r *replyRoom) limits(class sizeClass) (perSession, total int64) {
	if class == smallReply {
		return smallRoom / 2, smallRoom
	}
	total = max(r.maxValue, leastLargeRoom)
	return total / 4, total
}

// batchLimit returns the most bytes that the ops of one entry may return together.
func (r *replyRoom) batchLimit() int64 {
	const framing = 1 << 20
	_, total := r.limits(largeReply)
	return total + framing
}

// book adds the size of a reply to the counters (sign 1), or subtracts it (sign -1).
func (s *Sessions) book(ses *session, o *outcome, sign int64) {
	if o.extra == nil {
		return
	}
	size := o.size()
	ses.held[classOf(size)] += sign * size
	s.held[classOf(size)] += sign * size
	s.values += sign * o.bytes()
}

// size returns the memory of a reply beyond that of an outcome without values.
func (o *outcome) size() int64 { return o.bytes() + resultBytes*int64(max(o.n-1, 0)) }

// forget drops the results of a write. A retry is still recognized, and gets UnknownOutcome.
func (o *outcome) forget() { o.one, o.n, o.extra = result{cut: true}, 1, nil }

// plenty reports whether there is room for every reply of a session. It is cheaper than admits.
func (s *Sessions) plenty(ses *session) bool {
	for class := smallReply; class < sizeClasses; class++ {
		perSession, total := s.limits(class)
		if ses.held[class] >= perSession || s.held[class] >= total {
			return false
		}
	}
	return true
}

// admits reports whether there is room for a reply of this size to the write id of ses.
func (s *Sessions) admits(ses *session, id command.Session, bytes int64) bool {
	class := classOf(bytes)
	if class == tinyReply {
		return true
	}
	perSession, total := s.limits(class)
	own := ses.held[class]
	for i := ses.head; i < len(ses.outcomes) && ses.outcomes[i].seq <= id.Acked; i++ {
		if size := ses.outcomes[i].size(); classOf(size) == class {
			own -= size
		}
	}
	// The client cannot acknowledge later writes before its oldest one, so that one must not wait for them.
	if oldest := id.Seq == max(ses.acked, id.Acked)+1; own >= perSession && !oldest {
		return false
	}
	used := s.held[class] - ses.held[class] + own
	if used < total || class == smallReply {
		return used < total
	}
	// One reply can fill the whole room. So the largest share does not count: a dead client stalls nobody.
	largest := own
	for _, other := range s.byID {
		if other != ses {
			largest = max(largest, other.held[class])
		}
	}
	return used-largest < total
}

// HasRoom reports whether the group can store a reply of this size for a write with
// command.AppendOnce. The leader asks before it proposes the entry, which is then always stored. It
// is true for a write that is not new. After false, the next entries may make room.
func (g *Group) HasRoom(id command.Session, bytes int) bool {
	s := g.sessions
	if _, isNew := s.look(id, g.appliedStamp); !isNew {
		return true
	}
	ses := s.byID[id.ID]
	if ses == nil {
		ses = &session{}
	}
	return s.admits(ses, id, int64(bytes))
}

// NeedsPurge reports whether the group has large replies, and has been idle for so long that only
// an entry without effect would free those of expired sessions. now is in unix ms.
func (g *Group) NeedsPurge(now int64) bool {
	return g.sessions.held[largeReply] > 0 && now-g.stamp >= purgeEveryMs
}

// refusal returns why the write that begin has started must not be executed, or OK. returned
// computes the size of its reply, which is as expensive as the write.
func (s *Sessions) refusal(id command.Session, count int, returned func() int64) wire.Status {
	if count == 1 && s.plenty(s.last) {
		return wire.OK
	}
	switch bytes := returned(); {
	case bytes == 0:
		return wire.OK
	case count > 1 && bytes > s.batchLimit():
		return wire.TooLarge
	case !s.admits(s.last, id, bytes+resultBytes*int64(count-1)):
		return wire.Busy
	}
	return wire.OK
}

// tick is called before each entry with data. stamp is its log time.
func (s *Sessions) tick(entry []byte, term uint64, stamp int64) {
	if command.KeepsReplies(entry) {
		s.maxValue = max(s.maxValue, 1)
		if limit, ok := command.ValueLimit(entry); ok {
			s.maxValue = limit
		}
	}
	if s.maxValue == 0 {
		return
	}
	// since is also reset if a wrong clock has moved log time, in either direction.
	if term != s.term || command.Leaps(entry) || command.StepsBack(entry) {
		s.term, s.since, s.reclaimedAt = term, stamp, stamp
	}
	s.purge(stamp)
	if stamp-s.since >= protectedMs && stamp-s.reclaimedAt >= reclaimEveryMs {
		s.reclaim(stamp)
	}
}

// reclaim drops the replies that are no longer protected, of each class that is full.
func (s *Sessions) reclaim(stamp int64) {
	var full [sizeClasses]bool
	for class := smallReply; class < sizeClasses; class++ {
		_, total := s.limits(class)
		full[class] = s.held[class] >= total
	}
	tooMany := s.outcomes >= maxOutcomesTotal*3/4
	if !full[smallReply] && !full[largeReply] && !tooMany {
		return
	}
	s.reclaimedAt = stamp
	old := func(o *outcome) bool { return stamp-o.at >= protectedMs || o.at > stamp }
	spared := s.sparedByReclaim()
	for _, ses := range s.byID {
		for tooMany && ses.count() > 1 && old(&ses.outcomes[ses.head]) {
			s.acknowledge(ses, ses.outcomes[ses.head].seq)
		}
		for i := ses.head; i < len(ses.outcomes); i++ {
			o := &ses.outcomes[i]
			class := classOf(o.size())
			if full[class] && old(o) && !(class == largeReply && spared) {
				s.book(ses, o, -1)
				o.forget()
			}
		}
	}
}

// sparedByReclaim reports whether large replies are still admitted, so that none has to be dropped.
func (s *Sessions) sparedByReclaim() bool {
	return s.admits(&session{}, command.Session{}, command.SmallReplyBytes+1)
}

// keepsLarge reports whether the write between begin and end may store a value of any size.
func (s *Sessions) keepsLarge() bool { return s.taking.at != 0 && !mutant.On(mutant.LargeReplyLost) }
