// Package replication is step 12: the leader copies its log to the followers, and decides which entries are
// committed. This is teaching code.
package replication

import "github.com/prakashpandey/vegadb/learn/raft"

// Replication is the part of a node that owns Log and Commit.
type Replication struct {
	*raft.Core
	ticks int
	// On a leader, by follower:
	next  map[int]int // the first index to send. It is a guess.
	match map[int]int // the last index that the follower has confirmed. It is a fact.
}

// New is called whenever the node starts.
func New(core *raft.Core) raft.Replication {
	return &Replication{Core: core}
}

// Lead is called when the node has just become the leader.
func (r *Replication) Lead() {
	// What we knew in an earlier term is worthless: other leaders may have changed the logs since.
	r.next = map[int]int{}
	r.match = map[int]int{}
	for _, peer := range r.Peers() {
		r.next[peer] = r.LastIndex() + 1
	}
}

// Propose is called on the leader, with a new command for the log.
func (r *Replication) Propose(command raft.Command) {
	r.Log = append(r.Log, raft.Entry{Term: r.Term, Command: command})
	r.sendToAll()
}

// Tick is called once in each tick, in every role.
func (r *Replication) Tick() {
	r.ticks++
	if r.Role == raft.Leader && r.ticks%raft.HeartbeatTicks == 0 {
		r.sendToAll() // This repeats lost messages, and spreads the commit index.
	}
}

func (r *Replication) sendToAll() {
	for _, peer := range r.Peers() {
		r.sendTo(peer)
	}
}

func (r *Replication) sendTo(peer int) {
	next := r.next[peer]
	end := min(len(r.Log), next+raft.MaxEntries)
	r.Send(raft.Message{
		Kind: raft.Append, To: peer,
		PrevIndex: next - 1, PrevTerm: r.Log[next-1].Term, Entries: r.Log[next:end], Commit: r.Commit,
	})
}

// Step is called for every message, after the election has seen it. So m.Term is never above r.Term.
func (r *Replication) Step(m raft.Message) {
	switch {
	case m.Term < r.Term:
	case m.Kind == raft.Append:
		r.acceptEntries(m)
	case m.Kind == raft.AppendReply && r.Role == raft.Leader:
		r.handleReply(m)
	}
}

func (r *Replication) acceptEntries(m raft.Message) {
	if m.PrevIndex > r.LastIndex() || r.Log[m.PrevIndex].Term != m.PrevTerm {
		// The hint is the highest index at which the logs can still match.
		r.Send(raft.Message{Kind: raft.AppendReply, To: m.From, Index: min(m.PrevIndex-1, r.LastIndex())})
		return
	}
	for i, entry := range m.Entries {
		// Only a conflict removes entries. This message may have been overtaken by a longer one.
		index := m.PrevIndex + 1 + i
		if index > r.LastIndex() || r.Log[index].Term != entry.Term {
			r.Log = append(r.Log[:index], entry)
		}
	}
	// The message proves nothing about our entries after this index. They may be left over from an old leader.
	matched := m.PrevIndex + len(m.Entries)
	r.Commit = max(r.Commit, min(m.Commit, matched))
	r.Send(raft.Message{Kind: raft.AppendReply, To: m.From, OK: true, Index: matched})
}

// handleReply ignores a reply that brings no news. So duplicates cause no further messages.
func (r *Replication) handleReply(m raft.Message) {
	peer := m.From
	if !m.OK {
		if next := max(m.Index, r.match[peer]) + 1; next < r.next[peer] {
			r.next[peer] = next
			r.sendTo(peer)
		}
		return
	}
	if m.Index <= r.match[peer] {
		return
	}
	r.match[peer] = m.Index
	r.next[peer] = m.Index + 1
	r.advanceCommit()
	if r.LastIndex()-m.Index >= raft.MaxEntries { // The follower is far behind.
		r.sendTo(peer)
	}
}

// advanceCommit counts copies only for entries of the current term. An older entry can be on a majority and
// still be overwritten (figure 8 of the paper). It is committed together with a later entry.
func (r *Replication) advanceCommit() {
	for index := r.LastIndex(); index > r.Commit && r.Log[index].Term == r.Term; index-- {
		if r.Quorum(func(id int) bool { return id == r.ID || r.match[id] >= index }) {
			r.Commit = index
		}
	}
}
