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

// A full disk stops only writes. Everything else continues for these reasons:
//
//   - The log has a reserve. When only the reserve is left, the node counts as full. It refuses writes for
//     its partitions before they are proposed, and transfers its leaderships to other nodes.
//   - The first half of the reserve is for writes that other leaders send. The second half is for
//     records of the groups themselves: terms, votes, configurations, commands of the meta group.
//     Truncation needs it too. It appends the hard states again, and may need an entry of the meta
//     group. So a node that gave this half to writes could never truncate its log, and would stay
//     full for ever.
//   - A write is accepted only when the log has space for its record. It is too late to check this
//     when the record is appended, because the group already counts on it. One iteration may accept many
//     writes, so each one claims its space.
//   - Nodes tell each other when they are full. If most voters of a group are full, its leader refuses
//     writes, because they could not be committed.
//   - If even the reserve is used up, records wait in memory, in order, and the loop continues: heartbeats
//     and ReadIndex rounds need no space. Messages that need a record as an answer are dropped, as if the
//     network had lost them.
//   - The log never uses the space that the next snapshots need (wal.Options.SpareBytes). A log without
//     space triggers a snapshot, after which it can be truncated.

// backlogged is a batch of records for which the log has no space yet.
type backlogged struct {
	recs  []wal.Record
	batch uint64
	sync  bool
}

// LogReserve returns the size of the log's reserve. It has space for the state of all groups several times,
// and for the records in progress when the disk becomes full.
func LogReserve(segmentBytes int64, partitions int) int64 {
	const most, perGroup, usual = 4 << 20, 256, 64 << 20
	if segmentBytes <= 0 {
		segmentBytes = usual
	}
	return min(segmentBytes/4, max(min(segmentBytes/8, most), int64(partitions+1)*perGroup))
}

// checkSpace checks how much space the log has, and reports when the disk becomes full or is no longer
// full. It runs once per iteration.
func (w *logWriter) checkSpace() {
	free, left, limited := w.log.FreeBytes()
	w.freeBytes = free + left
	w.claimed = 0
	// A full log needs more free space before it accepts writes again (hysteresis).
	needed := w.reserve / 4
	if w.full {
		needed = w.reserve
	}
	full := w.HasBacklog() || (limited && (free < needed || w.NowMs() < w.fullUntil))
	if full != w.full {
		w.full = full
		w.disk.Full(full, free+left)
	}
}

// claim claims space in the log for entries, so that their records can be appended later in this iteration and keep
// bytes are still free then. It waits while the log prepares another segment. sizes are those of the payloads.
// Without space it returns wal.ErrNoSpace.
func (w *logWriter) claim(keep int64, sizes ...int) error {
	need := w.claimed + keep + overheadPerMessage
	largest := int64(0)
	for _, n := range sizes {
		size := int64(n) + recordOverhead
		largest = max(largest, size)
		need += size + size/8
		if size > w.batchBytes() { // the ends of segments stay unused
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

// prepare is Log.Prepare, but waits while the log is busy.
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

// Disks describes which nodes of a cluster have full disks.
type Disks struct {
	Self       ring.NodeID
	Full       bool  // this node's disk is full
	FullMs     int64 // how long it has been full
	TransferMs int64 // time in which another node may take over a group from a full node
	PeerFull   func(ring.NodeID) bool
}

// Refusal returns the error for a write to a group if disks are full. It returns wal.ErrBusy while a node
// with space may take over the group, and then wal.ErrNoSpace.
func (k *Disks) Refusal(conf *Configuration) error {
	most := conf.isQuorum(func(id uint64) (hasSpace bool) {
		node, _ := conf.Node(id)
		if node == k.Self {
			return !k.Full
		}
		return !k.PeerFull(node)
	})
	switch {
	case most && !k.Full:
		return nil
	case most && k.FullMs < k.TransferMs:
		return wal.BusyError("the leader's disk is full, and another node is taking over; try again, and free space")
	}
	return wal.ErrNoSpace
}

// admit refuses a proposal for which this node's log has no space.
func (w *logWriter) admit(p *Proposal) error {
	if w.host.traits(p.Group, p.Entry).Essential {
		return nil
	}
	err := w.claim(w.reserve, len(p.Entry))
	lacks := errors.Is(err, wal.ErrNoSpace)
	if err != nil && !lacks {
		return err
	}
	if !lacks && !w.full {
		return nil
	}
	err = w.disk.NoSpace(p.Group, lacks)
	if lacks && errors.Is(err, wal.ErrBusy) {
		// Smaller entries may still fit. But only a node that counts as full gives up its leaderships.
		w.fullUntil = w.NowMs() + yieldMs
	}
	return err
}

// yieldMs is how long a node counts as full after a write for which only other nodes had space.
const yieldMs = 30_000

// ProposeMeta proposes a command of the meta group. It may use the reserve. Call it only on the loop.
// The command is dropped if ctx ends while it waits for a leader.
func (w *logWriter) ProposeMeta(ctx context.Context, entry []byte) {
	if st, ok := w.host.Status(MetaGroup); ok && st.Leads && w.HasBacklog() {
		return // the proposer will try again
	}
	w.host.Propose(Proposal{Group: MetaGroup, Entry: entry, Waiter: cancelable{ctx}})
}

// mustDrop reports whether a message must be dropped, because the answer needs a record and other
// records already wait for space. Raft repeats important messages.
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

// limitEntries removes the writes in a message from a partition's leader if they would use the
// second half of the reserve. Without that half, the log could never be truncated (see above).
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

// appendBacklog appends the records of the backlog for which there is space now.
func (w *logWriter) appendBacklog() error {
	for w.HasBacklog() {
		b := &w.backlog[0]
		done, pos, err := w.append(b.recs)
		b.recs = b.recs[done:]
		if errors.Is(err, wal.ErrNoSpace) {
			return nil
		}
		if err == nil {
			_, err = w.recorded(pos, b.batch, b.sync)
		}
		if err != nil {
			return err
		}
		w.backlog = slices.Delete(w.backlog, 0, 1)
	}
	return nil
}

// HasBacklog reports whether records wait for space in the log. Call it only on the loop.
func (w *logWriter) HasBacklog() bool { return len(w.backlog) > 0 }

// segmentPauses are those while the log prepares a segment. They are short: large values need that
// often, and no heartbeat leaves meanwhile. Read only.
var segmentPauses = backoff.Bounds{First: time.Millisecond, Last: 16 * time.Millisecond}

// StallTimeout is how long a disk may not answer before DiskMonitor.Stalled is called.
const StallTimeout = stallTimeoutMs * time.Millisecond

// checkStall detects that the disk hangs, and that it answers again.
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
