package solutions

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/raft"
)

// snapshots is a second solution to step 16 (snapshots), which is used to test the grader. It
// contains both the correct algorithm and many mutants of it. Each comparison of s.is with a string
// selects the behavior that the string describes. All of these are mistakes except "compacts
// eagerly", and the mistakes table lists the rule that the grader must report for each one.
//
// To read the correct algorithm, assume that s.is does not equal any of the strings, and follow the
// comments that start with "Correct". The algorithm prepares snapshots in advance and adopts them
// only later, so that recent entries stay in the log (Compact). A leader sends its snapshot to a
// follower that needs discarded entries (Outgoing). A follower does not reply to messages here, but
// rewrites them into Appends for the replication part (Incoming). Like etcd, it does not install a
// snapshot whose entries it already has (receive).
type snapshots struct {
	*raft.Core
	is       variant
	replies  map[writeID]protocol.Reply
	prepared []raft.Snapshot
}

// writeID identifies a client's write. Retries of the write have the same ID.
type writeID struct {
	client uint64
	seq    int
}

// newSnapshots returns a constructor for the snapshot part. The constructor retains state between
// calls, so use it for only one call to Grade.
func (v variant) newSnapshots() func(*raft.Core) raft.Snapshots {
	survivors := map[int]map[writeID]protocol.Reply{} // by node
	return func(core *raft.Core) raft.Snapshots {
		s := &snapshots{Core: core, is: v, replies: map[writeID]protocol.Reply{}}
		if v == "keeps its sessions in memory across a crash" {
			if core.Snapshot.Index > 0 {
				s.replies = survivors[core.ID]
			}
			survivors[core.ID] = s.replies
		}
		return s
	}
}

// Apply executes a committed write unless it is a retry. The saved replies, which make retries
// recognizable, are called the sessions, and must be part of every snapshot.
func (s *snapshots) Apply(command raft.Command, execute func() protocol.Reply) protocol.Reply {
	key := writeID{command.Client, command.Seq}
	// Correct: execute the write only the first time, and return the saved reply to every retry.
	if _, seen := s.replies[key]; !seen || s.is == "has no sessions" {
		s.replies[key] = execute()
	}
	return s.replies[key]
}

