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

// This file decides whether a write may enter the log. Every write goes through its sequencer's
// admit method, unless admitsInPlace has found that no limit is in force. This is therefore the place
// for any new limit on a node or partition.
//
// A limit that applies to both standalone and Raft partitions belongs in admitWriter. An error from
// admit means that nothing was executed. wal.ErrBusy signals backpressure, and the caller should
// retry shortly.
//
// A check is located elsewhere only if it needs information that admit does not have. In the order
// in which a write encounters them, those checks are:
//   - engine/admit.go checks what requires the request: the user's permissions, the sizes of the
//     arguments, and keys that a job has reserved. It also makes early checks of leadership and
//     memory.
//   - engine/optimistic checks a job's commands as they run. It applies the same permissions and
//     size limits (workspace.admit), and limits the memory for the job's copies and its stored
//     reply.
//   - sideloads.go checks the disk space for a large value, whose file is written before the
//     partitions are locked.
//   - On a standalone node, wal.Log.Append checks the log's queue, disk space and record size. All
//     partitions share the log, so only the log's own lock can make the check and the append
//     atomic.
//   - Package raftgroup rechecks what may have changed while the proposal was waiting for the loop:
//     leadership and a transaction's locks (propose.go), and disk space (full_disk.go, which calls
//     NoSpace).
//   - statemachine/apply.go rejects entries for reasons that depend on earlier entries in the log,
//     so that all replicas reach the same decision.
//
// The caller of admit holds the locks that order the writes of all partitions involved. This
// prevents CloseTables from closing a table during an admitted write.

// admitWriter checks who is allowed to write, which is the same for standalone and Raft partitions.
// A node that is starting or shutting down rejects all writes, a standby cluster accepts only the
// writes that it replays from its primary, and a partition with a WriteLock accepts only those from
// the lock's owner. writes contains the part's encoded operations.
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
	if err := part.Partition.admitDuringHolds(part); err != nil {
		return err
	}
	switch p := part.Partition; {
	// The writer has lost its lock, so the keys that it read may have changed.
	case part.WriteLock != nil && !part.WriteLock.protects(p):
		return ErrCheckFailed
	case part.WriteLock == p.writeLock, part.Internal:
		return nil
	// No client is waiting for an entry without a result callback, such as the removal of expired
	// keys, so it must not shorten the lock.
	case part.Sink == nil:
		return ErrWriteLocked
	default:
		return p.writeLock.rejectWrite()
	}
}

// admit checks a write on a standalone node. Beyond admitWriter, it only has to check memory,
// because the log itself rejects a record for which there is no space.
func (w standaloneWriter) admit(part *Part) error {
	if err := w.admitWriter(part, part.Entry); err != nil {
		return err
	}
	// Without an estimate, the limiter would object only to views that have exhausted the budget.
	if !part.Partition.admission.NeedsEstimate(part.Entry, 1) && !w.Memory.CancelsViews() {
		return nil
	}
	return w.admitMemory([]Part{*part})
}

// admitAll is like admit, for a write with any number of parts.
func (w standaloneWriter) admitAll(parts []Part) error {
	for i := range parts {
		if err := w.admitWriter(&parts[i], parts[i].Entry); err != nil {
			return err
		}
	}
	return w.admitMemory(parts)
}

// admitMemory checks that there is enough memory for all parts of a write together.
func (w standaloneWriter) admitMemory(parts []Part) error {
	var growth command.Growth
	for _, part := range parts {
		if p := part.Partition; p.admission.NeedsEstimate(part.Entry, len(parts)) {
			p.admission.Estimate(&growth, p.Table, part.Entry)
		}
	}
	err := w.Limiter.Admit(growth)
	// Turn the delay into a rejection if any of the partitions has waited too long for memory.
	for i := 0; i < len(parts) && err != nil; i++ {
		err = parts[i].Partition.limitMemoryWait(err)
	}
	return err
}

