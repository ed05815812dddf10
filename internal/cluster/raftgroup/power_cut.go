package raftgroup

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// With a weak fsync policy, a power cut takes away entries that the replica has acknowledged. Raft relies on
// those in two places, and each needs a remedy. The *lost term* is the replica's term at the cut. The replica
// knows it, because terms and votes are synced under every policy.
//
// First, the leader of the lost term never sends acknowledged entries again. So the replica moves on to the next
// term. That forces a new leader, which starts without any knowledge of its followers.
//
// Second, a vote promises that the candidate has everything that the voter has acknowledged. Suppose that A and B
// commit a write, and B loses it. B and C could then elect C, which would overwrite A's copy. So B is *in doubt*,
// and supports no candidate, not even itself. The doubt ends when B's log has an entry of a later term. The leader
// of that term had all earlier commits, and B now has that leader's log up to there. This is the idea of recovery
// in Viewstamped Replication (Liskov and Cowling, 2012, section 4.3).
//
// If a majority is in doubt, nobody could be elected. So a replica in doubt asks all voters where their logs end,
// and does support a candidate that is behind none of them. That candidate has every committed entry that has
// survived on any voter. An answer counts only if the voter has left the lost term, because until then it could
// still acknowledge more of that term's entries.
//
// The question is a request for a vote with an empty log, which Raft refuses.

// powerCutContext marks the question, its answer, and the refusal of the lost term's leader.
const powerCutContext = "power cut"

// doubt is what a replica knows about entries that it may have lost.
type doubt struct {
	lostTerm  uint64            // 0: there was no power cut
	crashTerm uint64            // see Host.AfterCrash; 0: none
	logEnds   map[uint64]logEnd // of the other replicas
	excused   []uint64          // see Host.StopWaiting
	askAt     int64             // time of the next question
}

// logEnd is the last entry in the log of another replica.
type logEnd struct {
	term, index uint64
	expires     int64 // so that a voter which has answered and then died is awaited again
}

// AfterPowerCut reports that a replica may have lost entries which it had acknowledged up to a term. Call it before
// the first event, and again with the same term at all later starts. It does nothing once the replica has caught up.
func (h *Host) AfterPowerCut(group uint32, term uint64) {
	r := h.replicas[group]
	if r == nil {
		return
	}
	r.doubt = doubt{lostTerm: term, logEnds: map[uint64]logEnd{}}
	if r.inDoubt() && r.rn.BasicStatus().GetTerm() <= term {
		r.enterTerm(term + 1)
	}
}

// AfterCrash reports that the last process has left unsynced entries, which should have survived in the page cache.
// terms has the term of each group at that time. If a leader proves that entries are missing, the host calls onLoss
// and treats the crash as a power cut, instead of ending with ErrAmnesia. Call it after AfterPowerCut.
func (h *Host) AfterCrash(terms map[uint32]uint64, onLoss func()) {
	h.onLoss = onLoss
	for _, r := range h.order {
		r.doubt.crashTerm = terms[r.group]
	}
}

// explainLoss reports whether a power cut explains that entries are missing which this replica has acknowledged
// in a term. If so, the replica has left that term.
func (r *replica) explainLoss(term uint64) bool {
	h := r.host
	if term <= r.doubt.crashTerm && term > r.doubt.lostTerm {
		h.onLoss()
		h.noVotesUntil = h.now + h.electionMs() // the replicas forget their leaders, as in a restart
		for _, other := range h.order {         // all groups share the log
			if other.doubt.crashTerm != 0 {
				h.AfterPowerCut(other.group, other.doubt.crashTerm)
			}
		}
	}
	return term <= r.doubt.lostTerm
}

// StopWaiting lets a replica in doubt do without the log of a voter. Entries that only that voter has are given up.
func (h *Host) StopWaiting(group uint32, voter uint64) {
	if r := h.replicas[group]; r != nil {
		r.doubt.excused = append(r.doubt.excused, voter)
	}
}

// inDoubt reports whether the replica may lack entries that it has acknowledged.
func (r *replica) inDoubt() bool {
	return r.doubt.lostTerm != 0 && r.log.lastTerm() <= r.doubt.lostTerm
}

// votersToCompare returns the voters whose logs must be known before this replica supports a candidate.
func (r *replica) votersToCompare() []Replica {
	if !r.inDoubt() {
		return nil
	}
	return slices.DeleteFunc(r.conf.Replicas(), func(v Replica) bool {
		return v.ID == r.id || v.Role != Voter || slices.Contains(r.doubt.excused, v.ID)
	})
}

// awaitedVoters returns those of votersToCompare that have not answered lately.
func (r *replica) awaitedVoters() []Replica {
	return slices.DeleteFunc(r.votersToCompare(), func(v Replica) bool {
		return r.doubt.logEnds[v.ID].expires > r.host.now
	})
}

// maySupport reports whether the replica may help to elect a candidate whose log ends with this entry. Raft still
// compares that with the replica's own log.
func (r *replica) maySupport(term, index uint64) bool {
	isAhead := func(v Replica) bool {
		end := r.doubt.logEnds[v.ID]
		return end.term > term || (end.term == term && end.index > index)
	}
	return len(r.awaitedVoters()) == 0 && !slices.ContainsFunc(r.votersToCompare(), isAhead)
}

