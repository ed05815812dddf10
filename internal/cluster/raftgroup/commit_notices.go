package raftgroup

import "go.etcd.io/raft/v3/raftpb"

// This file implements an optimization that suppresses redundant appends. Each time the commit
// index advances, Raft sends every follower a commit notice, which is an append that has no entries
// and only carries the new index. Most notices can be skipped, because the next append carries the
// index too.
//
// For example, suppose that entries 5 and 6 are in flight. When 5 commits, its notice is skipped,
// because 6 should commit shortly. The notice for 6 is sent, and tells the follower about both.

// commitNotices holds one commitNotice per follower.
type commitNotices []commitNotice

// commitNotice records the latest commit index that this leader has sent to a follower.
type commitNotice struct {
	id      uint64
	commit  uint64 // also updated by skipped appends
	skipped bool   // whether the most recent append was skipped
}

// canSkip reports whether the append m can be dropped because a later message to the same follower
// makes it redundant. later holds the messages that follow m in the same Ready, and last is the
// last log index.
//
// An empty append only delivers a new commit index, and under a concurrent write load such appends
// would make up half of all messages. An empty append is skipped if another append follows in
// later. It is also skipped if the log has uncommitted entries, because committing them will soon
// trigger another append. If those entries never commit, the next heartbeat delivers the commit
// index. This second rule never skips two appends in a row. Nor does it skip an empty append that
// does not advance the commit index, because such an append is a probe, to which the follower must
// reply with its state.
func (all *commitNotices) canSkip(m *raftpb.Message, later []*raftpb.Message, last uint64) bool {
	if m.GetType() != raftpb.MsgApp {
		return false
	}
	if isSuperseded(m, later) {
		return true
	}
	n := all.forReplica(m.GetTo())
	onlyNewCommit := len(m.GetEntries()) == 0 && m.GetCommit() > n.commit
	n.skipped = onlyNewCommit && !n.skipped && m.GetCommit() < last
	n.commit = m.GetCommit()
	return n.skipped
}

// isSuperseded reports whether the next append to the same follower includes all of the entries in
// m. Duplicates arise because Raft resends its probe, of up to maxMessageBytes, for every heartbeat
// response, and a follower that resumes after a pause responds to all of its queued heartbeats in
// one burst.
func isSuperseded(m *raftpb.Message, later []*raftpb.Message) bool {
	for _, next := range later {
		if next.GetType() == raftpb.MsgApp && next.GetTo() == m.GetTo() && next.GetTerm() == m.GetTerm() {
			entries := len(m.GetEntries())
			return entries == 0 || (next.GetIndex() == m.GetIndex() && len(next.GetEntries()) >= entries)
		}
	}
	return false
}

// forReplica returns the commitNotice for replica id, creating it if necessary.
func (all *commitNotices) forReplica(id uint64) *commitNotice {
	for i := range *all {
		if n := &(*all)[i]; n.id == id {
			return n
		}
	}
	*all = append(*all, commitNotice{id: id})
	return &(*all)[len(*all)-1]
}
