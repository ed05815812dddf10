// Package safety is step 13: what a store needs from Raft besides a log. It survives restarts, answers reads
// safely, and executes a repeated write only once. This is teaching code.
package safety

import (
	"slices"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/raft"
)

// Storage decides what a node writes to its disk.
type Storage struct {
	saved raft.State // what Recover would return now. Its log shares no memory with the node's.
}

// NewStorage is called whenever the node starts.
func NewStorage() raft.Storage {
	return &Storage{saved: raft.State{Log: []raft.Entry{{}}}}
}

// Recover is called once, first. It gets all records that were ever saved, oldest first.
func (s *Storage) Recover(records []raft.Record) raft.State {
	for _, record := range records {
		s.replay(record)
	}
	state := s.saved
	state.Log = slices.Clone(state.Log)
	return state
}

func (s *Storage) replay(record raft.Record) {
	s.saved.Term = record.Term
	s.saved.Vote = record.Vote
	s.saved.Log = append(s.saved.Log[:record.First], record.Entries...)
}

// Changes returns the record to save, or false if the disk has this state already.
func (s *Storage) Changes(state raft.State) (raft.Record, bool) {
	// Two logs with the same term at an index are equal up to there, so we can search from the end.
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

// Reads decides when a leader may answer a read from its own table.
type Reads struct {
	*raft.Core
	propose   func(raft.Command)
	ticks     int
	round     int         // the last round that was started
	confirmed map[int]int // by follower: the last round that it has answered
	waiting   []read      // in the order of their rounds
}

type read struct{ id, round int }

// NewReads is called whenever the node starts. propose is the Propose of step 12.
func NewReads(core *raft.Core, propose func(raft.Command)) raft.Reads {
	return &Reads{Core: core, propose: propose}
}

// Lead is called when the node has just become the leader. The reads of earlier terms have been refused.
func (r *Reads) Lead() {
	r.confirmed = map[int]int{}
	r.waiting = nil
}

// Start is called on the leader when a read arrives.
func (r *Reads) Start(id int) {
	if r.Log[r.LastIndex()].Term != r.Term {
		r.propose(raft.Command{}) // Without any write, we would never commit an entry of our term.
	}
	r.round++ // An answer to an earlier round may have been sent before this read arrived.
	r.waiting = append(r.waiting, read{id, r.round})
	r.askFollowers()
}

func (r *Reads) askFollowers() {
	for _, peer := range r.Peers() {
		r.Send(raft.Message{Kind: raft.Confirm, To: peer, Round: r.round})
	}
}

// Tick is called once in each tick, in every role.
func (r *Reads) Tick() {
	r.ticks++
	if r.Role == raft.Leader && len(r.waiting) > 0 && r.ticks%raft.HeartbeatTicks == 0 {
		r.askFollowers()
	}
}

// Step is called for every message, after the election and the replication have seen it.
func (r *Reads) Step(m raft.Message) {
	switch {
	case m.Term < r.Term:
	case m.Kind == raft.Confirm:
		r.Send(raft.Message{Kind: raft.ConfirmReply, To: m.From, Round: m.Round})
	case m.Kind == raft.ConfirmReply && r.Role == raft.Leader:
		r.confirmed[m.From] = max(r.confirmed[m.From], m.Round)
	}
}

// Ready returns the reads that may now be answered, each of them once. It is called only on the leader.
func (r *Reads) Ready() (ids []int) {
	if r.Log[r.Commit].Term != r.Term {
		return nil // We have every committed entry, but do not know yet which ones they are.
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

// Sessions executes each write at most once.
type Sessions struct {
	last map[uint64]lastWrite // by client
}

type lastWrite struct {
	seq   int
	reply protocol.Reply
}

// NewSessions is called whenever the node starts. The node then applies its log again, from the first entry.
func NewSessions() raft.Sessions {
	return &Sessions{last: map[uint64]lastWrite{}}
}

// Apply is called for each committed write, and returns its reply. execute changes the table.
func (s *Sessions) Apply(command raft.Command, execute func() protocol.Reply) protocol.Reply {
	if command.Seq > s.last[command.Client].seq {
		s.last[command.Client] = lastWrite{command.Seq, execute()}
	}
	return s.last[command.Client].reply // If the command is an older one, its client no longer waits.
}