// admitsInPlace reports whether a request may modify a table before it is logged (see inplace.go),
// or may skip admit as part of a run.
// At this point we do not know what the request will do. It may write and need memory, so the node
// must not be under memory pressure. It may also be read-only, so this check must not set
// WriteLock.Wanted. If the result is false, the request falls back to the regular path, which
// reports the reason.
func (w standaloneWriter) admitsInPlace(p *Partition) bool {
	return w.Ready() && !w.Standby.On() && p.writeLock == nil && !p.DelaysReads() && !w.Limiter.UnderPressure()
}

// admit checks a write to a Raft group. This node must be the leader, the group must have enough
// voters, the proposal queue must have space, and the replicas must have enough disk space and
// memory.
func (w raftWriter) admit(part *Part) (err error) {
	p := part.Partition
	writes := part.Entry
	message, _ := part.Sink.(*messageWaiter) // nil unless called from Participate
	if message != nil {
		writes = message.writes
	}
	defer func() { p.recordOutcome(writes, err) }()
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
	case message != nil && message.unlimited: // the message finishes a transaction and releases its locks
		return nil
	}
	if !w.hasEnoughVoters(p) && isClientWrite(writes, part.Sink) {
		return NoReplicasError(w.View())
	}
	if err := w.Commands.CheckEntry(writes, w.Version); err != nil {
		return wire.NewError(wire.Unsupported, err.Error())
	}
	if err := w.queueSpaceFor(p); err != nil {
		w.Writer.RejectedBusy.Add(1)
		return err
	}
	if w.tooLarge(writes) {
		return wal.ErrTooLarge
	}
	if w.lacksMemoryFor(writes) {
		return wal.BusyError("the write is too large for the free memory; try again, add memory, or write " +
			"the value in parts")
	}
	p.admitted = memory.Reservation{}
	// A two-phase commit message without writes skips the disk space and memory checks.
	if writes == nil {
		return nil
	}
	if err := w.admitToDisk(part, writes); err != nil {
		return err
	}
	p.admitted, err = p.admission.AdmitProposal(p.Table, writes)
	return p.limitMemoryWait(err)
}

// SetMinReplicas reads the number of voters that a write requires from a new meta group state. It
// returns the previous value of meta.State.MinReplicas, or 0 on the first call.
func (s *Set) SetMinReplicas(view *meta.State) (previous int) {
	s.forming.Store(view.Forming() > 0)
	return int(s.minReplicas.Swap(int32(view.MinReplicas())))
}

// hasEnoughVoters reports whether a write to p would be stored on as many replicas as the cluster
// guarantees.
func (s *Set) hasEnoughVoters(p *Partition) bool {
	return !s.forming.Load() && len(p.raft.Configuration().Voters) >= int(s.minReplicas.Load())
}

// queueSpaceFor returns a wal.BusyError if too much data is waiting to be committed or applied.
func (w raftWriter) queueSpaceFor(p *Partition) error {
	loop := w.raftLoop
	switch pendingBytes := loop.PendingBytes(); {
	case pendingBytes >= 2*w.QueueBytes:
		return wal.BusyError("writes that are waiting for a majority have reached twice log-queue-bytes; " +
			"try again, and check the nodes' disks and network")
	case loop.LogBytes() > w.QueueBytes+w.RaftLogBytes:
		return wal.BusyError("the in-memory Raft logs exceed their limit by more than log-queue-bytes; try " +
			"again, and check vega-client cluster status for a lagging node")
	case pendingBytes >= w.QueueBytes/2 && (p.Stalled() || p.TransactionOverdue()):
		// Do not let a partition that is not making progress fill the rest of the queue, which the
		// other partitions need.
		return wal.BusyError("the partition is not making progress, and half of log-queue-bytes is in use; " +
			"try again, and check vega-client cluster status")
	}
	return nil
}

// isClientWrite reports whether an entry modifies keys on behalf of a client. Three kinds of
// entries do not:
//   - The node's own entries, which have no result callback (sink is nil) and modify only expired
//     data.
//   - Two-phase commit messages without writes, such as the empty transaction (the barrier) that
//     marks the point in time of a backup.
//   - An entry that starts a watch.
func isClientWrite(writes []byte, sink Waiter) bool {
	_, watches := command.WatchOf(writes)
	return writes != nil && sink != nil && !watches
}

