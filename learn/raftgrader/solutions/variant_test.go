package solutions

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/raft"
)

// variant selects a version of the second solution to steps 11 to 13, a Raft implementation that
// exists to test the grader. Its value names either one mistake to inject or an alternative design
// choice that is also correct. Each part stores the variant in its "is" field and compares it with
// these names, so a branch guarded by `is != "..."` is the normal behavior.
//
// The second solution differs from the reference solution wherever the rules allow. Its timers
// count up, it replies to stale messages, it moves back one entry at a time after a rejection, it
// sends entries only on a timer, and it saves the whole log in each record.
type variant string

// parts returns the variant's parts for all steps up to and including the given one.
func (v variant) parts(step int) raft.Parts {
	// Before step 17, the parts count majorities themselves, which verifies that using Core.Quorum
	// is optional.
	usesQuorum := func(part int) bool { return step == 17 && string(v) != fmt.Sprint("counts all nodes in step ", part) }
	parts := raft.Parts{Election: func(core *raft.Core) raft.Election {
		e := &election{Core: core, is: v, usesQuorum: usesQuorum(11)}
		if v != "starts without a timeout" {
			e.reset()
		}
		return e
	}}
	if step >= 12 {
		parts.Replication = func(core *raft.Core) raft.Replication {
			return &replication{
				Core: core, is: v, usesQuorum: usesQuorum(12),
				next: make([]int, core.Nodes+1), match: make([]int, core.Nodes+1),
			}
		}
	}
	if step >= 13 {
		parts.Storage = func() raft.Storage { return &storage{is: v} }
		parts.Reads = func(core *raft.Core, propose func(raft.Command)) raft.Reads {
			return &reads{Core: core, is: v, usesQuorum: usesQuorum(13), propose: propose}
		}
		parts.Sessions = func() raft.Sessions { return &sessions{v, map[uint64]map[int]protocol.Reply{}} }
	}
	if step >= 16 {
		parts.Snapshots = v.newSnapshots()
	}
	if step >= 17 {
		parts.Membership = func(core *raft.Core, propose func(raft.Command)) raft.Membership {
			return &membership{Core: core, is: v, propose: propose}
		}
	}
	return parts
}

func broadcast(core *raft.Core, m raft.Message) {
	for _, m.To = range core.Peers() {
		core.Send(m)
	}
}

// election implements leader election (step 11). Like the other parts, it embeds the node's shared
// Raft state, and the node calls its Tick method once per unit of time and its Step method for
// every message. usesQuorum makes it call Core.Quorum, which knows about membership changes,
// instead of counting a majority of all nodes.
type election struct {
	*raft.Core
	is               variant
	usesQuorum       bool
	elapsed, timeout int
	voters           []int
}

func (e *election) reset() {
	e.elapsed = 0
	random := e.Rand.IntN(raft.ElectionTicks)
	switch e.is {
	case "has a fixed timeout":
		e.timeout = raft.ElectionTicks
	case "chooses its timeout only once":
		// cmp.Or keeps the existing timeout unless it is still 0.
		e.timeout = cmp.Or(e.timeout, raft.ElectionTicks+random)
	case "has timeouts that are too short":
		e.timeout = raft.ElectionTicks/2 + random
	case "has timeouts that are too long":
		e.timeout = raft.ElectionTicks + random*3/2
	case "has only three different timeouts":
		e.timeout = raft.ElectionTicks + random%3*4
	default:
		e.timeout = raft.ElectionTicks + random
	}
}

// resetsOn reports whether this variant resets its election timer on receiving m, in addition to
// the usual cases.
func (e *election) resetsOn(m raft.Message) bool {
	switch e.is {
	case "resets its timer when it denies a vote":
		return m.Kind == raft.VoteRequest && m.Term >= e.Term
	case "resets its timer on any newer term":
		return m.Term > e.Term
	case "resets its timer when it stops being a candidate":
		return m.Term > e.Term && e.Role == raft.Candidate
	case "resets its timer on a reply":
		return m.Kind == raft.VoteReply && m.Term == e.Term
	case "resets its timer for a stale leader":
		return m.Kind == raft.Heartbeat
	case "resets its timer on any message from its leader":
		return m.From == e.Leader && m.Term == e.Term
	}
	return false
}

