package raftgroup

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Waiter gets the outcome of a proposal or a read. Exactly one of its methods is called, once. They run on the
// loop or in a Batch, so they must not block.
type Waiter interface {
	// Done is called when the entry has been applied here, or when the read may be executed.
	Done()
	// Failed is called otherwise. The error is usually a result of Machine.Refusal.
	Failed(error)
}

// OrderedWaiter is a Waiter whose entry depends on the index of an earlier entry, or the other way round.
type OrderedWaiter interface {
	Waiter
	// Appended is called when the entry has its place in this leader's log. It can still be lost.
	Appended(index, term uint64)
	// OnlyInTerm returns the term in which this replica must still lead; 0: any. Otherwise the proposal
	// is refused. So if the entry is committed, so are all that were appended before it in that term.
	OnlyInTerm() uint64
}

// Reasons why a proposal or a read has failed.
var (
	// ErrNotLeader: the proposal was not executed and will not be.
	ErrNotLeader = errors.New("this replica does not lead its group")
	// ErrUnknown: leadership was lost before the proposal was committed, so the outcome is unknown.
	ErrUnknown = errors.New("leadership was lost before the proposal was known to be committed")
	// ErrTimeout: there was no leader for an election timeout. The proposal was not executed.
	ErrTimeout = errors.New("the group has no leader")
)

// replica is this node's replica of one Raft group. It connects the library's RawNode, which is the protocol
// itself, with the log, the Machine and the waiters. Its parts hold the state of one job each.
type replica struct {
	host  *Host
	c     RaftConfig
	rn    *raft.RawNode
	log   *memLog
	dirty bool // it is in Host.dirty

	// The state of the protocol, as Raft last reported it.
	role   raft.StateType
	lead   uint64 // 0: unknown
	term   uint64
	commit uint64 // written.Commit or higher

	// Proposing (propose.go) and reading (reads.go).
	proposals proposals
	reads     readQueue

	// Persisting (persist.go). written is the hard state in the newest record. recorded is set when there is
	// such a record. It must be the replica's first one, because it distinguishes a Raft group from a
	// standalone group.
	written  HardState
	recorded bool

	// Sending (send.go), and its optimisations.
	outgoing      []*raftpb.Message // to others, for the next Work
	commitNotices commitNotices
	large         largeAppends
	spare         spareChoice

	// Receiving (receive.go). mayEndAt is where Raft's log may end now, because messages since the last Work
	// overwrite later entries. unknownReplicas has the nodes of senders that are not in conf, so that they
	// can get an answer.
	mayEndAt        uint64
	readContexts    readContexts
	unknownReplicas map[uint64]ring.NodeID

	// Applying (apply.go).
	applied, appliedTerm uint64
	conf                 *Configuration // after the last applied entry
	unapplied            applyQueue

	// Changes of members and of the leader (reconfigure.go). sealAt was the end of the log when conf was
	// applied here, and seal requests an empty entry after it: see Status.Sealed.
	sealAt uint64
	seal   bool
	// transferring is when a leadership transfer started; 0: none. transferTerm is the term of the last
	// transfer. The message that lets the other replica start an election may still be on its way, and
	// voters follow it without regard to the lease. So the leader has no lease for the rest of that term.
	transferring int64
	transferTerm uint64
	// lastActive has the time at which a leader has last heard from each active replica (status.go).
	lastActive map[uint64]int64
	progress   commitProgress

	// Snapshots (snapshots.go). pins are the log positions from which slow followers must continue after a
	// snapshot, by replica id. incoming is the configuration of a received snapshot, installing is set while
	// it is being loaded, and afterInstall has the messages that Raft gets afterwards.
	pins         map[uint64]uint64
	incoming     *Configuration
	installing   bool
	afterInstall []*raftpb.Message
}

// RaftConfig is the initial state of a replica, for a new replica or after a restart.
type RaftConfig struct {
	Group   uint32
	Hard    HardState
	Conf    *Configuration // configuration at index Applied
	Machine Machine
	// Applied is the index up to which the Machine has applied all entries.
	Applied, AppliedTerm uint64
	Entries              []Entry // entries after Applied
	// Gate and Packer may be nil.
	Gate   Gate
	Packer Packer
	// Reads is shared with the readers of the Machine; it may be nil.
	Reads *SharedReadState
	// Forward lets followers forward proposals to the leader. The proposers learn the outcome from the
	// Machine.
	Forward bool
	// MinEntryBytes is the size below which a forwarded entry is dropped, because no replica could apply it.
	MinEntryBytes int
	// Batches lets the caller apply the group's writes: see Host.NextBatch. Otherwise Work does.
	Batches bool
	// Diverged is set if the log after Applied belongs to a different history. Entries does not contain it.
	// Before any other record, the replica records that the snapshot replaces the log.
	Diverged bool
	// Parent is the group whose split at index Applied has just made this replica, if the replica has no
	// snapshot; otherwise 0. The host must have that group.
	Parent uint32
	// Campaign lets the replica start an election at once, and again with each tick until there is
	// a leader: the other voters may not have begun yet.
	Campaign bool
}

