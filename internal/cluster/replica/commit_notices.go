package replica

import "go.etcd.io/raft/v3/raftpb"

// commitNotice is the newest commit index that this leader has sent to a follower.
type commitNotice struct {
	id      uint64
	commit  uint64 // includes the index of an append that was skipped
	skipped bool   // the newest append was skipped
}

// canSkip reports whether an append message without entries can be skipped. Such a message only gives
// the follower the new commit index, and a later message will repeat it. With many writers, half of all
// messages would be of this kind. later holds the messages after m.
//
// The message can be skipped if a later message to the same follower exists, or if some entries are not
// committed yet: their commit is announced soon. Two messages in a row are never both skipped. A message
// without a new commit index is not skipped either: the follower answers it with its own state. If the
// newest entries are never committed, the next heartbeat carries the commit index.
func (r *Raft) canSkip(m *raftpb.Message, later []*raftpb.Message) bool {
	if m.GetType() != raftpb.MsgApp {
		return false
	}
	n := r.commitNoticeOf(m.GetTo())
	if len(m.GetEntries()) == 0 {
		for _, l := range later {
			if l.GetType() == raftpb.MsgApp && l.GetTo() == m.GetTo() && l.GetTerm() == m.GetTerm() {
				return true
			}
		}
		if m.GetCommit() > n.commit && !n.skipped && m.GetCommit() < r.log.last() {
			n.commit, n.skipped = m.GetCommit(), true
			return true
		}
	}
	n.commit, n.skipped = m.GetCommit(), false
	return false
}

// commitNoticeOf returns the record for replica id.
func (r *Raft) commitNoticeOf(id uint64) *commitNotice {
	for i := range r.commitNotices {
		if r.commitNotices[i].id == id {
			return &r.commitNotices[i]
		}
	}
	r.commitNotices = append(r.commitNotices, commitNotice{id: id})
	return &r.commitNotices[len(r.commitNotices)-1]
}