func (e *election) Tick() {
	e.elapsed++
	if e.is == "asks for votes again" && e.Role == raft.Candidate && e.elapsed == raft.ElectionTicks/2 {
		e.askForVotes()
	}
	if e.Role == raft.Leader && e.is != "times out as a leader" {
		if e.elapsed >= raft.HeartbeatTicks && e.is != "sends no heartbeats" {
			e.elapsed = 0
			broadcast(e.Core, raft.Message{Kind: raft.Heartbeat})
		}
		return
	}
	if e.Role == raft.Leader {
		broadcast(e.Core, raft.Message{Kind: raft.Heartbeat})
	}
	if e.elapsed <= e.timeout || (e.is == "campaigns only once" && e.Role == raft.Candidate) {
		return
	}
	e.campaign()
}

func (e *election) campaign() {
	if e.is != "does not reset its timer when it campaigns" {
		e.reset()
	}
	e.Term++
	if e.is == "skips a term" {
		e.Term++
	}
	if e.is != "campaigns as a follower" {
		e.Role = raft.Candidate
	}
	if e.is != "keeps its leader when it campaigns" {
		e.Leader = 0
	}
	if e.is != "does not vote for itself" {
		e.Vote = e.ID
	}
	if e.is != "keeps the votes from its last election" {
		e.voters = nil
	}
	e.askForVotes()
}

func (e *election) askForVotes() {
	request := raft.Message{Kind: raft.VoteRequest, LastIndex: e.LastIndex(), LastTerm: e.Log[e.LastIndex()].Term}
	if e.is == "sends its term as the last term" {
		request.LastTerm = e.Term
	}
	for _, request.To = range e.Peers() {
		if request.To <= 3 || e.is != "asks only the first three nodes" {
			e.Send(request)
		}
	}
}

func (e *election) Step(m raft.Message) {
	if e.Role != raft.Leader && e.resetsOn(m) {
		e.reset()
	}
	// Heartbeat is the last of the message kinds that step 11 introduces.
	if e.is == "ignores message kinds from later steps" && m.Kind > raft.Heartbeat {
		return
	}
	if e.is == "adopts an older term" {
		e.Term = min(e.Term, m.Term)
	}
	ignoresTerm := e.is == "ignores the term of a reply" && m.Kind == raft.VoteReply
	if m.Term > e.Term && !ignoresTerm {
		wasLeader := e.Role == raft.Leader
		e.Term = m.Term
		if e.is != "stays the leader in a newer term" || e.Role != raft.Leader {
			e.Role = raft.Follower
		}
		if e.is != "keeps the old leader" {
			e.Leader = 0
		}
		if e.is != "keeps its vote in a new term" {
			e.Vote = 0
		}
		if wasLeader && e.is == "does not reset its timer when it steps down" {
			e.timeout = raft.HeartbeatTicks // as if heartbeats and elections shared one timer
		} else if wasLeader {
			e.reset()
		}
		if e.is == "drops the message that brings a newer term" {
			return
		}
	}
	current := m.Term == e.Term
	rejected := current && m.Kind == raft.VoteReply && !m.OK
	switch {
	case rejected && e.Role == raft.Leader && e.is == "steps down on a late rejection":
		e.Role = raft.Follower
		e.Leader = 0
		e.reset()
	case rejected && e.Role == raft.Candidate && e.is == "campaigns again after a rejection":
		e.campaign()
	case m.Kind == raft.VoteRequest:
		canVote := e.Vote == 0 || e.is == "votes twice"
		granted := current && canVote && e.upToDate(m)
		if granted {
			e.Vote = m.From
		}
		if granted && e.is != "does not reset its timer when it votes" {
			e.reset()
		}
		e.Send(raft.Message{Kind: raft.VoteReply, To: m.From, OK: granted})
	case m.Kind == raft.VoteReply && e.Role == raft.Candidate && (current || e.is == "counts votes "+
		"from an older term"):
		isNew := !slices.Contains(e.voters, m.From) || e.is == "counts a vote twice"
		if isNew && (m.OK || e.is == "counts rejections as votes") {
			e.voters = append(e.voters, m.From)
		}
		// voters lists only peers, so add the candidate's own vote.
		votes := len(e.voters) + 1
		if e.is == "does not count its own vote" {
			votes--
		}
		hasWon := 2*votes > e.Nodes || (e.is == "treats half as a majority" && 2*votes == e.Nodes)
		if e.usesQuorum {
			hasWon = e.Quorum(raft.NewSet(append(e.voters, e.ID)...).Has)
		}
		if hasWon {
			e.Role = raft.Leader
			if e.is != "does not name itself as the leader" {
				e.Leader = e.ID
			}
		}
	case (m.Kind == raft.Heartbeat || m.Kind == raft.Append) && (current || e.is == "follows a stale leader"):
		if e.is != "stays a candidate" {
			e.Role = raft.Follower
		}
		if e.is != "does not record the leader" {
			e.Leader = m.From
		}
		if e.is == "clears its vote on a heartbeat" {
			e.Vote = 0
		}
		if e.is != "does not reset its timer" {
			e.reset()
		}
	}
}