func (s *snapshots) encodeSessions() string {
	var lines []string
	for key, reply := range s.replies {
		if s.is == "leaves the replies out of its snapshot" {
			reply.Value = ""
		}
		if s.is == "leaves the status out of its snapshot" {
			reply.Status = protocol.OK
		}
		// Correct: encode every reply in full, so that a restored node returns the same reply.
		lines = append(lines, fmt.Sprintf("%d %d %d %q\n", key.client, key.seq, reply.Status, reply.Value))
	}
	if s.is == "forgets the sessions" || s.is == "keeps its sessions in memory across a crash" {
		return ""
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

func (s *snapshots) Restore(sessions string) {
	if s.is == "restores sessions only at startup" && len(s.replies) > 0 {
		return
	}
	restored := map[writeID]protocol.Reply{}
	for line := range strings.Lines(sessions) {
		var key writeID
		var reply protocol.Reply
		fmt.Sscanf(line, "%d %d %d %q", &key.client, &key.seq, &reply.Status, &reply.Value)
		restored[key] = reply
	}
	maps.Copy(s.replies, restored)
}

// Compact is called on every tick with the last applied index and a function that encodes the state
// machine. If it returns true, the node adopts the snapshot and discards the entries that it
// covers. At most raft.MaxApplied applied entries may remain in the log.
func (s *snapshots) Compact(applied int, table func() string) (raft.Snapshot, bool) {
	// A prepared snapshot is useless if it is not ahead of the current one, or would leave too many
	// applied entries in the log.
	isUseless := func(p raft.Snapshot) bool { return p.Index <= s.Snapshot.Index || p.Index < applied-raft.MaxApplied }
	// Prepare a snapshot whenever at least two more entries have been applied.
	if last := len(s.prepared) - 1; last < 0 || applied >= s.prepared[last].Index+2 {
		s.prepared = append(s.prepared,
			raft.Snapshot{Index: applied, Term: s.Log[applied].Term, Table: table(), Sessions: s.encodeSessions()})
	}
	s.prepared = slices.DeleteFunc(s.prepared, isUseless)
	if applied-s.Snapshot.Index <= raft.MaxApplied && (s.is != "compacts eagerly" || len(s.prepared) == 0) {
		return raft.Snapshot{}, false
	}
	// Correct: adopt the oldest usable snapshot unchanged, which keeps the most entries in the log.
	// Its index, term, table and sessions were captured together. Every case below is a mutant.
	snapshot := s.prepared[0]
	switch s.is {
	case "never compacts":
		return snapshot, false
	case "compacts only as the leader":
		return snapshot, s.Role == raft.Leader
	case "compacts its whole log":
		snapshot = raft.Snapshot{Index: s.LastIndex(), Term: s.Log[s.LastIndex()].Term}
		snapshot.Table = table()
		snapshot.Sessions = s.encodeSessions()
	case "shifts its log":
		s.Log = s.Log[snapshot.Index:]
	case "forgets the last included term":
		snapshot.Term = 0
	case "uses its current term as the snapshot's term":
		snapshot.Term = s.Term
	case "uses its last entry's term as the snapshot's term":
		snapshot.Term = s.Log[s.LastIndex()].Term
	case "pairs an old index with the current table":
		snapshot.Table = table()
	case "pairs an old index with the current sessions":
		snapshot.Sessions = s.encodeSessions()
	}
	return snapshot, true
}

// Outgoing filters every message that the node sends. It replaces an Append that needs discarded
// entries with the snapshot.
func (s *snapshots) Outgoing(m raft.Message) raft.Message {
	// Correct: the follower needs the snapshot if the Append starts before the snapshot's last
	// index, even if it carries no entries. Every case below is a mutant.
	isDiscarded := m.PrevIndex < s.Snapshot.Index
	switch s.is {
	case "never sends a snapshot":
		isDiscarded = false
	case "looks only for a marker before the entries":
		isDiscarded = m.PrevTerm == raft.Discarded
	case "replaces only an Append with entries":
		isDiscarded = isDiscarded && len(m.Entries) > 0
	case "sends a snapshot to a follower that is just past it":
		isDiscarded = isDiscarded || (m.PrevIndex > 0 && m.PrevIndex == s.Snapshot.Index)
	}
	if isDiscarded && (m.Kind == raft.Append || s.is == "replaces messages of any kind") {
		return raft.Message{Kind: raft.InstallSnapshot, To: m.To, Snapshot: s.Snapshot}
	}
	return m
}

// Incoming filters every received message before the log replication code sees it. Returning the
// zero Message drops the message.
func (s *snapshots) Incoming(m raft.Message) raft.Message {
	isCurrent := m.Term == s.Term || s.is == "installs a snapshot from a deposed leader"
	switch {
	// Correct: the first two cases accept a snapshot only in the current term, and pass on every
	// other message unless it is an Append that starts inside the snapshot. The rest are mutants.
	case m.Kind == raft.InstallSnapshot && isCurrent:
		return s.receive(m)
	case m.Kind != raft.Append || m.PrevIndex >= s.Snapshot.Index || s.is == "forwards an Append below its snapshot":
		return m
	case s.is == "drops an Append below its snapshot":
		return raft.Message{}
	case s.is == "confirms an old Append without reading its term":
		s.Send(raft.Message{Kind: raft.AppendReply, To: m.From, OK: true, Index: s.Commit})
		return raft.Message{}
	case s.is == "adopts the commit index of an old Append" && isCurrent:
		s.Commit = max(s.Commit, min(m.Commit, s.LastIndex()))
	case s.is == "confirms entries that it has skipped" && isCurrent:
		s.Send(raft.Message{Kind: raft.AppendReply, To: m.From, OK: true, Index: m.PrevIndex + len(m.Entries)})
		return raft.Message{}
	}
	// Correct: the Append starts inside the snapshot, which covers only committed entries. Trim
	// those entries, so that the message starts right after the snapshot.
	m.Entries = m.Entries[min(len(m.Entries), s.Snapshot.Index-m.PrevIndex):]
	m.PrevIndex = s.Snapshot.Index
	m.PrevTerm = s.Snapshot.Term
	return m
}

// receive handles an InstallSnapshot message. It returns an empty Append, which makes the
// replication part raise the commit index and send the reply.
func (s *snapshots) receive(m raft.Message) raft.Message {
	snapshot := m.Snapshot
	isLongEnough := snapshot.Index < len(s.Log)
	matches := isLongEnough && s.Log[snapshot.Index].Term == snapshot.Term
	isLater := isLongEnough && s.Log[snapshot.Index].Term > snapshot.Term
	isStale := snapshot.Index <= s.Commit
	switch {
	case s.is == "installs a stale snapshot" && isStale:
		s.Snapshot = snapshot
		s.Commit = snapshot.Index
	case s.is == "does not confirm a stale snapshot" && isStale:
		return raft.Message{}
	case s.is == "never installs a snapshot":
	case s.is == "always discards its log" && !isStale:
		s.Log = s.Log[:1]
		s.Snapshot = snapshot
	// Correct: the node already has the snapshot's entries, so there is nothing to install. It
	// keeps its log, because it may have acknowledged later entries. Only this case and the default
	// case belong to the correct algorithm.
	case isStale || matches:
	case s.is == "keeps a conflicting suffix", s.is == "keeps a conflicting suffix of a later term" && isLater:
		s.Snapshot = snapshot
	case s.is == "stores only a part of the snapshot":
		s.Log = s.Log[:1]
		s.Snapshot = raft.Snapshot{Index: snapshot.Index, Term: snapshot.Term, Table: snapshot.Table}
	default:
		// Correct: the log is too short or conflicts with the snapshot. Discard the uncommitted
		// entries and install the whole snapshot.
		s.Log = s.Log[:s.Commit+1]
		s.Snapshot = snapshot
	}
	if s.is == "confirms its whole log after a snapshot" && matches {
		s.Send(raft.Message{Kind: raft.AppendReply, To: m.From, OK: true, Index: s.LastIndex()})
	}
	// Correct: an empty Append raises the commit index to the snapshot's index, and confirms the
	// log only as far as the snapshot.
	probe := raft.Message{Kind: raft.Append, From: m.From, To: m.To, Term: m.Term, Commit: snapshot.Index}
	if s.is == "does not raise its commit index" {
		probe.Commit = 0
	}
	// The Append must not start inside the node's own snapshot, where the entries have been
	// discarded.
	if snapshot.Index < s.Snapshot.Index {
		snapshot = s.Snapshot
	}
	probe.PrevIndex = snapshot.Index
	probe.PrevTerm = snapshot.Term
	return probe
}
