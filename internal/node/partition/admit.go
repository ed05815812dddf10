package partition

import (
	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/reconfig"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// admit decides whether a write may enter the log. It has the refusals that depend on the present state of the
// node and the partition: shutdown, a claimed address, the role of a standby, a clock that is behind, a WriteLock,
// leadership, and the limits of queue, entry size, disks and memory. A new limit of that kind goes here. The
// shortcut LockStandalone skips admit, and must return false while the limit is near. After an error, no part was
// executed. wal.ErrBusy is backpressure: the caller tries again soon.
//
// The other refusals of a write are, in the order of its way:
//
//	engine/admit.go          the request: rights, sizes, options; an early check of leader and memory
//	engine/direct.go         a key that a job has reserved; a bundle that reads too much (Conn.write)
//	submit_all.go            a write that was planned for a single node, which has joined a cluster since
//	wal.Log.Append           on a single node: a full queue or disk, or a record that is too large
//	raftgroup/full_disk.go   a disk that has no space when the loop takes the proposal
//	raftgroup/propose.go     leadership was lost meanwhile; a transaction has locked a key for too long
//	statemachine/apply.go    all that depends on earlier entries of the log, which all replicas decide alike
//
// The caller has called lockForWrite for all partitions. So CloseTables cannot remove a table during an admitted write.
func (w *Writer) admit(parts []Part) error {
	s, c := w.set, &w.set.c
	switch {
	case !s.Ready():
		return wal.ErrClosed
	case c.Own.AddressClaimed():
		return ErrAddressClaimed
	}
	var growth command.Growth // of the standalone partitions
	for i := range parts {
		part := &parts[i]
		p, writes := part.Partition, part.Entry
		message, _ := part.Sink.(*messageWaiter) // nil unless Participate is the caller
		if message != nil {
			writes = message.writes
		}

		// Who may write? A standby takes only replayed writes, and a WriteLock only those of its owner.
		if i == 0 && (c.Standby.On() || part.Replayed) && isClientWrite(writes, part.Sink) {
			if err := c.Standby.Admit(part.Replayed); err != nil {
				return err
			}
		}
		switch {
		case message != nil && message.aheadMs > monoclock.Tolerance:
			return ErrClockBehind
		case message != nil && p.IsStandalone():
			return ErrJoining // the partition is about to become a Raft group
		case part.WriteLock != nil && !part.WriteLock.protects(p):
			return ErrCheckFailed
		case part.WriteLock != p.writeLock && !part.Internal:
			return p.writeLock.refuseWrite()
		}

		// A standalone partition only needs memory. The log itself refuses a record that it has no space for.
		mode := p.Mode()
		if mode == ModeStandalone {
			if p.admission.NeedsEstimate(writes, len(parts)) {
				p.admission.Estimate(&growth, p.Table, writes)
			}
			continue
		}

		// A Raft group needs its leader, and space in the queue.
		pendingBytes := s.raftLoop.PendingBytes()
		switch {
		case mode == ModeConverting && c.Own.HasFlag(peers.DiskFull):
			w.noSpace.Add(1)
			return wal.ErrNoSpace
		case mode == ModeConverting, part.Sink != nil && !part.Sink.Later():
			return ErrJoining
		case !p.raft.Leads() && !p.transferringLeadership():
			return s.Reader.Leader(p)
		case message != nil && message.unlimited: // it ends a transaction, and so frees locked keys
			continue
		case pendingBytes >= 2*c.QueueBytes:
			return w.queueFull("the writes that wait for a majority have filled twice log-queue-bytes; " +
				"try again, and check the nodes' disks and network")
		case s.raftLoop.LogBytes() > c.QueueBytes+c.KeepBytes:
			return w.queueFull("the Raft logs in memory exceed their share by log-queue-bytes; " +
				"try again, and look for a node that lags in vega-client cluster status")
		case pendingBytes >= c.QueueBytes/2 && (p.Stalled() || p.BatchOverdue()):
			// A partition that makes no progress leaves the rest of the queue to the others.
			return w.queueFull("the partition makes no progress, and half of log-queue-bytes is in use; " +
				"try again, and see vega-client cluster status")
		case w.tooLarge(writes):
			return wal.ErrTooLarge
		case writes == nil:
			p.admitted = memory.Reservation{}
			continue
		}

		// Its replicas need disk space and memory.
		err := w.spaceFor(p)
		if err == nil {
			p.admitted, err = p.admission.AdmitProposal(p.Table, writes)
		}
		if err != nil {
			return err
		}
	}
	return s.Limiter.Admit(growth)
}

// queueFull counts a write that a Raft group has no space for, and returns its error.
func (w *Writer) queueFull(cause wal.BusyError) error {
	w.busy.Add(1)
	return cause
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
// because a script can both write and return a value of the largest size.
func (w *Writer) tooLarge(entry []byte) bool {
	size, limit := int64(len(entry)), w.set.c.MaxRecordBytes
	if size <= limit || limit <= 0 {
		return false
	}
	return size-min(command.OnceBytes(entry), limit) > limit || size > wal.FormatRecordBytes
}

// spaceFor returns an error if disks do not have enough space for a write to p; see raftgroup.Disks.
func (w *Writer) spaceFor(p *Partition) error {
	c := &w.set.c
	if !c.Own.HasFlag(peers.DiskFull) && !c.Peers.AnyHasFlag(peers.DiskFull) {
		return nil
	}
	disks := raftgroup.Disks{
		Self:       c.Leaders.Self(),
		Full:       c.Own.HasFlag(peers.DiskFull),
		FullMs:     w.set.raftLoop.NowMs() - c.Own.DiskFullSince(),
		TransferMs: 2 * reconfig.TransferInterval.Milliseconds(),
		PeerFull:   func(node ring.NodeID) bool { return c.Peers.HasFlag(node, peers.DiskFull) },
	}
	err := disks.Refusal(p.raft.Configuration())
	if err == wal.ErrNoSpace {
		w.noSpace.Add(1)
	}
	return err
}

// NoSpace repeats admit's check of the disks for a proposal that still waits in the inbox. It implements that
// method of raftgroup.DiskMonitor.
func (w *Writer) NoSpace(group uint32, lacks bool) error {
	err := w.spaceFor(w.set.all[group-1])
	if err == nil && lacks {
		w.noSpace.Add(1)
		return wal.ErrNoSpace
	}
	return err
}

// Refused returns how many writes to Raft groups were refused because the queue was full, and because disks were.
func (w *Writer) Refused() (busy, noSpace uint64) { return w.busy.Load(), w.noSpace.Load() }