func (e *election) upToDate(m raft.Message) bool {
	index := e.LastIndex()
	term := e.Log[e.LastIndex()].Term
	switch e.is {
	case "compares only the length of logs":
		return (m.LastIndex >= index && (m.LastTerm >= term || m.LastIndex > index)) || m.LastTerm > term
	case "requires both a later term and a longer log":
		return m.LastTerm >= term && m.LastIndex >= index
	case "compares only the last terms":
		return m.LastTerm >= term
	}
	return slices.Compare([]int{m.LastTerm, m.LastIndex}, []int{term, index}) >= 0
}

// replication implements log replication (step 12). next and match are indexed by node ID, and
// correspond to nextIndex and matchIndex in the Raft paper. The node calls Lead when it has won an
// election.
type replication struct {
	*raft.Core
	is          variant
	usesQuorum  bool
	next, match []int
	ticks       int
}

func (r *replication) Lead() {
	if r.is == "drops uncommitted entries when elected" {
		r.Log = r.Log[:r.Commit+1]
	}
	for id := range r.next {
		r.next[id] = len(r.Log)
		if r.is == "assumes that followers have empty logs" {
			r.next[id] = 1
		}
		if r.is != "keeps match indexes from its last term" {
			r.match[id] = 0
		}
	}
	if r.is == "appends an empty entry when elected" {
		r.Propose(raft.Command{})
	}
}

func (r *replication) Propose(command raft.Command) {
	r.Log = append(r.Log, raft.Entry{Term: r.Term, Command: command})
	if r.is == "appends an entry without its term" {
		r.Log[r.LastIndex()].Term = 0
	}
	if r.is == "commits without waiting" {
		r.Commit = r.LastIndex()
	}
}

func (r *replication) Tick() {
	r.ticks++
	if r.Role != raft.Leader || r.ticks%raft.HeartbeatTicks != 0 {
		return
	}
	if r.is == "sends too rarely" && r.ticks%(3*raft.HeartbeatTicks) != 0 {
		return
	}
	if r.is == "commits only on its timer" {
		r.commit()
	}
	for _, peer := range r.Peers() {
		prev := r.next[peer] - 1
		entries := r.Log[prev+1:]
		if r.is != "sends any number of entries" {
			entries = entries[:min(len(entries), 5)]
		}
		if len(entries) == 0 && r.is == "sends only when it has entries" {
			continue
		}
		r.Send(raft.Message{
			Kind: raft.Append, To: peer, PrevIndex: prev, PrevTerm: r.Log[prev].Term,
			Entries: entries, Commit: r.Commit,
		})
	}
}

func (r *replication) Step(m raft.Message) {
	current := m.Term == r.Term
	if m.Kind == raft.Append {
		if r.is == "stores only the first entry" {
			m.Entries = m.Entries[:min(1, len(m.Entries))]
		}
		reply := raft.Message{Kind: raft.AppendReply, To: m.From, Index: m.PrevIndex}
		if (current || r.is == "accepts entries from a stale leader") && r.accept(m) {
			reply.OK = true
			reply.Index = m.PrevIndex + len(m.Entries)
			if r.is == "confirms its whole log" {
				reply.Index = r.LastIndex()
			}
		}
		r.Send(reply)
	}
	current = current || r.is == "counts a reply from an older term"
	if m.Kind != raft.AppendReply || !current || r.Role != raft.Leader {
		return
	}
	if !m.OK {
		if r.is == "moves back past the placeholder" {
			r.next[m.From]--
			// A rejection echoes the Append's PrevIndex. Move back only if it refers to the current
			// attempt, so that duplicates have no effect.
		} else if m.Index == r.next[m.From]-1 && r.is != "never decrements the next index" {
			r.next[m.From] = max(1, m.Index)
		}
		return
	}
	r.match[m.From] = max(r.match[m.From], m.Index)
	if r.is == "assumes that a reply covers its whole log" {
		r.match[m.From] = r.LastIndex()
	}
	r.next[m.From] = min(r.match[m.From]+1, len(r.Log))
	if last := r.LastIndex(); r.is == "responds to every confirmation" {
		r.Send(raft.Message{Kind: raft.Append, To: m.From, PrevIndex: last, PrevTerm: r.Log[last].Term})
	}
	if r.is != "commits only on its timer" {
		r.commit()
	}
}

