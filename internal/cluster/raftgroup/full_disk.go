package raftgroup

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file handles a full disk. The goal is to stop only client writes and keep everything else
// running, which works as follows:
//
//   - The log sets aside a reserve. When only the reserve is left, the node is considered full. It
//     rejects writes to its partitions before they are proposed, and transfers leadership of its
//     groups to other nodes.
//   - The first half of the reserve is for writes replicated from other leaders. The second half is
//     for the records that keep the groups running: terms, votes, configuration changes and meta
//     group commands. Log truncation also depends on the second half, because it rewrites the hard
//     states and may need a meta group entry. A node that spent this half on writes could never
//     truncate its log, and would remain full forever.
//   - Deletions may use the first quarter of the reserve, because they make the snapshots smaller.
//     A node tells the others whether any of that quarter is left. The second quarter leaves space
//     for the deletions that are in flight when it runs out.
//   - A write is accepted only if the log has space for its record. Checking at append time would
//     be too late, because Raft already depends on the record by then. One iteration can accept
//     many writes, so each write claims its space up front.
//   - Nodes notify each other when they are full. If a majority of a group's voters are full, the
//     leader rejects writes, since they could not be committed.
//   - If the reserve is exhausted too, records queue up in an in-memory backlog and the loop keeps
//     running, because heartbeats and ReadIndex rounds need no disk space. Messages that cannot be
//     handled without writing a record are dropped, as if the network had lost them.
//   - The log never uses the space that is needed for the next snapshots (wal.Options.SpareBytes).
//     Running out of log space triggers a snapshot, after which the log can be truncated.

// backlogBatch is a batch of records that is waiting for space in the log.
type backlogBatch struct {
	recs  []wal.Record
	batch uint64
	sync  bool
}

// LogReserve returns the size of the log's reserve in bytes. The reserve is large enough for
// several copies of every group's hard state, plus the records that are in flight when the disk
// fills up. It is normally an eighth of a segment, up to 4 MiB. It grows if there are many groups,
// but never exceeds a quarter of a segment.
func LogReserve(segmentBytes int64, partitions int) int64 {
	const maxBase, perGroup, defaultSegment = 4 << 20, 256, 64 << 20
	if segmentBytes <= 0 {
		segmentBytes = defaultSegment
	}
	return min(segmentBytes/4, max(min(segmentBytes/8, maxBase), int64(partitions+1)*perGroup))
}

// checkSpace refreshes the amount of free log space, and notifies the DiskMonitor when the disk
// becomes full or stops being full. It runs once per iteration.
func (w *logWriter) checkSpace() {
	free, reserveLeft, limited := w.log.FreeBytes()
	w.freeBytes = free + reserveLeft
	w.claimed = 0
	// Once the log is full, require more free space before accepting writes again, to avoid
	// flapping.
	needed := w.reserve / 4
	if w.full {
		needed = w.reserve
	}
	full := w.HasBacklog() || (limited && (free < needed || w.NowMs() < w.fullUntil))
	acceptsDeletions := full && !w.HasBacklog() && w.freeBytes > w.keptFromDeletions()
	if full != w.full || acceptsDeletions != w.acceptsDeletions {
		w.full = full
		w.acceptsDeletions = acceptsDeletions
		w.disk.Full(full, acceptsDeletions, w.freeBytes)
	}
}

// keptFromDeletions returns the size of the part of the reserve that deletions may not use.
func (w *logWriter) keptFromDeletions() int64 { return w.reserve / 4 * 3 }

// claim reserves log space for entries with the given payload sizes, so that their records can be
// appended later in this iteration and still leave keep bytes free. It blocks while the log
// prepares another segment. It returns wal.ErrNoSpace if there is not enough space.
func (w *logWriter) claim(keep int64, sizes ...int) error {
	need := w.claimed + keep + overheadPerMessage
	largest := int64(0)
	for _, n := range sizes {
		size := int64(n) + recordOverhead
		largest = max(largest, size)
		need += size + size/8
		// A large record may leave the end of a segment unused.
		if size > w.batchBytes() {
			need += size
		}
	}
	if need > w.freeBytes || largest > w.batchBytes() {
		if err := w.prepare(need, largest); err != nil {
			return err
		}
		w.freeBytes = max(w.freeBytes, need)
	}
	w.claimed = need - keep
	return nil
}

// prepare calls Log.Prepare, retrying for as long as the log is busy.
func (w *logWriter) prepare(size, largest int64) error {
	w.wait.begin()
	defer w.wait.end()
	var pause backoff.Pause
	for {
		if err := w.log.Prepare(size, largest); !errors.Is(err, wal.ErrBusy) {
			return err
		}
		if err := w.pause(pause.Next(segmentPauses)); err != nil {
			return err
		}
	}
}

// Disks describes which nodes in the cluster have full disks.
type Disks struct {
	Self       ring.NodeID
	Full       bool  // whether this node's disk is full
	FullMs     int64 // how long it has been full
	TransferMs int64 // time allowed for another node to take over leadership
	PeerFull   func(ring.NodeID) bool
}

