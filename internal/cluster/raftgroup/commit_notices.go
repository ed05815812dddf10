package raftgroup

import "go.etcd.io/raft/v3/raftpb"

// Optimisation: appends that tell a follower nothing new are not sent. Without this file, Raft would send each
// follower a second message for each commit.

// commitNotices has the commitNotice of each follower.
type commitNotices []commitNotice

// commitNotice is the newest commit index that this leader has sent to a follower.
type commitNotice struct {
	id      uint64
	commit  uint64 // includes the index of an append that was skipped
	skipped bool   // the newest append was skipped
}

// canSkip reports whether an append can be skipped, because the next one to its follower makes it
// unnecessary. later holds the messages after m, and last is the end of the log.
//
// An append without entries only gives the follower the new commit index. With many writers, half of all
// messages would be of this kind. It can also be skipped without a next one if some entries are not
// committed yet: their commit is announced soon. Two messages in a row are never both skipped. A message
// without a new commit index is not skipped either: the follower answers it with its own state. If the
// newest entries are never committed, the next heartbeat carries the commit index.
func (all *commitNotices) canSkip(m *raftpb.Message, later []*raftpb.Message, last uint64) bool {
	if m.GetType() != raftpb.MsgApp {
		return false
	}
	if isSuperseded(m, later) {
		return true
	}
	n := all.of(m.GetTo())
	onlyNewCommit := len(m.GetEntries()) == 0 && m.GetCommit() > n.commit
	n.skipped = onlyNewCommit && !n.skipped && m.GetCommit() < last
	n.commit = m.GetCommit()
	return n.skipped
}

// isSuperseded reports whether the next append to the same follower has all entries of the append m. Raft
// repeats its probe, of up to maxMessageBytes, for each answer to a heartbeat. And a follower that was paused
// answers all heartbeats of that time in one burst.
func isSuperseded(m *raftpb.Message, later []*raftpb.Message) bool {
	for _, next := range later {
		if next.GetType() == raftpb.MsgApp && next.GetTo() == m.GetTo() && next.GetTerm() == m.GetTerm() {
			entries := len(m.GetEntries())
			return entries == 0 || (next.GetIndex() == m.GetIndex() && len(next.GetEntries()) >= entries)
		}
	}
	return false
}

// of returns the notice for replica id.
func (all *commitNotices) of(id uint64) *commitNotice {
	for i := range *all {
		if n := &(*all)[i]; n.id == id {
			return n
		}
	}
	*all = append(*all, commitNotice{id: id})
	return &(*all)[len(*all)-1]
}