// askForLogEnds is called with each tick. It also asks voters that have answered, because they may lose power too.
func (r *replica) askForLogEnds() {
	if r.host.now < r.doubt.askAt || r.role == raft.StateCandidate { // a refusal would count as a lost vote
		return
	}
	for _, v := range r.votersToCompare() {
		r.outgoing = append(r.outgoing, r.powerCutMessage(raftpb.MsgVote, v.ID))
		r.doubt.askAt = r.host.now + r.host.electionMs()/4
	}
}

func (r *replica) powerCutMessage(kind raftpb.MessageType, to uint64) *raftpb.Message {
	return &raftpb.Message{Type: &kind, To: &to, From: new(r.id), Term: new(r.term), Context: []byte(powerCutContext)}
}

// answerWithLogEnd answers the question of a replica in doubt, when this replica's term is durable.
func (r *replica) answerWithLogEnd(to uint64) {
	answer := r.powerCutMessage(raftpb.MsgVoteResp, to)
	answer.Reject = new(true)
	// A replica that knows of no vote of its own cannot be elected, so its log must not block the others. They have
	// its committed entries: see mustSync.
	if r.conf.votes(r.id) || r.applied < r.commit {
		answer.LogTerm = new(r.log.lastTerm())
		answer.Index = new(r.log.last())
	}
	r.host.respond(r, []*raftpb.Message{answer}, new(Effects))
}

// recordLogEnd keeps the end of the sender's log. senderTerm is the term in which it has sent the message.
func (r *replica) recordLogEnd(m *raftpb.Message, senderTerm uint64) {
	if r.inDoubt() && senderTerm > r.doubt.lostTerm && r.conf.votes(m.GetFrom()) {
		expires := r.host.now + 4*r.host.electionMs() // pre-votes are up to two timeouts apart
		r.doubt.logEnds[m.GetFrom()] = logEnd{m.GetLogTerm(), m.GetIndex(), expires}
	}
}

// interceptForPowerCut applies the rules above to a received message. It returns true if Raft must not get it.
func (r *replica) interceptForPowerCut(m *raftpb.Message) bool {
	marked := string(m.Context) == powerCutContext
	switch kind := m.GetType(); {
	case marked && kind == raftpb.MsgVote:
		r.answerWithLogEnd(m.GetFrom())
		return m.GetTerm() <= r.term // Raft takes a higher term, unless it has a leader
	case marked && kind == raftpb.MsgVoteResp:
		r.recordLogEnd(m, m.GetTerm())
		return true
	case marked && kind == raftpb.MsgAppResp:
		return m.GetTerm() == r.term+1 && r.endTermByTransfer(m.GetFrom())
	case kind == raftpb.MsgPreVote:
		r.recordLogEnd(m, m.GetTerm()-1) // it names the term that the sender would begin
		return !r.maySupport(m.GetLogTerm(), m.GetIndex())
	case kind == raftpb.MsgVote:
		return !r.maySupport(m.GetLogTerm(), m.GetIndex())
	case kind == raftpb.MsgTimeoutNow, kind == raftpb.MsgPreVoteResp && !m.GetReject():
		return !r.maySupport(r.log.lastTerm(), r.log.last()) // these would make it a candidate
	}
	return false
}

// endTermByTransfer reports whether this leader is passing its group to a voter other than the one in doubt. That
// starts the next term within milliseconds. Stepping down would stop the group for an election timeout, so the
// leader does that only if no transfer is possible, or one has failed.
func (r *replica) endTermByTransfer(inDoubt uint64) bool {
	var best Progress
	r.host.Progress(r.group, func(p Progress) {
		if p.ID != inDoubt && p.CaughtUp && !p.Learner && p.Match > best.Match {
			best = p
		}
	})
	if best.ID != 0 && r.transferTerm != r.term {
		r.host.Transfer(r.group, best.ID)
	}
	return r.transferring != 0
}

// mustSync reports whether an entry needs an fsync under every policy. Comparing the voters' logs relies on two cases:
//
//   - The empty entry that begins a term. Without it, a log with uncommitted entries of an earlier term could seem
//     newer than one with committed entries (figure 8 of the Raft paper).
//   - All entries while the members change, until the commit of the last change is on disk. Otherwise a committed
//     entry could survive only on a learner, or on a voter that this replica no longer knows.
func (r *replica) mustSync(e *raftpb.Entry) bool {
	changePending := min(r.applied, r.written.Commit) < r.lastConfIndex || r.installing
	membersChange := changePending || r.conf.Joint() || len(r.conf.Learners) > 0
	return r.group == MetaGroup || recordType(e) != RecordEntry || membersChange ||
		r.host.traits(r.group, e.Data).Durable
}

// SyncEverything lets all records wait for an fsync under every policy. Call it if the next start could not
// recognize a power cut.
func (h *Host) SyncEverything() { h.syncsEverything = true }
