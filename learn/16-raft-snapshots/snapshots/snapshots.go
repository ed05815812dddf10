// Package snapshots is step 16: each node replaces the start of its log with a snapshot, and the leader sends its
// snapshot to a follower that needs the discarded entries. This is teaching code.
package snapshots

import (
	"encoding/json"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/raft"
)

// Snapshots is the part of a node that owns Snapshot and the client sessions.
type Snapshots struct {
	*raft.Core
	sessions map[uint64]session // by client
}

// session is a client's most recent write. Its fields are exported so that package json encodes them.
type session struct {
	Seq   int
	Reply protocol.Reply
}

// New is called whenever the node starts. If the node has a snapshot, a call of Restore follows.
func New(core *raft.Core) raft.Snapshots {
	return &Snapshots{Core: core, sessions: map[uint64]session{}}
}

// Apply is called for each committed write, and returns its reply. It follows the same rules as Sessions.Apply
// in step 13, which it replaces. execute changes the table.
func (s *Snapshots) Apply(command raft.Command, execute func() protocol.Reply) protocol.Reply {
	if command.Seq > s.sessions[command.Client].Seq {
		s.sessions[command.Client] = session{Seq: command.Seq, Reply: execute()}
	}
	return s.sessions[command.Client].Reply
}

// Restore replaces the sessions with those of a snapshot. Its argument is the Sessions field of a snapshot that
// Compact has returned, on this node or on another one.
func (s *Snapshots) Restore(sessions string) {
	clear(s.sessions)
	if err := json.Unmarshal([]byte(sessions), &s.sessions); err != nil {
		panic(err) // A node with corrupt sessions must not continue.
	}
}

// Compact is called at the start of every tick, in every role. The node has applied its log up to the index
// applied, and table returns the encoded table at that index. To take a snapshot, return it with true. The node
// then stores it in s.Snapshot, saves it, and discards the entries that it covers.
func (s *Snapshots) Compact(applied int, table func() string) (raft.Snapshot, bool) {
	if applied-s.Snapshot.Index <= raft.MaxApplied {
		return raft.Snapshot{}, false
	}
	encoded, _ := json.Marshal(s.sessions) // Numbers and strings always have an encoding.
	return raft.Snapshot{Index: applied, Term: s.Log[applied].Term, Table: table(), Sessions: string(encoded)}, true
}

// Outgoing is called for every message that the node is about to send, and returns the message to send instead.
// The node fills in From and Term.
func (s *Snapshots) Outgoing(m raft.Message) raft.Message {
	// An Append may start directly after the snapshot, because the term of the snapshot's last entry is kept.
	if m.Kind == raft.Append && m.PrevIndex < s.Snapshot.Index {
		return raft.Message{Kind: raft.InstallSnapshot, To: m.To, Snapshot: s.Snapshot}
	}
	return m
}

// Incoming is called for every message after the election has seen it, so m.Term is never above s.Term. It
// returns the message that the other parts get, or raft.Message{} if they should get none.
func (s *Snapshots) Incoming(m raft.Message) raft.Message {
	startsInSnapshot := m.Kind == raft.Append && m.PrevIndex < s.Snapshot.Index
	if m.Kind != raft.InstallSnapshot && !startsInSnapshot {
		return m
	}
	if m.Term < s.Term {
		return raft.Message{}
	}
	if m.Kind == raft.InstallSnapshot && m.Snapshot.Index > s.Commit {
		s.install(m.Snapshot)
	}
	// The leader has every committed entry, so our logs match at least up to our commit index.
	s.Send(raft.Message{Kind: raft.AppendReply, To: m.From, OK: true, Index: s.Commit})
	return raft.Message{}
}

// install adopts a snapshot that is ahead of the commit index.
func (s *Snapshots) install(snapshot raft.Snapshot) {
	// If we have the snapshot's last entry, we may have confirmed the entries after it, and must keep them.
	hasLastEntry := snapshot.Index <= s.LastIndex() && s.Log[snapshot.Index].Term == snapshot.Term
	if !hasLastEntry {
		s.Log = s.Log[:1]
	}
	s.Snapshot = snapshot
	s.Commit = snapshot.Index
}