func (r *replication) commit() {
	if r.is != "does not count its own copy" {
		r.match[r.ID] = r.LastIndex()
	}
	// With the match indexes in ascending order, the one at position (Nodes-1)/2 is the highest
	// index that a majority has reached. match[0] is unused, because IDs start at 1.
	index := slices.Sorted(slices.Values(r.match[1:]))[(r.Nodes-1)/2]
	if r.is == "commits with half of the nodes" {
		index = slices.Sorted(slices.Values(r.match[1:]))[r.Nodes/2]
	}
	if r.is == "waits for all copies" {
		index = slices.Min(r.match[1:])
	}
	if r.usesQuorum {
		index = r.LastIndex()
		for index > 0 && !r.Quorum(func(id int) bool { return r.match[id] >= index }) {
			index--
		}
	}
	index = min(index, r.LastIndex())
	if r.Log[index].Term == r.Term || r.is == "counts copies of an old entry" {
		r.Commit = max(r.Commit, index)
	}
}

func (r *replication) accept(m raft.Message) bool {
	if m.PrevIndex >= len(r.Log) && r.is != "looks past the end of its log" {
		return false
	}
	if r.Log[m.PrevIndex].Term != m.PrevTerm && r.is != "does not check the previous term" {
		r.Log = r.Log[:m.PrevIndex]
		return false
	}
	index := m.PrevIndex + 1
	entries := m.Entries
	// Skip the entries that the log already has, so that a delayed message does not truncate it.
	for len(entries) > 0 && index < len(r.Log) && (r.Log[index] == entries[0] || r.is == "keeps conflicting entries") {
		index++
		entries = entries[1:]
	}
	if r.is == "appends a duplicate again" {
		r.Log = append(r.Log, m.Entries...)
	} else if r.is == "keeps the entries after a conflict" {
		overwritten := copy(r.Log[index:], entries)
		r.Log = append(r.Log, entries[overwritten:]...)
	} else if len(entries) > 0 || r.is == "truncates on every message" {
		r.Log = append(r.Log[:index], entries...)
	}
	switch r.is {
	case "commits its whole log":
		r.Commit = max(r.Commit, min(m.Commit, r.LastIndex()))
	case "commits only on an empty Append":
		if len(m.Entries) == 0 {
			r.Commit = max(r.Commit, min(m.Commit, m.PrevIndex))
		}
	case "lets its commit index decrease":
		r.Commit = min(m.Commit, m.PrevIndex+len(m.Entries))
	default:
		r.Commit = max(r.Commit, min(m.Commit, m.PrevIndex+len(m.Entries)))
	}
	return true
}

// storage decides what the node writes to disk (step 13). Changes returns a record, and whether it
// must be saved. Every record holds the complete state, so Recover needs only the last one.
type storage struct {
	is   variant
	last raft.Record
}

func (s *storage) Recover(records []raft.Record) raft.State {
	s.last.Entries = []raft.Entry{{}}
	if len(records) > 0 {
		s.last = records[len(records)-1]
	}
	if s.is == "recovers the log without copying it" {
		return raft.State{Term: s.last.Term, Vote: s.last.Vote, Log: s.last.Entries}
	}
	return raft.State{Term: s.last.Term, Vote: s.last.Vote, Log: slices.Clone(s.last.Entries)}
}