// WriteError returns the error for a write to a group with configuration conf, or nil if this node
// and a quorum have free space. It returns wal.ErrBusy while a node with free space may still take
// over leadership, and wal.ErrNoSpace otherwise.
func (k *Disks) WriteError(conf *Configuration) error {
	quorumHasSpace := conf.isQuorum(func(id uint64) (hasSpace bool) {
		node, _ := conf.Node(id)
		if node == k.Self {
			return !k.Full
		}
		return !k.PeerFull(node)
	})
	switch {
	case quorumHasSpace && !k.Full:
		return nil
	case quorumHasSpace && k.FullMs < k.TransferMs:
		return wal.BusyError("the leader's disk is full and another node is taking over; try again, and " +
			"free up disk space")
	}
	return wal.ErrNoSpace
}

// admit claims log space for a proposal. It returns an error if the proposal must be rejected.
func (w *logWriter) admit(p *Proposal) error {
	// Essential entries may use the reserve, so they are admitted even when the disk is full.
	if w.host.traits(p.Group, p.Entry).Essential {
		return nil
	}
	// A deletion that does not fit is rejected like any other write, so another node may take over.
	if p.Deletes && w.claim(w.keptFromDeletions(), len(p.Entry)) == nil {
		return nil
	}
	err := w.claim(w.reserve, len(p.Entry))
	noSpace := errors.Is(err, wal.ErrNoSpace)
	if err != nil && !noSpace {
		return err
	}
	if !noSpace && !w.full {
		return nil
	}
	err = w.disk.NoSpace(p.Group, noSpace)
	if noSpace && errors.Is(err, wal.ErrBusy) {
		// Smaller entries may still fit, but a node gives up leadership only while it is considered
		// full, so mark it as full for a while.
		w.fullUntil = w.NowMs() + yieldMs
	}
	return err
}

// yieldMs is how long a node is considered full after it rejects a write that would fit on other
// nodes.
const yieldMs = 30_000

// ProposeMeta proposes a command to the meta group, which may use the log's reserve. The command is
// dropped if ctx is canceled while it waits for a leader. ProposeMeta must be called on the loop
// goroutine.
func (w *logWriter) ProposeMeta(ctx context.Context, entry []byte) {
	if st, ok := w.host.Status(MetaGroup); ok && st.Leads && w.HasBacklog() {
		return // the proposer will retry
	}
	w.host.Propose(Proposal{Group: MetaGroup, Entry: entry, Waiter: cancelable{ctx}})
}

// mustDrop reports whether m must be dropped because handling it would write a record while there
// is already a backlog. Dropping is safe, since Raft retransmits the messages that matter.
func (w *logWriter) mustDrop(m *Message) bool {
	if len(w.backlog) == 0 {
		return false
	}
	switch m.Raft.GetType() {
	case raftpb.MsgApp, raftpb.MsgSnap, raftpb.MsgVote, raftpb.MsgPreVote, raftpb.MsgTimeoutNow, raftpb.MsgProp:
		return true
	}
	return false
}

// limitEntries truncates an append from a partition leader at its first write if the entries would
// use the second half of the reserve. The log could never be truncated without that half, as
// explained at the top of this file.
func (w *logWriter) limitEntries(m *Message) {
	entries := m.Raft.GetEntries()
	write := slices.IndexFunc(entries, func(e *raftpb.Entry) bool {
		return e.GetType() == raftpb.EntryNormal && len(e.Data) > 0 && !w.host.traits(m.Group, e.Data).Essential
	})
	if write < 0 {
		return
	}
	w.sizes = w.sizes[:0]
	for _, e := range entries {
		w.sizes = append(w.sizes, len(e.Data))
	}
	if w.claim(w.reserve/2, w.sizes...) != nil {
		m.Raft.Entries = entries[:write]
	}
}

// appendBacklog appends as many backlogged records as now fit in the log.
func (w *logWriter) appendBacklog() error {
	for w.HasBacklog() {
		b := &w.backlog[0]
		done, pos, err := w.append(b.recs)
		b.recs = b.recs[done:]
		if errors.Is(err, wal.ErrNoSpace) {
			return nil
		}
		if err == nil {
			_, err = w.finishBatch(pos, b.batch, b.sync)
		}
		if err != nil {
			return err
		}
		w.backlog = slices.Delete(w.backlog, 0, 1)
	}
	return nil
}

// HasBacklog reports whether any records are waiting for log space. It must be called on the loop
// goroutine.
func (w *logWriter) HasBacklog() bool { return len(w.backlog) > 0 }

// segmentPauses bounds the backoff while the log prepares a segment. The pauses are short because
// large values need new segments frequently, and no heartbeats are sent during a pause. It must not
// be modified.
var segmentPauses = backoff.Bounds{First: time.Millisecond, Last: 16 * time.Millisecond}

// StallTimeout is how long the disk may be unresponsive before DiskMonitor.Stalled is called.
const StallTimeout = stallTimeoutMs * time.Millisecond

// checkStall detects when the disk hangs and when it recovers.
func (w *logWriter) checkStall() {
	stalled := len(w.unsynced) > 0 &&
		w.NowMs()-w.unsynced[0].since > stallTimeoutMs+w.unsynced[0].bytes/slowDiskBytesPerMs
	w.setStalled(stalled)
}

func (w *logWriter) setStalled(stalled bool) {
	if stalled != w.stalled {
		w.stalled = stalled
		w.disk.Stalled(stalled)
	}
}
