package raftgroup

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// This file lets a replica rejoin its group safely after a power failure.
//
// Under a weak fsync policy, a power failure can destroy entries that the replica has already
// acknowledged. We call the replica's term at the time of the failure the lost term. The replica
// still knows this term, because terms and votes are synced under every policy. Raft relies on
// acknowledged entries in two places, and each needs a fix.
//
// First, the leader of the lost term never resends entries that were acknowledged. The replica
// therefore advances to the next term. This forces the election of a new leader, which starts with
// no assumptions about its followers' logs.
//
// Second, a vote asserts that the candidate has every entry that the voter has acknowledged.
// Suppose that A and B commit a write and B then loses it. B and C could elect C, which would
// overwrite A's copy. To prevent this, B is marked as recovering and does not support any
// candidate, including itself. B stops recovering once its log contains an entry from a later term,
// because the leader of that term had all previously committed entries, and B's log now matches
// that leader's log up to that entry. This follows the recovery protocol of Viewstamped Replication
// (Liskov and Cowling, 2012, section 4.3).
//
// With that rule alone, no leader could be elected if a majority were recovering. A recovering
// replica therefore asks all voters for their last log entry, and does support a candidate whose
// log is at least as up to date as all of theirs. Such a candidate has every committed entry that
// survived on any voter. A response counts only if the voter has moved past the lost term, because
// until then the voter could still acknowledge more entries from that term.
//
// The query is encoded as a MsgVote from a candidate with an empty log, which Raft always rejects.

// powerLossContext is the message context that marks the query for a voter's last entry, the
// response to that query, and a recovering replica's rejection of the lost term's leader.
const powerLossContext = "power cut"

// lossRecovery holds the state of a replica that may have lost acknowledged entries.
type lossRecovery struct {
	lostTerm  uint64            // 0 if there was no power failure
	crashTerm uint64            // see Host.AfterCrash; 0 if there was no crash
	logEnds   map[uint64]logEnd // by replica ID
	skipped   []uint64          // voters that need not respond; see Host.StopWaiting
	queryAt   int64             // when to send the next query
}

// logEnd identifies the last entry in another replica's log.
type logEnd struct {
	term, index uint64
	// expires is the time after which this information is too old to use, so that the replica does
	// not rely on a voter that responded and then failed.
	expires int64
}

// AfterPowerLoss tells the host that the group's replica may have lost entries that it acknowledged
// in term or earlier. Call it before the first event, and call it again with the same term on every
// later startup. It has no effect once the replica has caught up.
func (h *Host) AfterPowerLoss(group uint32, term uint64) {
	r := h.replicas[group]
	if r == nil {
		return
	}
	r.loss = lossRecovery{lostTerm: term, logEnds: map[uint64]logEnd{}}
	if r.recovering() && r.rn.BasicStatus().GetTerm() <= term {
		r.enterTerm(term + 1)
	}
}

// AfterCrash tells the host that the previous process left unsynced entries behind, which should
// have survived in the page cache. terms holds each group's term at the time of the crash. If a
// leader later proves that entries are missing, the host calls onLoss and treats the crash as a
// power failure instead of failing with ErrAmnesia. Call AfterCrash after AfterPowerLoss.
func (h *Host) AfterCrash(terms map[uint32]uint64, onLoss func()) {
	h.onLoss = onLoss
	for _, r := range h.order {
		r.loss.crashTerm = terms[r.group]
	}
}

// explainLoss reports whether a power failure accounts for the loss of entries that this replica
// acknowledged in term. If it returns true, the replica has moved past that term.
func (r *replica) explainLoss(term uint64) bool {
	h := r.host
	// The entries were acknowledged before what seemed to be a process crash, so it must have
	// been a power failure. Start recovery for every group.
	if term <= r.loss.crashTerm && term > r.loss.lostTerm {
		h.onLoss()
		// The replicas forget their leaders, so delay voting as after a restart.
		h.noVotesUntil = h.now + h.electionMs()
		for _, other := range h.order { // all groups share the log
			if other.loss.crashTerm != 0 {
				h.AfterPowerLoss(other.group, other.loss.crashTerm)
			}
		}
	}
	return term <= r.loss.lostTerm
}

// StopWaiting lets a recovering replica proceed without hearing from voter. Any entries that exist
// only on that voter may be lost as a result.
func (h *Host) StopWaiting(group uint32, voter uint64) {
	if r := h.replicas[group]; r != nil {
		r.loss.skipped = append(r.loss.skipped, voter)
	}
}

// recovering reports whether the replica may still be missing entries that it acknowledged before a
// power failure.
func (r *replica) recovering() bool {
	return r.loss.lostTerm != 0 && r.log.lastTerm() <= r.loss.lostTerm
}

// votersToCompare returns the voters whose last entries this replica must know before it supports a
// candidate.
func (r *replica) votersToCompare() []Replica {
	if !r.recovering() {
		return nil
	}
	return slices.DeleteFunc(r.conf.Replicas(), func(v Replica) bool {
		return v.ID == r.id || v.Role != Voter || slices.Contains(r.loss.skipped, v.ID)
	})
}

// awaitedVoters returns the subset of votersToCompare that has not responded recently.
func (r *replica) awaitedVoters() []Replica {
	return slices.DeleteFunc(r.votersToCompare(), func(v Replica) bool {
		return r.loss.logEnds[v.ID].expires > r.host.now
	})
}

// maySupport reports whether the replica may help elect a candidate whose last entry has the given
// term and index. Raft additionally compares that entry with the replica's own log.
func (r *replica) maySupport(term, index uint64) bool {
	isAhead := func(v Replica) bool {
		end := r.loss.logEnds[v.ID]
		return end.term > term || (end.term == term && end.index > index)
	}
	return len(r.awaitedVoters()) == 0 && !slices.ContainsFunc(r.votersToCompare(), isAhead)
}

