// Package safety is step 13 of the course. It adds what a store needs from Raft beyond a replicated
// log: surviving restarts, serving reads safely, and executing a retried write only once. This is
// teaching code.
package safety

import (
	"slices"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/raft"
)

// Storage decides what a node writes to disk.
type Storage struct {
	// saved is the state that Recover would return now. Its log does not share memory with the
	// node's log.
	saved raft.State
}

// NewStorage is called whenever the node starts.
func NewStorage() raft.Storage {
	return &Storage{saved: raft.State{Log: []raft.Entry{{}}}}
}

// Recover is called once, before any other method. It receives every record that was ever saved,
// oldest first.
func (s *Storage) Recover(records []raft.Record) raft.State {
	for _, record := range records {
		s.replay(record)
	}
	state := s.saved
	state.Log = slices.Clone(state.Log)
	return state
}

// replay applies a record to s.saved. The record's entries replace the log from index record.First
// onward.
func (s *Storage) replay(record raft.Record) {
	s.saved.Term = record.Term
	s.saved.Vote = record.Vote
	s.saved.Log = append(s.saved.Log[:record.First], record.Entries...)
}

// Changes returns the record to save, or false if this state is already on disk.
func (s *Storage) Changes(state raft.State) (raft.Record, bool) {
	// If two logs have the same term at some index, they are identical up to that index. We can
	// therefore search backward from the end for the point where they diverge.
	first := min(len(state.Log), len(s.saved.Log))
	for state.Log[first-1].Term != s.saved.Log[first-1].Term {
		first--
	}
	sameLog := first == len(state.Log) && first == len(s.saved.Log)
	if sameLog && state.Term == s.saved.Term && state.Vote == s.saved.Vote {
		return raft.Record{}, false
	}
	record := raft.Record{Term: state.Term, Vote: state.Vote, First: first, Entries: slices.Clone(state.Log[first:])}
	s.replay(record)
	return record, true
}

// Reads decides when a leader may serve a read from its own table. A leader may have been replaced
// without knowing it, so each read starts a numbered round of Confirm messages. The read may be
// served once a majority has confirmed that round or a later one, and the leader has committed an
// entry from its own term.
type Reads struct {
	*raft.Core
	propose   func(raft.Command)
	ticks     int
	round     int         // the most recently started round
	confirmed map[int]int // the last round that each follower has confirmed
	waiting   []read      // ordered by round
}

type read struct{ id, round int }

// NewReads is called whenever the node starts. propose is the Propose method from step 12.
func NewReads(core *raft.Core, propose func(raft.Command)) raft.Reads {
	return &Reads{Core: core, propose: propose}
}

// Lead is called when the node has just become the leader. Any reads from earlier terms have
// already been rejected.
func (r *Reads) Lead() {
	r.confirmed = map[int]int{}
	r.waiting = nil
}

// Start is called on the leader when a read arrives.
func (r *Reads) Start(id int) {
	if r.Log[r.LastIndex()].Term != r.Term {
		// Ready waits for a committed entry from our term. Propose an empty one, in case no client
		// writes.
		r.propose(raft.Command{})
	}
	// Start a new round, because a reply to an earlier round may have been sent before this read
	// arrived.
	r.round++
	r.waiting = append(r.waiting, read{id, r.round})
	r.askFollowers()
}

func (r *Reads) askFollowers() {
	for _, peer := range r.Peers() {
		r.Send(raft.Message{Kind: raft.Confirm, To: peer, Round: r.round})
	}
}

// Tick is called once per tick, regardless of the node's role.
func (r *Reads) Tick() {
	r.ticks++
	if r.Role == raft.Leader && len(r.waiting) > 0 && r.ticks%raft.HeartbeatTicks == 0 {
		r.askFollowers()
	}
}

// Step is called for every message, after the election and replication code have handled it.
func (r *Reads) Step(m raft.Message) {
	switch {
	case m.Term < r.Term:
	case m.Kind == raft.Confirm:
		r.Send(raft.Message{Kind: raft.ConfirmReply, To: m.From, Round: m.Round})
	case m.Kind == raft.ConfirmReply && r.Role == raft.Leader:
		r.confirmed[m.From] = max(r.confirmed[m.From], m.Round)
	}
}

// Ready returns the IDs of the reads that can now be served. It returns each ID only once, and is
// called only on the leader.
func (r *Reads) Ready() (ids []int) {
	if r.Log[r.Commit].Term != r.Term {
		return nil // Our log has every committed entry, but we do not yet know which ones they are.
	}
	for len(r.waiting) > 0 && r.hasMajority(r.waiting[0].round) {
		ids = append(ids, r.waiting[0].id)
		r.waiting = r.waiting[1:]
	}
	return ids
}

func (r *Reads) hasMajority(round int) bool {
	return r.Quorum(func(id int) bool { return id == r.ID || r.confirmed[id] >= round })
}

// Sessions ensures that each write is executed at most once.
type Sessions struct {
	last map[uint64]lastWrite // keyed by client
}

type lastWrite struct {
	seq   int
	reply protocol.Reply
}

// NewSessions is called whenever the node starts. The node then reapplies its log from the first
// entry.
func NewSessions() raft.Sessions {
	return &Sessions{last: map[uint64]lastWrite{}}
}

// Apply is called for each committed write, and returns its reply. Calling execute applies the
// write to the table.
func (s *Sessions) Apply(command raft.Command, execute func() protocol.Reply) protocol.Reply {
	if command.Seq > s.last[command.Client].seq {
		s.last[command.Client] = lastWrite{command.Seq, execute()}
	}
	// For an older command, this is the wrong reply, but its client is no longer waiting for it.
	return s.last[command.Client].reply
}