// tooLarge reports whether an entry exceeds MaxEntryBytes. A stored reply may add up to the same
// amount again, because a script can both write and return a value of the maximum size. The commit
// of a job is limited only by the log's format, because its memory has been reserved on all
// replicas (see transactions.Manager.ReserveMemory).
func (w raftWriter) tooLarge(entry []byte) bool {
	size := int64(len(entry))
	limit := w.MaxEntryBytes()
	if size <= limit || limit <= 0 {
		return false
	}
	if w.Commands.IsCommit(entry) {
		const prepareBytes = 1 << 20 // allowance for the other fields of a txn.Prepare
		return size > wal.FormatRecordBytes-prepareBytes
	}
	return size-min(command.OnceBytes(entry), limit) > limit || size > wal.FormatRecordBytes
}

// admitToDisk returns an error if the replicas do not have enough disk space for a write.
func (w raftWriter) admitToDisk(part *Part, writes []byte) error {
	if !w.Own.HasFlag(peers.DiskFull) && !w.Peers.AnyHasFlag(peers.DiskFull) {
		return nil
	}
	p := part.Partition
	if isClientWrite(writes, part.Sink) && w.Commands.OnlyDeletes(writes) {
		part.deletesOnFullDisk = w.hasSpaceForDeletions(p)
	}
	if part.deletesOnFullDisk {
		return nil
	}
	return w.Writer.spaceFor(p, false)
}

// hasSpaceForDeletions reports whether this node and a quorum of p's voters can store a deletion.
// An entry that a quorum cannot store must not be proposed, because it would also prevent the next
// leader from serving reads.
func (s *Set) hasSpaceForDeletions(p *Partition) bool {
	disks := raftgroup.Disks{
		Self: s.Leaders.Self(),
		Full: s.Own.HasFlag(peers.DiskFull) && !s.Own.AcceptsDeletions.Load(),
		PeerFull: func(node ring.NodeID) bool {
			flags := s.Peers.Flags(node)
			return flags&(peers.DiskFull|peers.AcceptsDeletions) == peers.DiskFull || s.Peers.Silent(node)
		},
	}
	return disks.WriteError(p.raft.Configuration()) == nil
}

// lacksMemoryFor reports whether an entry that is larger than the queues were sized for has to wait
// for memory. A follower holds several copies of an entry while it receives, logs and applies it. The
// leader's free memory stands in for the followers', which store the same data. A job has already
// reserved the memory for its commit on all replicas.
func (w raftWriter) lacksMemoryFor(entry []byte) bool {
	const copies = 4
	size := int64(len(entry))
	if size <= w.MaxRecordBytes || w.MaxRecordBytes <= 0 || w.Commands.IsCommit(entry) {
		return false
	}
	return w.Limiter.Usage.Budget().Available() < copies*size
}

// spaceFor returns an error if the replicas do not have enough disk space for a write to p (see
// raftgroup.Disks). logFull indicates that the write does not fit in this node's log.
func (w *Writer) spaceFor(p *Partition, logFull bool) error {
	s := w.set
	full := s.Own.HasFlag(peers.DiskFull)
	if !full && !logFull && !s.Peers.AnyHasFlag(peers.DiskFull) {
		return nil
	}
	disks := raftgroup.Disks{
		Self:       s.Leaders.Self(),
		Full:       full || logFull,
		TransferMs: 2 * reconfig.TransferInterval.Milliseconds(),
		// Treat a silent node like a full one, because it cannot store the write either.
		PeerFull: func(node ring.NodeID) bool { return s.Peers.HasFlag(node, peers.DiskFull) || s.Peers.Silent(node) },
	}
	if full {
		disks.FullMs = s.raftLoop.NowMs() - s.Own.DiskFullSince.Load()
	}
	err := disks.WriteError(p.raft.Configuration())
	if err == wal.ErrNoSpace {
		w.RejectedNoSpace.Add(1)
	}
	return err
}

// NoSpace implements raftgroup.DiskMonitor. It repeats admit's disk space check for a proposal that
// is still waiting in the inbox.
func (w *Writer) NoSpace(group uint32, logFull bool) error {
	// Group n belongs to partition n-1 (see GroupID).
	return w.spaceFor(w.set.all[group-1], logFull)
}
