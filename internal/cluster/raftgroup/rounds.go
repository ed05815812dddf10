package raftgroup

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// One message to each node confirms the reads of all groups.
//
// Read rounds confirm that a leader still leads, for ReadIndex. A leader may answer a linearizable read
// only if it was still the leader after the read arrived. Raft checks this with a heartbeat to each voter,
// separately for each group. But a node leads many groups, and their voters are on the same few nodes. So a
// Host sends one question per node and round, for all groups with waiting reads: is your replica in this
// term, and does it follow this leader? One message answers for all groups for which this is true.
//
// The answers prove the same as Raft's heartbeats. A voter that says yes after the round began has not sent
// a vote for a later term. (A vote that it cast a moment ago is not on disk yet, so nobody has received
// it.) Each later leader needs the vote of at least one member of this majority. So when the round began,
// nothing was committed in a later term, and the leader's commit index included everything that was
// committed.
//
// This argument uses no clock. A confirmed round also gives the leader a lease, which does (lease.go).
//
// docs/decisions/0020 has the full argument. The same rounds carry the questions of followers to their
// leaders (follower_reads.go).

// Round is a question to another node, or the answer.
type Round struct {
	Seq    uint64
	Answer bool
	body   []byte // several roundEntry, one after the other
}

// roundEntry is about one group. In a question it means: "you, replica To, are in this term and follow me,
// replica From?" In an answer: "yes, I, replica From, do."
type roundEntry struct {
	group          uint32
	to, from, term uint64
	// These are 0 unless a follower asks. In its question, index is the end of its log. In the answer, they
	// are the leader's commit index and its clock, or 0 for a refusal.
	index uint64
	time  int64
}

// A frame between nodes may hold rounds among the messages of groups:
//
//	length u32, little-endian | 0 | type u8: 252 question, 253 answer | sequence
//	| entries: group | to | from | term | index | time
//
// Numbers are uvarints.
const (
	typeQuestion = 252
	typeAnswer   = 253
	roundHead    = 2
)

func appendRound(dst []byte, seq uint64, answer bool, entries []byte) []byte {
	start := len(dst)
	kind := byte(typeQuestion)
	if answer {
		kind = typeAnswer
	}
	dst = append(dst, 0, 0, 0, 0, 0, kind)
	dst = binary.AppendUvarint(dst, seq)
	dst = append(dst, entries...)
	le.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst
}

func (e *roundEntry) append(dst []byte) []byte {
	return varint.Append(dst, uint64(e.group), e.to, e.from, e.term, e.index, uint64(e.time))
}

// isRound reports whether an encoded message is a round.
func isRound(b []byte) bool {
	return len(b) >= roundHead && b[0] == 0 && (b[1] == typeQuestion || b[1] == typeAnswer)
}

// decodeRound decodes a round. The result points into b.
func decodeRound(b []byte) (*Round, error) {
	d := decoderOf(b[roundHead:])
	q := &Round{Answer: b[1] == typeAnswer, Seq: d.Number()}
	q.body = d.Unread
	for len(d.Unread) > 0 {
		d.roundEntry()
	}
	if d.Failed {
		return nil, fmt.Errorf("%w: a round that is cut off", ErrMessage)
	}
	return q, nil
}

func (d *decoder) roundEntry() roundEntry {
	return roundEntry{
		group: uint32(d.AtMost(math.MaxUint32)), to: d.Number(), from: d.Number(), term: d.Number(),
		index: d.Number(), time: int64(d.Number()),
	}
}

// rounds is the state of a host's read rounds.
type rounds struct {
	newest        uint64
	began         int64 // start time of the newest round
	answered      bool  // at least one node has answered the newest round, or no node was asked
	asking        []*replica
	peers         []peer
	askedAll      uint64 // newest round in which all voters were asked
	allAt         int64  // start time of that round
	ranked        int    // how many nodes have answered that round
	confirmations []byte // buffer for an answer

	overlap   bool  // the network is slow, so a round does not wait for the previous one
	fastUntil int64 // the network counts as fast until this time
	inSameMs  int   // the number of rounds that started at the time began
}

// Limits for overlapping rounds.
const (
	maxRoundsPerMs = 4
	// maxRounds is the number of unanswered rounds that a group keeps track of.
	maxRounds = 64
	// fastForMs is how long the network counts as fast after a round was answered within the millisecond in which
	// it started. It is long because a busy node often delays the answers on a fast network.
	fastForMs = 5000
)

// peer is another node that gets questions or answers.
type peer struct {
	node    ring.NodeID
	entries []byte // entries of the question in the new round
	rank    int    // position among the answers to round askedAll; 0: no answer
	answers []byte // to send in the next Work
	// waits is set if the node has asked as a follower. Its reads wait for entries, so it gets them with
	// the answers, even if it is the spare.
	waits bool
}