func newReplica(h *Host, c RaftConfig) (*replica, error) {
	c.Reads = cmp.Or(c.Reads, new(SharedReadState))
	r := &replica{
		host: h, c: c, conf: c.Conf, applied: c.Applied, appliedTerm: c.AppliedTerm,
		proposals:       proposals{machine: c.Machine, gate: c.Gate, counters: &h.counters},
		reads:           readQueue{machine: c.Machine, shared: c.Reads, counters: &h.counters, next: h.o.Seed},
		mayEndAt:        math.MaxUint64,
		unknownReplicas: map[uint64]ring.NodeID{},
		lastActive:      map[uint64]int64{},
		pins:            map[uint64]uint64{},
	}
	if c.Packer != nil {
		c.Packer.Restored()
	}
	hard := c.Hard
	newest := c.AppliedTerm
	if n := len(c.Entries); n > 0 {
		newest = max(newest, c.Entries[n-1].Term)
	}
	// The snapshot or the last entry has a newer term than the hard state. This replica has not voted in
	// that term, because a vote is always recorded first.
	if newest > hard.Term {
		hard.Term, hard.Vote = newest, 0
	}
	hard.Commit = max(hard.Commit, c.Applied)
	r.written, r.commit = hard, hard.Commit // its first record must not be older than the result of StateRecords
	r.log = &memLog{conf: r.conf.confState(), offset: c.Applied, offsetTerm: c.AppliedTerm}
	r.log.applied = func() (uint64, uint64, *raftpb.ConfState) { return r.applied, r.appliedTerm, r.conf.confState() }
	r.log.hard = raftpb.HardState{Term: &hard.Term, Vote: &hard.Vote, Commit: &hard.Commit}
	entries := make([]*raftpb.Entry, len(c.Entries))
	for i := range c.Entries {
		entries[i] = c.Entries[i].pb()
		r.announceAppended(entries[i])
	}
	r.log.append(entries)
	if hard.Commit > r.log.last() {
		return nil, fmt.Errorf("group %d: committed up to index %d, but the log ends at %d",
			c.Group, hard.Commit, r.log.last())
	}
	rn, err := raft.NewRawNode(h.raftConfig(r))
	if err != nil {
		return nil, fmt.Errorf("group %d: %w", c.Group, err)
	}
	r.rn, r.term = rn, hard.Term
	if c.Campaign {
		if err := rn.Campaign(); err != nil {
			return nil, fmt.Errorf("group %d: %w", c.Group, err)
		}
	}
	r.markDirty()
	return r, nil
}

// pb returns the entry in Raft's format.
func (e *Entry) pb() *raftpb.Entry {
	kind := raftpb.EntryNormal
	if e.Type == RecordConf {
		kind = raftpb.EntryConfChangeV2
	}
	return &raftpb.Entry{Type: kind.Enum(), Term: &e.Term, Index: &e.Index, Data: e.Payload}
}

// recordType returns the log's record type for an entry.
func recordType(e *raftpb.Entry) uint8 {
	switch {
	case e.GetType() == raftpb.EntryConfChangeV2:
		return RecordConf
	case len(e.Data) == 0:
		return RecordEmpty
	}
	return RecordEntry
}

// markDirty lets the host's next Work process the group.
func (r *replica) markDirty() {
	if !r.dirty {
		r.dirty = true
		r.host.dirty = append(r.host.dirty, r)
	}
}

// work processes all events of the group.
func (r *replica) work(fx *Effects) error {
	r.dirty, r.mayEndAt = false, math.MaxUint64
	if !r.recorded {
		fx.Records = r.firstRecords(fx.Records)
		fx.Sync, r.recorded = true, true
	}
	if err := r.applyCommitted(fx); err != nil { // entries that have waited for a Batch
		return err
	}
	for {
		r.proposeSeal()
		r.proposeQueued()
		r.startReads()
		if !r.rn.HasReady() {
			if !r.installing {
				r.incoming = nil // the received snapshot was not needed
			}
			return nil
		}
		rd := r.rn.Ready()
		var voteRequests []*raftpb.Message
		for i, m := range rd.Messages {
			var err error
			switch to := m.GetTo(); {
			case to == raft.LocalAppendThread:
				r.append(m, fx)
			case to == raft.LocalApplyThread:
				r.unapplied.messages.Push(m)
				err = r.applyCommitted(fx)
			case m.GetType() == raftpb.MsgVote:
				voteRequests = append(voteRequests, m)
			case !r.commitNotices.canSkip(m, rd.Messages[i+1:], r.log.last()):
				r.send(m, fx)
			}
			if err != nil {
				return err
			}
		}
		// Raft would ask for votes at once, and could become leader before its own vote is on disk. After a
		// crash it would not know that it had led in this term. It could be elected again in the same term,
		// and two different entries could get the same index and term. So delay the requests.
		r.host.respond(r, voteRequests, fx)
		if rd.SoftState != nil {
			r.setSoftState(rd.SoftState, fx)
		}
		if rd.HardState != nil && rd.HardState.GetTerm() != r.term {
			r.endTerm(rd.HardState.GetTerm())
		}
		for i := range rd.ReadStates {
			r.raftConfirmed(&rd.ReadStates[i])
		}
	}
}