func (s *storage) Changes(state raft.State) (raft.Record, bool) {
	newTerm := state.Term != s.last.Term && s.is != "saves only votes and entries"
	newVote := state.Vote != s.last.Vote && s.is != "saves a vote only with a new term"
	newLog := !slices.Equal(state.Log, s.last.Entries)
	if s.is == "saves a log only when its length changes" {
		newLog = len(state.Log) != len(s.last.Entries)
	}
	s.last.Term = state.Term
	s.last.Vote = state.Vote
	if newLog {
		s.last.Entries = slices.Clone(state.Log)
	}
	record := s.last
	if s.is == "does not save its vote" {
		record.Vote = 0
	}
	if s.is == "remembers the log without copying it" {
		s.last.Entries = state.Log
	}
	return record, newTerm || newVote || newLog || s.is == "saves after every step"
}

// reads decides when a leader may serve a read (step 13). Start broadcasts a Confirm message with
// the read's ID as its round number. Ready returns that ID once a majority has replied and the
// leader has committed an entry from its own term.
type reads struct {
	*raft.Core
	is         variant
	usesQuorum bool
	propose    func(raft.Command)
	confirmed  map[int][]int // the followers that have confirmed each read
	ticks      int
}

func (r *reads) Lead() {
	r.confirmed = map[int][]int{}
	if r.is != "waits for a client's write" && r.is != "waits for a write to commit an inherited configuration" {
		r.propose(raft.Command{})
	}
}

func (r *reads) Start(id int) {
	r.confirmed[id] = nil
	broadcast(r.Core, raft.Message{Kind: raft.Confirm, Round: id})
}

func (r *reads) Tick() {
	r.ticks++
	if r.Role != raft.Leader || r.ticks%raft.HeartbeatTicks != 0 || r.is == "sends Confirm only once" {
		return
	}
	var ids []int
	for id := range r.confirmed {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	for _, id := range ids {
		broadcast(r.Core, raft.Message{Kind: raft.Confirm, Round: id})
	}
}

func (r *reads) Step(m raft.Message) {
	if m.Kind == raft.Confirm && (m.Term == r.Term || r.is == "replies to an old Confirm") {
		r.Send(raft.Message{Kind: raft.ConfirmReply, To: m.From, Round: m.Round})
	}
	current := m.Term == r.Term || r.is == "counts a confirmation from an older term"
	if !current || m.Kind != raft.ConfirmReply {
		return
	}
	for id, followers := range r.confirmed {
		isNew := !slices.Contains(followers, m.From) || r.is == "counts a confirmation twice"
		if isNew && (id == m.Round || r.is == "accepts an earlier round") {
			r.confirmed[id] = append(followers, m.From)
		}
	}
}

func (r *reads) Ready() (ids []int) {
	if r.Log[r.Commit].Term != r.Term && r.is != "reads before its first commit" {
		return nil
	}
	for id, followers := range r.confirmed {
		if r.is == "waits for all confirmations" && len(followers) < r.Nodes-1 {
			continue
		}
		// Together with the leader itself, Nodes/2 followers form a majority.
		isConfirmed := len(followers) >= r.Nodes/2
		if r.usesQuorum {
			isConfirmed = r.Quorum(raft.NewSet(append(followers, r.ID)...).Has)
		}
		if isConfirmed || r.is == "reads without a quorum" {
			ids = append(ids, id)
			delete(r.confirmed, id)
		}
	}
	return ids
}

// sessions executes each retried write only once, by retaining every reply forever, keyed by client
// and sequence number.
type sessions struct {
	is      variant
	replies map[uint64]map[int]protocol.Reply
}

func (s *sessions) Apply(command raft.Command, execute func() protocol.Reply) protocol.Reply {
	if s.is == "has one session for all clients" {
		command.Client = 0
	}
	reply, seen := s.replies[command.Client][command.Seq]
	if seen && s.is == "forgets the reply" {
		return protocol.Reply{Status: protocol.OK}
	}
	if seen && s.is != "executes every attempt" {
		return reply
	}
	// A client that gives up on a write leaves a gap in its sequence numbers. This variant never
	// executes the writes after such a gap.
	if s.is == "waits for an abandoned write" && command.Seq > len(s.replies[command.Client])+1 {
		return s.replies[command.Client][len(s.replies[command.Client])]
	}
	if s.replies[command.Client] == nil || s.is == "recognizes only the last write" {
		s.replies[command.Client] = map[int]protocol.Reply{}
	}
	reply = execute()
	s.replies[command.Client][command.Seq] = reply
	return reply
}
