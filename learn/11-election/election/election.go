// Package election is step 11: the nodes choose a leader, at most one in each term. This is teaching code.
package election

import "github.com/prakashpandey/vegadb/learn/raft"

// Election is the part of a node that owns Term, Vote, Role and Leader.
type Election struct {
	*raft.Core
	remaining int          // ticks until the next election or, on a leader, the next heartbeat
	voters    map[int]bool // a set, because a reply can arrive twice
}

// New is called whenever the node starts. The node is a follower, with the Term, Vote and Log that it had before.
func New(core *raft.Core) raft.Election {
	e := &Election{Core: core}
	e.resetTimer()
	return e
}

// resetTimer draws a new timeout every time. Two nodes whose timeouts were equal once would otherwise split
// the vote again and again.
func (e *Election) resetTimer() {
	e.remaining = raft.ElectionTicks + e.Rand.IntN(raft.ElectionTicks)
}

// Tick is called once in each tick.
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

// Step is called for every message, including those of later steps.
func (e *Election) Step(m raft.Message) {
	if m.Term < e.Term {
		return // The sender learns the new term from the next heartbeat or election.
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
		// A candidate gives up, but keeps its Vote: it is still the same term.
		e.Role = raft.Follower
		e.Leader = m.From
		e.resetTimer()
	}
}

func (e *Election) enterTerm(term int) {
	// Other nodes keep their timers running. Otherwise a candidate that cannot win could delay one that can.
	if e.Role == raft.Leader {
		e.resetTimer()
	}
	e.Term = term
	e.Vote = 0
	e.Role = raft.Follower
	e.Leader = 0
}

func (e *Election) answerCandidate(m raft.Message) {
	free := e.Vote == 0 || e.Vote == m.From
	lastTerm := e.Log[e.LastIndex()].Term
	upToDate := m.LastTerm > lastTerm || (m.LastTerm == lastTerm && m.LastIndex >= e.LastIndex())
	granted := free && upToDate
	if granted {
		e.Vote = m.From
		e.resetTimer()
	}
	e.Send(raft.Message{Kind: raft.VoteReply, To: m.From, OK: granted})
}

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
