package node

import (
	"cmp"
	"errors"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/reconfig"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// raftRequests passes writes and reads to Raft groups, or refuses them with the reason.
type raftRequests struct {
	*cluster
	opts *Options
}

// propose passes a write to the partition's Raft group, which keeps entry if copied is set. The
// caller has called lockWrites.
func (r *raftRequests) propose(p *Partition, now int64, entry []byte, copied bool, sink Waiter) error {
	err := r.proposeWith(p, now, entry, entry, copied, sink)
	if err == nil && sink != nil { // no client waits for the node's own entries
		p.writes.Add(1)
	}
	return err
}

// proposeWith is propose for an entry that contains the entry with its writes; nil: it has none.
func (r *raftRequests) proposeWith(p *Partition, now int64, entry, writes []byte, copied bool, sink Waiter) error {
	switch {
	case p.mode.Load() == modeConverting && r.own.HasFlag(peers.DiskFull):
		r.noSpace.Add(1)
		return wal.ErrNoSpace
	case p.mode.Load() == modeConverting, sink != nil && !sink.Later():
		return wal.ErrBusy
	case !p.reading.Leads() && !p.transferringLeadership():
		return r.leaderOf(p)
	case r.loop.PendingBytes() >= r.opts.LogQueueBytes/2 && (p.Stalled() || p.batch.overdue()):
		// keep the room for other partitions
		r.busy.Add(1)
		return wal.ErrBusy
	case r.loop.PendingBytes() >= 2*r.opts.LogQueueBytes,
		r.loop.LogBytes() > r.opts.LogQueueBytes+r.opts.keepTotal():
		r.busy.Add(1)
		return wal.ErrBusy
	case r.tooLarge(writes):
		return wal.ErrTooLarge
	}
	var reserve memory.Reservation
	if writes != nil {
		if err := r.spaceFor(p); err != nil {
			return err
		}
		var err error
		reserve, err = p.admission.AdmitProposal(p.Table, writes)
		if err != nil {
			return err
		}
	}
	p.stamp(entry, now)
	p.clients.SetBudget(entry)
	p.admission.Reserve(reserve, entry, now)
	proposal := raftgroup.Proposal{Group: groupID(p.Number), Entry: entry, Owned: copied, Waiter: sink}
	if early, ok := sink.(LeaderWaiter); ok && early.LeaderAcks() && command.Unconditional(entry) {
		proposal.Early = statemachine.AnswerEarly
	}
	return r.enqueue(proposal)
}

// enqueue passes a proposal to the loop. That of a StreamWaiter waits for FlushProposals.
func (r *raftRequests) enqueue(p raftgroup.Proposal) error {
	if !r.loop.Propose(p) {
		return wal.ErrClosed
	}
	if _, flushes := p.Waiter.(StreamWaiter); !flushes {
		r.loop.Flush()
	}
	return nil
}

// proposeUnlimited is propose for a small entry that ends a transaction across partitions. Its locks stop
// other requests, so no limit may delay it. The group keeps entry.
func (r *raftRequests) proposeUnlimited(p *Partition, now int64, entry []byte, sink Waiter) error {
	if !p.reading.Leads() && !p.transferringLeadership() {
		return r.leaderOf(p)
	}
	p.stamp(entry, now)
	return r.enqueue(raftgroup.Proposal{Group: groupID(p.Number), Entry: entry, Owned: true, Waiter: sink})
}

// stamp gives an entry of a Raft group its log time.
func (p *Partition) stamp(entry []byte, now int64) {
	logTime := p.reading.LogTime()
	now = p.standby.Timestamp(logTime, now)
	logTime.StampEntry(entry, now, logTime.Ahead(now))
	if logTime.Behind(now) {
		command.MarkClockJump(entry)
	}
}

// tooLarge reports whether an entry exceeds MaxRecordBytes. Stored replies may add as much again,
// because a script can both write and return a value of the largest size.
func (r *raftRequests) tooLarge(entry []byte) bool {
	size, limit := int64(len(entry)), r.opts.MaxRecordBytes
	if size <= limit || limit <= 0 {
		return false
	}
	return size-min(command.OnceBytes(entry), limit) > limit || size > wal.FormatRecordBytes
}

// spaceFor returns an error if disks do not have enough space for a write to p; see raftgroup.Disks.
func (r *raftRequests) spaceFor(p *Partition) error {
	if !r.own.HasFlag(peers.DiskFull) && !r.peers.AnyHasFlag(peers.DiskFull) {
		return nil
	}
	disks := raftgroup.Disks{
		Self:       r.self,
		Full:       r.own.HasFlag(peers.DiskFull),
		FullMs:     r.loop.NowMs() - r.own.DiskFullSince(),
		TransferMs: 2 * reconfig.TransferInterval.Milliseconds(),
		PeerFull:   func(node ring.NodeID) bool { return r.peers.HasFlag(node, peers.DiskFull) },
	}
	err := disks.Refusal(p.reading.Configuration())
	if err == wal.ErrNoSpace {
		r.noSpace.Add(1)
	}
	return err
}

func (r *raftRequests) beginRead(p *Partition, level wire.Consistency, arg uint64, w ReadWaiter) (ReadGrant, error) {
	mode := p.mode.Load()
	answer, g := p.reading.Begin(level, arg)
	if answer == readNow && w != nil && p.reading.Stalled() {
		answer, g = readWait, p.reading.AfterApplying(g)
	}
	switch {
	case answer == readNow && mode == modeRaft:
		return g, nil
	case g.AtFollower && mode == modeRaft:
		r.readAtFollower(p, w)
		return g, nil
	case answer == readWait && mode == modeRaft:
		if !r.loop.Read(raftgroup.Read{Group: groupID(p.Number), At: g.mark, Lease: g.lease, Waiter: w}) {
			return ReadGrant{}, wal.ErrClosed
		}
		return g, nil
	case answer == readNotLeader:
		return ReadGrant{}, cmp.Or(r.leaderOf(p), ErrNoLeader)
	}
	return ReadGrant{}, r.leaderOr(p, ErrNotHere)
}

func (r *raftRequests) leaderOr(p *Partition, otherwise error) error {
	if err := r.leaderOf(p); err != nil && !errors.Is(err, ErrNoLeader) {
		return err
	}
	return otherwise
}

func (r *raftRequests) endRead(p *Partition, g ReadGrant) error {
	switch p.reading.End(g) {
	case readNotLeader:
		return r.leaderOr(p, errLease)
	case readNotHere:
		return r.leaderOr(p, ErrNotHere)
	}
	return nil
}

// refusal returns the error for a request that a group here could not execute.
func (r *raftRequests) refusal(group uint32) error {
	if group > 0 {
		if err := r.leaderOf(r.partitions[group-1]); err != nil {
			return err
		}
	}
	return ErrNoLeader
}