// joinNextRound adds the group to the next round.
func (r *replica) joinNextRound() {
	if !r.reads.asking {
		r.reads.asking = true
		r.host.rounds.asking = append(r.host.rounds.asking, r)
	}
}

// beginRound starts a round for the groups with waiting reads. A round is cheaper if more reads share it.
// So the next round starts when the first node has answered the last one: the fastest node sets the pace,
// and a slow or dead node delays nothing. If no node answers, the next round starts after one tick.
//
// On a slow network, that wait would add half a round trip to the average read. There, rounds overlap instead,
// and only their rate is limited.
//
// Once per tick, a round asks all voters. The rounds until the next tick ask only the voters that answered
// fastest, just enough for a majority.
func (h *Host) beginRound(fx *Effects) {
	q := &h.rounds
	if len(q.asking) == 0 || h.RoundPending() {
		return
	}
	q.newest++
	if h.now >= q.allAt+h.o.TickMs {
		q.askedAll = q.newest
		q.allAt = h.now
		q.ranked = 0
		for i := range q.peers {
			q.peers[i].rank = 0
		}
	}
	if q.began != h.now {
		q.inSameMs = 0
	}
	q.inSameMs++
	q.began = h.now
	q.answered = true
	for i := range q.peers {
		q.peers[i].entries = q.peers[i].entries[:0]
	}
	for i, r := range q.asking {
		q.asking[i] = nil
		r.reads.asking = false
		r.askLeader()
		if len(r.reads.unassigned)+len(r.reads.asked) == 0 && !r.lease.renewalDue {
			continue
		}
		r.lease.renewalDue = false
		if h.replicas[r.group] == r && r.role == raft.StateLeader && !r.commitUnknown() {
			r.addQuestions()
		}
	}
	q.asking = q.asking[:0]
	for i := range q.peers {
		if p := &q.peers[i]; len(p.entries) > 0 {
			q.answered = false
			fx.Out[p.node] = appendRound(fx.Out[p.node], q.newest, false, p.entries)
		}
	}
}

// RoundPending reports whether the next round must wait, either for an answer or until Host.WakeAt. More reads can
// arrive in the meantime and share that round.
func (h *Host) RoundPending() bool {
	q := &h.rounds
	if q.overlap {
		return !q.answered && h.now == q.began && q.inSameMs >= maxRoundsPerMs
	}
	return !q.answered && h.now < q.began+h.o.TickMs
}

// addQuestions adds a question for each voter of the group to the new round.
func (r *replica) addQuestions() {
	invariants.Check(r.commit == r.rn.BasicStatus().GetCommit(),
		"a round begins only after all of Raft's messages were processed")
	r.host.counters.ReadRounds++
	r.reads.assignToRound(r)
	q := &r.host.rounds
	last := q.lastRank(r)
	for _, v := range r.conf.nodes {
		if v.id == r.id || !r.conf.votes(v.id) {
			continue
		}
		if p := q.peer(v.node); last == 0 || (p.rank != 0 && p.rank <= last) {
			e := roundEntry{group: r.group, to: v.id, from: r.id, term: r.term}
			p.entries = e.append(p.entries)
		}
	}
	r.completeRounds() // a group with one voter needs no answer
}

// lastRank selects the voters to ask: those that answered in this position or earlier are just enough for
// a majority. 0 selects all voters.
func (q *rounds) lastRank(r *replica) int {
	if r.conf.Joint() || q.newest == q.askedAll {
		return 0
	}
	ranks := make([]int, 0, 8)
	for _, v := range r.conf.nodes {
		if rank := q.peer(v.node).rank; rank != 0 && v.id != r.id && r.conf.votes(v.id) {
			ranks = append(ranks, rank)
		}
	}
	need := len(r.conf.Voters) / 2
	if !r.conf.votes(r.id) {
		need++
	}
	if need == 0 || need > len(ranks) {
		return 0
	}
	slices.Sort(ranks)
	return ranks[need-1]
}

// peer returns the state of a node. The search is linear because there are few nodes.
func (q *rounds) peer(node ring.NodeID) *peer {
	for i := range q.peers {
		if q.peers[i].node == node {
			return &q.peers[i]
		}
	}
	q.peers = append(q.peers, peer{node: node})
	return &q.peers[len(q.peers)-1]
}

// votes reports whether replica id is a voter, in the old or the new configuration.
func (c *Configuration) votes(id uint64) bool {
	return slices.Contains(c.Voters, id) || slices.Contains(c.Outgoing, id)
}

// maxAnswers limits the answers to a node that wait for the next Work. keepAnswers is how much of their
// memory is kept for later.
const (
	maxAnswers  = 4 << 20
	keepAnswers = 64 << 10
)