// setSoftState records a new role or leader.
func (r *replica) setSoftState(s *raft.SoftState, fx *Effects) {
	was := r.role
	countRole(&r.host.counters, was, s.RaftState)
	if s.Lead != 0 && s.Lead != r.lead {
		r.host.counters.LeaderChanges++
	}
	r.role, r.lead = s.RaftState, s.Lead
	fx.changed(r.c.Group)
	if was == raft.StateLeader && r.role != raft.StateLeader {
		r.endTerm(r.term)
		r.proposals.failLostAt = cmp.Or(r.proposals.failLostAt, r.host.now+2*r.host.electionMs())
	}
	if r.role == raft.StateLeader {
		r.term = r.rn.BasicStatus().GetTerm()
	}
	if r.role == raft.StateLeader && was != raft.StateLeader && r.c.Packer != nil {
		r.proposals.addFirst(r.c.Packer.FirstEntry())
	}
	r.transferring = 0
}

// append converts what Raft must store into log records.
func (r *replica) append(m *raftpb.Message, fx *Effects) {
	group := r.c.Group
	if snap := m.GetSnapshot(); !raft.IsEmptySnap(snap) {
		// The snapshot's file is already in place. From now on, the entries that it replaces are invalid.
		meta := snap.GetMetadata()
		fx.Records = append(fx.Records, ResetRecord(group, meta.GetIndex(), meta.GetTerm()))
		fx.Sync = true
		r.log.reset(meta.GetIndex(), meta.GetTerm())
		r.installing = true
		fx.Installs = append(fx.Installs, Install{Group: group, Index: meta.GetIndex(), Term: meta.GetTerm()})
	}
	for _, e := range m.GetEntries() {
		fx.Records = append(fx.Records, wal.Record{
			Group:   group,
			Type:    recordType(e),
			Term:    e.GetTerm(),
			Index:   e.GetIndex(),
			Payload: e.Data,
		})
		// A weak fsync policy may lose data in a power cut, but not members: without them, no
		// leader can be elected.
		fx.Sync = fx.Sync || group == MetaGroup || e.GetType() == raftpb.EntryConfChangeV2
		r.announceAppended(e)
		r.assignIndex(e)
	}
	r.log.append(m.GetEntries())
	// The meta group records each commit index. Otherwise a removed user would be back after a restart,
	// until the node hears from a leader.
	mustRecord := len(m.GetEntries()) > 0 || m.GetSnapshot() != nil || group == MetaGroup
	switch {
	case m.Term != nil:
		r.commit = m.GetCommit()
		r.c.Reads.Commit.Store(r.commit)
		r.hardState(HardState{
			Replica: r.c.Hard.Replica,
			Term:    m.GetTerm(),
			Vote:    m.GetVote(),
			Commit:  m.GetCommit(),
		}, mustRecord, fx)
	case mustRecord && r.commit > r.written.Commit:
		h := r.written
		h.Commit = r.commit
		r.hardState(h, true, fx)
	}
	r.host.respond(r, m.GetResponses(), fx)
}

// hardState stores a hard state. It returns it as a record if the term or vote has changed, or if
// mustRecord is set. A new commit index alone needs no record, because after a restart the leader
// sends it again.
//
// But the commit index is recorded together with the next entries. A replica with such an entry must
// restart with the configuration that was committed before it. With the previous configuration, a different
// set of replicas could be a majority, even this replica alone.
func (r *replica) hardState(h HardState, mustRecord bool, fx *Effects) {
	voted := h.Term != r.written.Term || h.Vote != r.written.Vote
	if voted || mustRecord {
		r.written = h
		fx.Records = append(fx.Records, StateRecord(r.c.Group, h))
		fx.Sync = fx.Sync || voted // under every policy: a replica that forgets its vote could vote twice
	}
}

