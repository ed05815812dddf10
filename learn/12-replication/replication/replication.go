// Package replication is step 12 of the course. The leader replicates its log to the followers, and
// decides which entries are committed. This is teaching code.
package replication

import "github.com/prakashpandey/vegadb/learn/raft"

// Replication is the part of a node that manages Log and Commit.
type Replication struct {
	*raft.Core
	ticks int
	// The leader tracks two indexes for each follower. The first is a guess, and the second is
	// known to be true.
	next  map[int]int // the next index to send
	match map[int]int // the last index that the follower has acknowledged
}

// New is called whenever the node starts.
func New(core *raft.Core) raft.Replication {
	return &Replication{Core: core}
}

// Lead is called when the node has just become the leader.
func (r *Replication) Lead() {
	// Discard what we knew in earlier terms, because other leaders may have changed the followers'
	// logs since then.
	r.next = map[int]int{}
	r.match = map[int]int{}
	for _, peer := range r.Peers() {
		r.next[peer] = r.LastIndex() + 1
	}
}

// Propose is called on the leader to add a new command to the log.
func (r *Replication) Propose(command raft.Command) {
	r.Log = append(r.Log, raft.Entry{Term: r.Term, Command: command})
	r.sendToAll()
}

// Tick is called once per tick, regardless of the node's role.
func (r *Replication) Tick() {
	r.ticks++
	if r.Role == raft.Leader && r.ticks%raft.HeartbeatTicks == 0 {
		r.sendToAll() // This resends lost messages and propagates the commit index.
	}
}

func (r *Replication) sendToAll() {
	for _, peer := range r.Peers() {
		r.sendTo(peer)
	}
}

// sendTo sends a follower up to raft.MaxEntries entries, starting at its next index. The message
// also identifies the preceding entry, so that the follower can check that the logs match up to
// there.
func (r *Replication) sendTo(peer int) {
	next := r.next[peer]
	end := min(len(r.Log), next+raft.MaxEntries)
	r.Send(raft.Message{
		Kind: raft.Append, To: peer,
		PrevIndex: next - 1, PrevTerm: r.Log[next-1].Term, Entries: r.Log[next:end], Commit: r.Commit,
	})
}

// Step is called for every message, after the election code has handled it. As a result, m.Term is
// never greater than r.Term.
func (r *Replication) Step(m raft.Message) {
	switch {
	case m.Term < r.Term:
	case m.Kind == raft.Append:
		r.acceptEntries(m)
	case m.Kind == raft.AppendReply && r.Role == raft.Leader:
		r.handleReply(m)
	}
}

// acceptEntries handles an Append on a follower. It stores the entries only if the follower's log
// contains the entry that precedes them.
func (r *Replication) acceptEntries(m raft.Message) {
	if m.PrevIndex > r.LastIndex() || r.Log[m.PrevIndex].Term != m.PrevTerm {
		// Reject the entries, and include a hint: the highest index at which the logs could still
		// match.
		r.Send(raft.Message{Kind: raft.AppendReply, To: m.From, Index: min(m.PrevIndex-1, r.LastIndex())})
		return
	}
	for i, entry := range m.Entries {
		// Truncate the log only on a conflict. This message may have been delayed, and we may
		// already have accepted later entries.
		index := m.PrevIndex + 1 + i
		if index > r.LastIndex() || r.Log[index].Term != entry.Term {
			r.Log = append(r.Log[:index], entry)
		}
	}
	// The message tells us nothing about our entries beyond this index, which may be left over from
	// an old leader.
	matched := m.PrevIndex + len(m.Entries)
	r.Commit = max(r.Commit, min(m.Commit, matched))
	r.Send(raft.Message{Kind: raft.AppendReply, To: m.From, OK: true, Index: matched})
}

// handleReply updates a follower's progress. It ignores replies that carry no new information, so
// that duplicates do not trigger more messages.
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

// advanceCommit commits entries that a majority has stored. It counts replicas only for entries
// from the current term, because an older entry can be on a majority and still be overwritten
// (figure 8 of the Raft paper). An older entry is committed indirectly, when a later entry is.
func (r *Replication) advanceCommit() {
	for index := r.LastIndex(); index > r.Commit && r.Log[index].Term == r.Term; index-- {
		if r.Quorum(func(id int) bool { return id == r.ID || r.match[id] >= index }) {
			r.Commit = index
		}
	}
}
