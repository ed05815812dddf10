package partition

import (
	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/reconfig"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file decides whether a write may enter the log. Every write passes the method admit of its sequencer, also on
// the shortcuts. So a new limit of a node or a partition goes here: into admitWriter if it holds in both modes.
// After an error, nothing was executed. wal.ErrBusy is backpressure: the caller tries again soon.
//
// A check is outside admit only if it needs information that admit lacks. In the order in which a write meets them:
//
//	engine/admit.go          needs the request: the user's rights, the sizes of arguments, a key that a job has
//	                         reserved. It also checks leader and memory early
//	engine/optimistic        needs a job's commands as they run: the same rights and sizes (workspace.admit), and
//	                         the memory for the job's copies and for its stored reply
//	sideloads.go             disk space for a large value, whose file is written before the partitions are locked
//	wal.Log.Append           on a standalone node: the log's queue, disk and record size, which all partitions
//	                         share. Only the log's own lock makes the check and the append one step
//	raftgroup                what has changed while the proposal waited for the loop: the leader and a
//	                         transaction's locks (propose.go), and disk space (full_disk.go, which calls NoSpace)
//	statemachine/apply.go    depends on earlier entries of the log, so all replicas must decide alike: see refuse
//
// The caller holds the locks that order the writes of all partitions involved. So CloseTables cannot remove a
// table during an admitted write.

// admitWriter has the rules of both modes about who may write: nobody on a node that is starting or closing, only
// the source on a standby, and only the owner during a WriteLock. writes has the ops of the part.
func (s *Set) admitWriter(part *Part, writes []byte) error {
	if !s.Ready() {
		return wal.ErrClosed
	}
	standby := s.Standby
	if (standby.On() || part.Replayed) && isClientWrite(writes, part.Sink) {
		if err := standby.Admit(part.Replayed); err != nil {
			return err
		}
	}
	switch p := part.Partition; {
	case part.WriteLock != nil && !part.WriteLock.protects(p):
		return ErrCheckFailed
	case part.WriteLock != p.writeLock && !part.Internal:
		return p.writeLock.refuseWrite()
	}
	return nil
}

// admit checks a write on a standalone node, which only needs memory. The log itself refuses a record that it
// has no space for.
func (w standaloneWriter) admit(parts []Part) error {
	var growth command.Growth
	for i := range parts {
		p := parts[i].Partition
		entry := parts[i].Entry
		if err := w.admitWriter(&parts[i], entry); err != nil {
			return err
		}
		if p.admission.NeedsEstimate(entry, len(parts)) {
			p.admission.Estimate(&growth, p.Table, entry)
		}
	}
	err := w.Limiter.Admit(growth)
	for i := 0; i < len(parts) && err != nil; i++ {
		err = parts[i].Partition.limitMemoryWait(err)
	}
	return err
}

// admitsInPlace reports whether a request may change a table before it is logged (inplace.go). The request may turn
// out to write, and to need memory. It may also only read, so it must not set WriteLock.Wanted. If the answer is no,
// the request takes the plain path, which gives the reason.
func (w standaloneWriter) admitsInPlace(p *Partition) bool {
	return w.Ready() && !w.Standby.On() && p.writeLock == nil && !w.Limiter.UnderPressure()
}

// admit checks a write to a Raft group, which needs its leader, enough voters, space in the queue, and disk
// space and memory on its replicas.
func (w raftWriter) admit(part *Part) (err error) {
	p := part.Partition
	writes := part.Entry
	message, _ := part.Sink.(*messageWaiter) // nil unless Participate is the caller
	if message != nil {
		writes = message.writes
	}
	defer func() { p.noteOutcome(writes, err) }()
	if err := w.admitWriter(part, writes); err != nil {
		return err
	}
	switch {
	case w.Own.AddressClaimed.Load():
		return ErrAddressClaimed
	case message != nil && message.aheadMs > monoclock.Tolerance:
		return ErrClockBehind
	case !p.raft.Leads() && !p.transferringLeadership():
		return w.Reader.Leader(p)
	case message != nil && message.unlimited: // it ends a transaction, and so frees locked keys
		return nil
	}
	if !w.hasEnoughVoters(p) && isClientWrite(writes, part.Sink) {
		return NoReplicasError(w.View())
	}
	if err := w.Commands.CheckEntry(writes, w.Version); err != nil {
		return wire.NewError(wire.Unsupported, err.Error())
	}
	if err := w.queueSpaceFor(p); err != nil {
		w.Writer.RefusedBusy.Add(1)
		return err
	}
	if w.tooLarge(writes) {
		return wal.ErrTooLarge
	}
	p.admitted = memory.Reservation{}
	if writes == nil {
		return nil
	}
	if err := w.Writer.spaceFor(p, false); err != nil {
		return err
	}
	p.admitted, err = p.admission.AdmitProposal(p.Table, writes)
	return p.limitMemoryWait(err)
}

// SetMinReplicas takes the number of voters that a write needs from a new state of the meta group.
// It returns the previous meta.State.MinReplicas, or 0 at the first call.
func (s *Set) SetMinReplicas(view *meta.State) (previous int) {
	s.forming.Store(view.Forming() > 0)
	return int(s.minReplicas.Swap(int32(view.MinReplicas())))
}

// hasEnoughVoters reports whether a write to p would reach as many disks as the cluster promises.
func (s *Set) hasEnoughVoters(p *Partition) bool {
	return !s.forming.Load() && len(p.raft.Configuration().Voters) >= int(s.minReplicas.Load())
}

// queueSpaceFor returns a wal.BusyError if too many bytes wait for a majority or to be applied.
func (w raftWriter) queueSpaceFor(p *Partition) error {
	loop := w.raftLoop
	switch pendingBytes := loop.PendingBytes(); {
	case pendingBytes >= 2*w.QueueBytes:
		return wal.BusyError("the writes that wait for a majority have filled twice log-queue-bytes; " +
			"try again, and check the nodes' disks and network")
	case loop.LogBytes() > w.QueueBytes+w.RaftLogBytes:
		return wal.BusyError("the Raft logs in memory exceed their share by log-queue-bytes; " +
			"try again, and look for a node that lags in vega-client cluster status")
	case pendingBytes >= w.QueueBytes/2 && (p.Stalled() || p.BatchOverdue()):
		// A partition that makes no progress leaves the rest of the queue to the others.
		return wal.BusyError("the partition makes no progress, and half of log-queue-bytes is in use; " +
			"try again, and see vega-client cluster status")
	}
	return nil
}

// isClientWrite reports whether an entry changes keys for a client. Three kinds of entries do not. The node's own
// entries have no sink, and change only what has expired. Some messages of two-phase commit have no writes, such
// as the empty transaction that marks the moment of a backup (its barrier). And the beginning of a watch changes
// no key.
func isClientWrite(writes []byte, sink Waiter) bool {
	_, watches := command.WatchOf(writes)
	return writes != nil && sink != nil && !watches
}

// tooLarge reports whether an entry exceeds MaxRecordBytes. Stored replies may add as much again,
// because a script can both write and return a value of the largest size. Only the
// format limits the commit of a job, whose memory is reserved on all replicas: see transactions.Manager.ReserveMemory.
func (w raftWriter) tooLarge(entry []byte) bool {
	size := int64(len(entry))
	limit := w.MaxRecordBytes
	if size <= limit || limit <= 0 {
		return false
	}
	if w.Commands.IsCommit(entry) {
		const prepareBytes = 1 << 20 // for the other fields of a txn.Prepare
		return size > wal.FormatRecordBytes-prepareBytes
	}
	return size-min(command.OnceBytes(entry), limit) > limit || size > wal.FormatRecordBytes
}

// spaceFor returns an error if disks do not have enough space for a write to p; see raftgroup.Disks. lacks
// means that the write does not fit into this node's log.
func (w *Writer) spaceFor(p *Partition, lacks bool) error {
	s := w.set
	full := s.Own.HasFlag(peers.DiskFull)
	if !full && !lacks && !s.Peers.AnyHasFlag(peers.DiskFull) {
		return nil
	}
	disks := raftgroup.Disks{
		Self:       s.Leaders.Self(),
		Full:       full || lacks,
		TransferMs: 2 * reconfig.TransferInterval.Milliseconds(),
		// A silent node cannot store the write either.
		PeerFull: func(node ring.NodeID) bool { return s.Peers.HasFlag(node, peers.DiskFull) || s.Peers.Silent(node) },
	}
	if full {
		disks.FullMs = s.raftLoop.NowMs() - s.Own.DiskFullSince.Load()
	}
	err := disks.Refusal(p.raft.Configuration())
	if err == wal.ErrNoSpace {
		w.RefusedNoSpace.Add(1)
	}
	return err
}

// NoSpace repeats admit's check of the disks for a proposal that still waits in the inbox. It implements that
// method of raftgroup.DiskMonitor.
func (w *Writer) NoSpace(group uint32, lacks bool) error {
	return w.spaceFor(w.set.all[group-1], lacks)
}