// receiveRound processes a question or an answer from another node.
func (h *Host) receiveRound(from ring.NodeID, m *Round) {
	if m.Answer {
		h.receiveAnswer(from, m)
		return
	}
	q := &h.rounds
	p := q.peer(from)
	if len(p.answers) > maxAnswers {
		return
	}
	yes := q.confirmations[:0]
	for d := decoderOf(m.body); len(d.Unread) > 0; {
		e := d.roundEntry()
		switch r := h.activeReplica(e.group, e.to); {
		case r == nil:
			continue
		case e.index != 0:
			e.index, e.time = r.answerFollower(&e)
			p.waits = true
		case r.term != e.term || r.lead != e.from:
			continue
		default:
			r.promise()
		}
		e.to, e.from = e.from, e.to
		yes = e.append(yes)
	}
	q.confirmations = yes
	p.answers = appendRound(p.answers, m.Seq, true, yes)
}

// receiveAnswer counts the answer of a node for each group in it.
func (h *Host) receiveAnswer(from ring.NodeID, m *Round) {
	q := &h.rounds
	if m.Seq > q.newest { // not a round of this process
		return
	}
	if m.Seq == q.newest {
		if h.now == q.began {
			q.fastUntil = h.now + fastForMs
		}
		q.overlap = h.now >= q.fastUntil
		q.answered = true
	}
	if p := q.peer(from); m.Seq == q.askedAll && p.rank == 0 {
		q.ranked++
		p.rank = q.ranked
	}
	for d := decoderOf(m.body); len(d.Unread) > 0; {
		e := d.roundEntry()
		switch r := h.activeReplica(e.group, e.to); {
		case r == nil || r.term != e.term || !r.conf.votes(e.from):
		case r.role == raft.StateLeader:
			r.reads.answer(e.from, m.Seq)
			r.completeRounds()
		case r.lead == e.from:
			r.leaderAnswered(m.Seq, &e)
		}
	}
}

// sendAnswers adds the waiting answers to the outgoing messages.
func (h *Host) sendAnswers(fx *Effects) {
	q := &h.rounds
	for i := range q.peers {
		p := &q.peers[i]
		if len(p.answers) == 0 {
			continue
		}
		if p.waits {
			h.spare.release(p.node, h.now, fx)
		}
		fx.add(p.node, p.answers)
		p.answers = p.answers[:0]
		p.waits = false
		if cap(p.answers) > keepAnswers {
			p.answers = nil
			q.confirmations = nil
		}
	}
}

// inRound is a set of reads of one group that wait for the answers to a round.
type inRound struct {
	seq     uint64
	index   uint64 // commit index when the round began
	began   Instant
	since   int64 // arrival of the oldest read
	readers []Waiter
}

type roundAnswer struct {
	id, seq uint64
}

// assignToRound adds the new reads to the round that begins. If too many rounds are unanswered, the
// reads of the last one move to the new round: a later round confirms them too.
func (q *readQueue) assignToRound(r *replica) {
	h := r.host
	in := inRound{seq: h.rounds.newest, index: r.commit, began: h.instant(), since: h.now, readers: q.unassigned}
	if len(q.unassigned) > 0 {
		in.since = q.since
	}
	q.unassigned = q.spare
	q.spare = nil
	if n := len(q.asked); n == maxRounds {
		last := &q.asked[n-1]
		in.since = min(in.since, last.since)
		in.readers = append(last.readers, in.readers...)
		*last = inRound{}
		q.asked = q.asked[:n-1]
	}
	q.asked = append(q.asked, in)
}

// answer records that voter id has answered round seq with yes.
func (q *readQueue) answer(id, seq uint64) {
	for i := range q.answers {
		if a := &q.answers[i]; a.id == id {
			a.seq = max(a.seq, seq)
			return
		}
	}
	q.answers = append(q.answers, roundAnswer{id, seq})
}

// completeRounds completes the newest round that a majority has confirmed, and all rounds before
// it: a leader that still led after a later round began also led after the earlier ones.
func (r *replica) completeRounds() {
	q := &r.reads
	for n := len(q.asked); n > 0; n-- {
		confirms := func(id uint64) bool { // the answer to a later round counts, too
			return id == r.id ||
				slices.ContainsFunc(q.answers, func(a roundAnswer) bool { return a.id == id && a.seq >= q.asked[n-1].seq })
		}
		if !r.conf.isQuorum(confirms) {
			continue
		}
		r.takeLease(q.asked[n-1].began)
		for _, round := range q.asked[:n] {
			r.host.counters.ReadRoundsOK++
			r.confirmed(round.index, round.began, round.readers)
			q.recycle(round.readers)
		}
		q.asked = slices.Delete(q.asked, 0, n)
		return
	}
}

// keepReaders limits the slice that recycle keeps for reuse.
const keepReaders = 1024

// recycle stores the slice of completed reads for reuse.
func (q *readQueue) recycle(done []Waiter) {
	clear(done)
	if q.spare == nil && cap(done) <= keepReaders {
		q.spare = done[:0]
	}
}