// firstRecords appends the records that must come before all others of this replica or this start.
func (r *replica) firstRecords(recs []wal.Record) []wal.Record {
	if parent := r.host.replicas[r.c.Parent]; r.c.Parent != 0 && !mutant.On(mutant.UnrecordedFork) {
		// Recovery must apply the split before it reads the records of this replica.
		hard := parent.written
		hard.Commit = max(hard.Commit, r.c.Applied)
		origin := Origin{Parent: r.c.Parent, Term: r.c.AppliedTerm, Index: r.c.Applied, Replica: r.c.Hard.Replica}
		recs = append(recs, StateRecord(r.c.Parent, hard), ForkRecord(r.c.Group, origin))
	}
	recs = append(recs, StateRecord(r.c.Group, r.written))
	if r.c.Diverged {
		recs = append(recs, ResetRecord(r.c.Group, r.applied, r.appliedTerm))
	}
	return recs
}

// announceAppended shows a new entry of the log to the Gate and the Packer.
func (r *replica) announceAppended(e *raftpb.Entry) {
	var proposed []byte
	if recordType(e) == RecordEntry {
		proposed = e.Data
	}
	if r.c.Gate != nil {
		r.c.Gate.Appended(e.GetIndex(), proposed)
	}
	if r.c.Packer != nil && proposed != nil {
		r.c.Packer.Appended(proposed)
	}
}

// assignIndex assigns the index of a new entry to the oldest proposal that Raft has accepted.
func (r *replica) assignIndex(e *raftpb.Entry) {
	q := &r.proposals
	if q.stepped.Len() == 0 || e.GetTerm() != r.term || recordType(e) != RecordEntry {
		return
	}
	p := q.stepped.Pop()
	if invariants.Enabled {
		invariants.Check(string(p.Entry) == string(e.Data),
			"proposals are appended in the order in which they were made")
	}
	for n := q.pending.Len(); n > 0 && q.pending.Items()[n-1].index >= e.GetIndex(); n-- {
		// Another leader has overwritten the entry here. Another replica may still have it, become leader,
		// and commit it.
		q.failUnknown(q.pending.PopNewest())
	}
	if ordered, ok := p.Waiter.(OrderedWaiter); ok {
		ordered.Appended(e.GetIndex(), e.GetTerm())
	}
	if p.Early != nil && (q.gate == nil || !q.gate.MayRefuse()) {
		r.host.early = append(r.host.early, earlyWait{r.host.batch + 1, r, e.GetIndex(), p})
		p.Waiter = nil
	}
	q.pending.Push(pending{e.GetIndex(), e.GetTerm(), p.Waiter, len(p.Entry)})
}

// applyConfChange applies a configuration change to Raft.
func (r *replica) applyConfChange(cc *raftpb.ConfChangeV2) (next *raftpb.ConfState) {
	if mutant.On(mutant.NaiveSwap) && len(cc.Changes) > 0 {
		// wrong on purpose: single changes without a joint configuration
		for _, one := range cc.Changes {
			next = r.rn.ApplyConfChange(&raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{one}})
		}
		return next
	}
	return r.rn.ApplyConfChange(cc)
}

// tick advances the group's time by one tick.
func (r *replica) tick() {
	r.rn.Tick()
	r.markDirty()
	r.c.Campaign = r.c.Campaign && r.lead == 0
	if r.c.Campaign && r.rn.BasicStatus().RaftState != raft.StateCandidate {
		_ = r.rn.Campaign() // an error means that it cannot be elected now
	}
	r.checkCommitProgress()
	if r.transferring != 0 && r.host.now-r.transferring > r.host.electionMs() {
		r.transferring = 0 // Raft has also ended the transfer
	}
	r.expireProposals()
	r.recordActive()
	r.expireReads()
	r.compact()
}

// compact removes applied entries from memory that no follower is likely to need.
func (r *replica) compact() {
	if r.log.bytes <= r.host.o.KeepBytes || r.installing {
		return
	}
	if r.unapplied.done > 0 {
		return // Raft learns of applied entries only when a whole message is applied, and may read them until then
	}
	upTo := r.applied
	if !r.host.overKeepLimit || r.log.bytes <= r.host.hardKeepBytes() {
		for _, pin := range r.pins {
			upTo = min(upTo, pin)
		}
		if r.role == raft.StateLeader {
			upTo = min(upTo, r.slowest())
		}
	}
	r.log.compact(r.log.keepNewest(upTo, r.host.o.KeepBytes))
}

// close fails all waiting requests.
func (r *replica) close() {
	r.proposals.failQueue(ErrNotLeader)
	r.proposals.failStepped()
	r.proposals.skip(math.MaxUint64)
	r.reads.failAll(ErrNotLeader)
	r.c.Machine.Lease(0)
}
