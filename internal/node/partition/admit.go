package partition

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/reconfig"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// writeKind says what the caller of admit is going to do with the parts.
type writeKind uint8

const (
	// plainWrite is appended to the log, and then applied.
	plainWrite writeKind = iota
	// sideloadedWrite takes large values from files of this node, which no other replica has (sideloads.go).
	sideloadedWrite
	// inPlaceWrite changes the tables of a single node before it is logged (inplace.go). admit sees it twice:
	// without an entry before the change, and with its entry afterwards. The caller holds stripes, so admit must
	// not read the tables.
	inPlaceWrite
)

// admit decides whether a write may enter the log. Every write passes it, on a single node and in a cluster, also
// on the shortcuts. So a new limit of a node or a partition goes here. After an error, no part was executed.
// wal.ErrBusy is backpressure: the caller tries again soon.
//
// A refusal stands elsewhere only if it needs something that admit cannot know. In the order of a write's way:
//
//	engine/admit.go          needs the request: the user's rights, the sizes of arguments, a key that a job has
//	                         reserved. It also checks leader and memory early
//	engine/optimistic        needs a job's commands as they run: the same rights and sizes (workspace.admit), and
//	                         the memory for the job's copies and for its stored reply
//	sideloads.go             disk space for a large value, whose file is written before the partitions are locked
//	wal.Log.Append           on a single node: the log's queue, disk and record size, which all partitions share.
//	                         Only the log's own lock makes the check and the append one step
//	raftgroup                what has changed while the proposal waited for the loop: the leader and a
//	                         transaction's locks (propose.go), and disk space (full_disk.go, which calls NoSpace)
//	statemachine/apply.go    depends on earlier entries of the log, so all replicas must decide alike: see refuse
//
// The caller has called lockForWrite for all partitions. So CloseTables cannot remove a table during an admitted write.
func (w *Writer) admit(parts []Part, kind writeKind) error {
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

		// The rules from here to the check of the mode hold for standalone and replicated partitions alike.

		// Only a single node can do the following. The caller has planned its write before the first peer joined,
		// and must plan again.
		if s.Clustered() &&
			(kind != plainWrite || len(parts) > 1 || part.Standalone || part.Sink != nil && !part.Sink.Later()) {
			return ErrClustered
		}

		// Who may write? A standby takes only replayed writes, and a WriteLock only those of its owner.
		inPlace := kind == inPlaceWrite
		if i == 0 && (c.Standby.On() || part.Replayed) && (inPlace || isClientWrite(writes, part.Sink)) {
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
		case inPlace && writes == nil && (p.writeLock != nil || s.Limiter.UnderPressure()):
			// The request may turn out to write, and to need memory. It may also only read, so it must not set
			// WriteLock.Wanted.
			return errNotInPlace
		case part.WriteLock != p.writeLock && !part.Internal:
			return p.writeLock.refuseWrite()
		}

		// A standalone partition only needs memory. The log itself refuses a record that it has no space for.
		mode := p.Mode()
		if mode == ModeStandalone {
			if !inPlace && p.admission.NeedsEstimate(writes, len(parts)) {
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
		case mode == ModeConverting:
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

// errNotInPlace reaches no client: LockStandalone only reports a refusal, and its caller then uses Submit.
var errNotInPlace = errors.New("the write cannot be executed in place")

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
