// Package snapshots is step 16 of the course. Each node replaces the start of its log with a
// snapshot, and the leader sends its snapshot to any follower that needs the discarded entries.
// This is teaching code.
package snapshots

import (
	"encoding/json"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/raft"
)

// Snapshots is the part of a node that manages Snapshot and the client sessions.
type Snapshots struct {
	*raft.Core
	sessions map[uint64]session // keyed by client
}

// session is a client's most recent write. Its fields are exported so that package json encodes them.
type session struct {
	Seq   int
	Reply protocol.Reply
}

// New is called whenever the node starts. If the node has a snapshot, Restore is called next.
func New(core *raft.Core) raft.Snapshots {
	return &Snapshots{Core: core, sessions: map[uint64]session{}}
}

// Apply is called for each committed write, and returns its reply. It replaces Sessions.Apply from
// step 13, and follows the same rules. Calling execute applies the write to the table.
func (s *Snapshots) Apply(command raft.Command, execute func() protocol.Reply) protocol.Reply {
	if command.Seq > s.sessions[command.Client].Seq {
		s.sessions[command.Client] = session{Seq: command.Seq, Reply: execute()}
	}
	return s.sessions[command.Client].Reply
}

// Restore replaces the current sessions with the sessions from a snapshot. Its argument is the
// Sessions field of a snapshot that Compact returned, either on this node or on another one.
func (s *Snapshots) Restore(sessions string) {
	clear(s.sessions)
	if err := json.Unmarshal([]byte(sessions), &s.sessions); err != nil {
		panic(err) // A node with corrupt sessions must not continue.
	}
}

// Compact is called at the start of every tick, regardless of the node's role. applied is the last
// log index that the node has applied, and table returns the encoded table as of that index. To
// take a snapshot, return the snapshot and true. The node then stores it in s.Snapshot, saves it,
// and discards the entries that it covers.
func (s *Snapshots) Compact(applied int, table func() string) (raft.Snapshot, bool) {
	if applied-s.Snapshot.Index <= raft.MaxApplied {
		return raft.Snapshot{}, false
	}
	encoded, _ := json.Marshal(s.sessions) // Encoding numbers and strings cannot fail.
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

// Incoming is called for every message after the election code has handled it, so m.Term is never
// greater than s.Term. It returns the message to pass to the node's other parts, or raft.Message{}
// to pass nothing.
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
	// If we have the snapshot's last entry, we may have acknowledged the entries after it, so we
	// must keep them.
	hasLastEntry := snapshot.Index <= s.LastIndex() && s.Log[snapshot.Index].Term == snapshot.Term
	if !hasLastEntry {
		s.Log = s.Log[:1]
	}
	s.Snapshot = snapshot
	s.Commit = snapshot.Index
}