// queryLogEnds periodically asks the voters for their last entries. It is called on every tick.
// Voters that have already responded are asked again, because they may lose power too.
func (r *replica) queryLogEnds() {
	// A candidate does not send queries, because Raft would count the responses as rejected votes.
	if r.host.now < r.loss.queryAt || r.role == raft.StateCandidate {
		return
	}
	for _, v := range r.votersToCompare() {
		r.outgoing = append(r.outgoing, r.recoveryMessage(raftpb.MsgVote, v.ID))
		r.loss.queryAt = r.host.now + r.host.electionMs()/4
	}
}

// recoveryMessage returns a message of the given type that is marked with powerLossContext.
func (r *replica) recoveryMessage(kind raftpb.MessageType, to uint64) *raftpb.Message {
	return &raftpb.Message{Type: &kind, To: &to, From: new(r.id), Term: new(r.term), Context: []byte(powerLossContext)}
}

// replyWithLogEnd responds to a recovering replica's query. The response is held back until this
// replica's term is durable.
func (r *replica) replyWithLogEnd(to uint64) {
	reply := r.recoveryMessage(raftpb.MsgVoteResp, to)
	reply.Reject = new(true)
	// A replica that does not consider itself a voter cannot be elected, so it reports an empty log
	// to avoid blocking the other candidates. They already have its committed entries (see
	// mustSync).
	if r.conf.votes(r.id) || r.applied < r.commit {
		reply.LogTerm = new(r.log.lastTerm())
		reply.Index = new(r.log.last())
	}
	r.host.respond(r, []*raftpb.Message{reply}, new(Effects))
}

// recordLogEnd records the sender's last entry. senderTerm is the sender's term at the time that it
// sent m.
func (r *replica) recordLogEnd(m *raftpb.Message, senderTerm uint64) {
	if r.recovering() && senderTerm > r.loss.lostTerm && r.conf.votes(m.GetFrom()) {
		expires := r.host.now + 4*r.host.electionMs() // pre-votes can be two timeouts apart
		r.loss.logEnds[m.GetFrom()] = logEnd{m.GetLogTerm(), m.GetIndex(), expires}
	}
}

// interceptForRecovery applies the rules described at the top of this file to a received message.
// It reports whether the message must be withheld from Raft.
func (r *replica) interceptForRecovery(m *raftpb.Message) bool {
	marked := string(m.Context) == powerLossContext
	switch kind := m.GetType(); {
	case marked && kind == raftpb.MsgVote:
		r.replyWithLogEnd(m.GetFrom())
		// Let Raft see a higher term, which it adopts unless it has a leader.
		return m.GetTerm() <= r.term
	case marked && kind == raftpb.MsgVoteResp:
		r.recordLogEnd(m, m.GetTerm())
		return true
	case marked && kind == raftpb.MsgAppResp:
		// A recovering follower has moved to the next term. Raft would step down on seeing that
		// term, so withhold the message while a faster leadership transfer is in progress.
		return m.GetTerm() == r.term+1 && r.endTermByTransfer(m.GetFrom())
	case kind == raftpb.MsgPreVote:
		r.recordLogEnd(m, m.GetTerm()-1) // a pre-vote carries the sender's next term
		return !r.maySupport(m.GetLogTerm(), m.GetIndex())
	case kind == raftpb.MsgVote:
		return !r.maySupport(m.GetLogTerm(), m.GetIndex())
	case kind == raftpb.MsgTimeoutNow, kind == raftpb.MsgPreVoteResp && !m.GetReject():
		// These messages would make this replica a candidate.
		return !r.maySupport(r.log.lastTerm(), r.log.last())
	}
	return false
}

// endTermByTransfer tries to end the leader's term by transferring leadership to a voter other than
// the recovering replica, and reports whether a transfer is in progress. A transfer starts the next
// term within milliseconds, whereas stepping down would leave the group unavailable for an election
// timeout. The leader therefore steps down only if a transfer is impossible or has already failed.
func (r *replica) endTermByTransfer(recoveringID uint64) bool {
	var best Progress
	r.host.Progress(r.group, func(p Progress) {
		if p.ID != recoveringID && p.CaughtUp && !p.Learner && p.Match > best.Match {
			best = p
		}
	})
	if best.ID != 0 && r.transferTerm != r.term {
		r.host.Transfer(r.group, best.ID)
	}
	return r.transferring != 0
}

// mustSync reports whether e must be synced regardless of the fsync policy. Besides meta group
// entries and entries with the Durable trait, this covers two cases on which the comparison of the
// voters' logs depends:
//
//   - The empty entry that starts a term. If it were lost, a log with uncommitted entries from an
//     earlier term could appear more up to date than a log with committed entries (Figure 8 in the
//     Raft paper).
//   - All entries during a membership change, until the commit of the last change is on disk.
//     Otherwise a committed entry could survive only on a learner, or on a voter that this replica
//     no longer knows about.
func (r *replica) mustSync(e *raftpb.Entry) bool {
	changePending := min(r.applied, r.written.Commit) < r.lastConfIndex || r.installing
	membersChange := changePending || r.conf.Joint() || len(r.conf.Learners) > 0
	return r.group == MetaGroup || recordType(e) != RecordEntry || membersChange ||
		r.host.traits(r.group, e.Data).Durable
}

// SyncEverything makes all records wait for an fsync regardless of the policy. Call it if the next
// startup would be unable to detect a power failure.
func (h *Host) SyncEverything() { h.syncsEverything = true }
