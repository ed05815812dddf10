// Package election is step 11 of the course. The nodes elect a leader, with at most one leader per
// term. This is teaching code.
package election

import "github.com/prakashpandey/vegadb/learn/raft"

// Election is the part of a node that manages Term, Vote, Role and Leader.
type Election struct {
	*raft.Core
	remaining int          // ticks until the next election, or the next heartbeat on a leader
	voters    map[int]bool // a set, because a reply may be duplicated
}

// New is called whenever the node starts. The node starts as a follower, with the Term, Vote and
// Log that it had before.
func New(core *raft.Core) raft.Election {
	e := &Election{Core: core}
	e.resetTimer()
	return e
}

// resetTimer picks a new random timeout on every call. Otherwise, two nodes that happened to pick
// the same timeout would keep splitting the vote.
func (e *Election) resetTimer() {
	e.remaining = raft.ElectionTicks + e.Rand.IntN(raft.ElectionTicks)
}

// Tick is called once per tick.
func (e *Election) Tick() {
	e.remaining--
	if e.remaining > 0 {
		return
	}
	if e.Role == raft.Leader {
		e.sendHeartbeats()
	} else {
		e.campaign()
	}
}

func (e *Election) sendHeartbeats() {
	e.remaining = raft.HeartbeatTicks
	for _, peer := range e.Peers() {
		e.Send(raft.Message{Kind: raft.Heartbeat, To: peer})
	}
}

// campaign starts an election in a new term. The node votes for itself and requests the votes of
// its peers.
func (e *Election) campaign() {
	e.Term++
	e.Role = raft.Candidate
	e.Leader = 0
	e.Vote = e.ID
	e.voters = map[int]bool{e.ID: true}
	e.resetTimer()
	last := e.LastIndex()
	for _, peer := range e.Peers() {
		e.Send(raft.Message{Kind: raft.VoteRequest, To: peer, LastIndex: last, LastTerm: e.Log[last].Term})
	}
}

// Step is called for every message, including the kinds that later steps introduce.
func (e *Election) Step(m raft.Message) {
	if m.Term < e.Term {
		return // The sender will learn the new term from the next heartbeat or election.
	}
	if m.Term > e.Term {
		e.enterTerm(m.Term)
	}
	switch m.Kind {
	case raft.VoteRequest:
		e.answerCandidate(m)
	case raft.VoteReply:
		e.countVote(m)
	case raft.Heartbeat:
		// A candidate gives up here, but keeps its Vote, because the term has not changed.
		e.Role = raft.Follower
		e.Leader = m.From
		e.resetTimer()
	}
}

// enterTerm makes the node a follower in a newer term, in which it has not voted yet.
func (e *Election) enterTerm(term int) {
	// Only a leader resets its timer here. If every node did, a candidate that cannot win could
	// keep delaying one that can.
	if e.Role == raft.Leader {
		e.resetTimer()
	}
	e.Term = term
	e.Vote = 0
	e.Role = raft.Follower
	e.Leader = 0
}

// answerCandidate replies to a vote request. It grants the vote if the node has not voted for
// anyone else in this term, and the candidate's log is at least as up to date as its own.
func (e *Election) answerCandidate(m raft.Message) {
	canVote := e.Vote == 0 || e.Vote == m.From
	lastTerm := e.Log[e.LastIndex()].Term
	upToDate := m.LastTerm > lastTerm || (m.LastTerm == lastTerm && m.LastIndex >= e.LastIndex())
	granted := canVote && upToDate
	if granted {
		e.Vote = m.From
		e.resetTimer()
	}
	e.Send(raft.Message{Kind: raft.VoteReply, To: m.From, OK: granted})
}

// countVote records a granted vote, and makes the candidate the leader once it has a quorum.
func (e *Election) countVote(m raft.Message) {
	if e.Role != raft.Candidate || !m.OK {
		return
	}
	e.voters[m.From] = true
	if e.Quorum(func(id int) bool { return e.voters[id] }) {
		e.Role = raft.Leader
		e.Leader = e.ID
		e.sendHeartbeats()
	}
}
