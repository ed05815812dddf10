package node

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Log truncation, also called log compaction. This file decides how much of the log the node can
// delete, and truncation_schedule.go when it writes the snapshots for that. A round waits for the
// disk and for the worker, so it has a goroutine of its own (snapshotter.go).
//
// A round:
//
//  1. Write a snapshot of every group that has changed since its newest snapshot, the meta group first.
//  2. Truncate the log, up to the oldest kept snapshot of each group.
//  3. Release segments that are needed only by idle groups: append an entry without effect to such a group
//     and write a new snapshot, as long as this frees a segment.
//
// Invariants:
//
//   - The log starts at the oldest kept snapshot or earlier, so that the node can start even if all
//     snapshots but one are damaged. While a group has fewer snapshots than truncationOptions.Keep,
//     its log is not truncated. An idle Raft replica is an exception, because it can get a snapshot
//     from its peers. Another exception is BGREWRITEAOF (erase.go).
//   - The new floor is durable (truncatedNode.SetFloors) before any record is deleted. So a start
//     can distinguish truncated records from missing ones.
//   - The Raft hard states and the list of removed replicas must survive the truncation. They are appended
//     again and synced before the log is truncated, and nothing after that position is deleted
//     (truncatedNode.RecordStates).
//   - If the log cannot become shorter, nothing is written, because a full disk has no room for it.

// truncatedLog is the part of the node's log that a truncator needs. *wal.Log implements it.
type truncatedLog interface {
	SetLowWatermark(group uint32, index uint64)
	GroupsBlockingTruncation() []uint32
	Truncatable() bool
	TruncateBefore(pos uint64) (removed int, err error)
	Stats() stats.Log
}

// truncatedNode is the part of the node that a truncator needs.
type truncatedNode interface {
	// Groups returns the groups of which the node may have a replica, ascending. The meta group is 0.
	Groups() []uint32
	// Idle reports whether a group's newest snapshot contains all its data, and no write is in progress.
	// index is the index of that snapshot. peers means that the group has other replicas, which can send
	// another snapshot.
	Idle(group uint32) (index uint64, peers, idle bool)
	// WriteSnapshot writes a snapshot of a group, unless the newest one contains all its data. It returns
	// the size.
	WriteSnapshot(group uint32) (bytes int64, err error)
	// Snapshots lists the snapshots on disk, as snapshot.List does.
	Snapshots() ([]snapshot.Info, error)
	// SetFloors durably records, for each group, the index up to which the log is no longer needed.
	SetFloors(map[uint32]uint64) error
	// RecordStates appends the records that must survive the truncation again, and syncs them. pos is a
	// position before them: no record after pos may be deleted.
	RecordStates() (pos uint64, err error)
	// LockTruncation prevents the removal of snapshots and floors of removed replicas until release
	// is called.
	LockTruncation() (release func())
	// AppendEmpty appends an entry without effect to an idle group and then writes a snapshot. It returns
	// errCannotAppend if this is not possible now.
	AppendEmpty(group uint32) (bytes int64, err error)
	// Progress receives the number of groups that a round has finished.
	Progress(done, groups int)
}

// errCannotAppend means that the group accepts no entry at present.
var errCannotAppend = errors.New("the group accepts no entry now")

// truncationOptions configure a truncator.
type truncationOptions struct {
	Keep     int   // number of snapshots to keep of each group
	LogBytes int64 // growth of the log that starts a round; 0: only if the disk is full, or on request
	// RetryMs is the pause after a failed round. NoSpaceMs is the pause when Keep rounds have not helped a
	// log that has no room on the disk.
	RetryMs, NoSpaceMs int64
}

// truncator writes the snapshots of a node and truncates its log. Only Grown and Sideloaded are
// safe for concurrent use.
type truncator struct {
	node truncatedNode
	log  truncatedLog
	o    truncationOptions
	// mark is the value of RecordBytes of the log at the last successful round: snapshots contain
	// everything before it. After a start it is negative, by the size of the replayed records.
	mark       atomic.Int64
	sideloaded atomic.Int64 // bytes since then
	schedule   truncationSchedule
}

// newTruncator returns the truncator of a node.
func newTruncator(node truncatedNode, o truncationOptions) *truncator {
	return &truncator{node: node, o: o, schedule: truncationSchedule{freeAtFailure: math.MaxUint64}}
}

// Begin passes the recovered log to the truncator. replayed is the size of the records that no snapshot
// contains. Call Begin before all other methods except Grown.
func (k *truncator) Begin(log truncatedLog, replayed int64) {
	k.log = log
	k.mark.Store(-replayed)
}

// Grown returns by how much the log has grown since the last successful round, if its size is now
// recordBytes.
func (k *truncator) Grown(recordBytes int64) int64 {
	return recordBytes - k.mark.Load() + k.sideloaded.Load()
}

// Sideloaded counts a file that belongs to an entry as growth of the log.
func (k *truncator) Sideloaded(bytes int64) { k.sideloaded.Add(bytes) }

// Round writes a snapshot of each group that has changed since its last one, and then truncates the log. It
// returns the number of bytes written.
func (k *truncator) Round() (bytes int64, err error) {
	mark, sideloaded := int64(k.log.Stats().RecordBytes), k.sideloaded.Load()
	idle := k.idle()
	groups := k.node.Groups()
	for i, group := range groups {
		size, err := k.node.WriteSnapshot(group)
		if err != nil {
			return bytes, fmt.Errorf("%s: %w", groupTitle(group), err)
		}
		bytes += size
		k.node.Progress(i+1, len(groups))
	}
	if err := k.Truncate(); err != nil {
		return bytes, fmt.Errorf("shorten the log: %w", err)
	}
	size, err := k.unpin(idle)
	if err != nil {
		return bytes, err
	}
	k.mark.Store(mark)
	k.sideloaded.Add(-sideloaded)
	return bytes + size, nil
}

// groupTitle returns the name of a group for error messages.
func groupTitle(group uint32) string {
	if group == 0 {
		return "meta group"
	}
	return fmt.Sprintf("partition %d", group-1)
}

// Truncate deletes the part of the log that snapshots contain, up to the oldest kept snapshot of each
// group.
func (k *truncator) Truncate() error { return k.TruncateKeeping(k.o.Keep) }

// TruncateKeeping is Truncate with another number of kept snapshots.
func (k *truncator) TruncateKeeping(snapshots int) error {
	defer k.node.LockTruncation()()
	infos, err := k.node.Snapshots()
	if err != nil {
		return err
	}
	groups := k.node.Groups()
	floors := make(map[uint32]uint64, len(groups))
	for _, group := range groups {
		if index := snapshot.JoinIndex(infos, group, snapshots); index > 0 {
			floors[group] = index
		}
	}
	if err := k.node.SetFloors(floors); err != nil {
		return err
	}
	for _, group := range groups {
		if index := floors[group]; index > 0 {
			k.log.SetLowWatermark(group, index)
		}
	}
	if !k.log.Truncatable() {
		return nil
	}
	recorded, err := k.node.RecordStates()
	if err != nil {
		return err
	}
	_, err = k.log.TruncateBefore(recorded)
	return err
}

// idle returns the groups whose newest snapshot contains all their data.
func (k *truncator) idle() (groups []uint32) {
	for _, group := range k.node.Groups() {
		index, peers, idle := k.node.Idle(group)
		if !idle {
			continue
		}
		groups = append(groups, group)
		if peers && index > 0 {
			k.log.SetLowWatermark(group, index) // if its snapshot proves damaged, peers can send another
		}
	}
	return groups
}

// unpin releases the oldest segments of the log from idle groups. Such a group may have fewer snapshots
// than the configured number, or old ones, and would then block the truncation for ever.
//
// unpin moves a group only if this frees a segment. If an active group needs the same segment, the idle
// groups can wait, because the next round writes a snapshot of the active group. Each group is written at
// most once per round. If no segment is blocked, nothing is written.
func (k *truncator) unpin(idle []uint32) (bytes int64, err error) {
	for {
		pinning := k.log.GroupsBlockingTruncation()
		busy := slices.ContainsFunc(pinning, func(group uint32) bool { return !slices.Contains(idle, group) })
		if len(pinning) == 0 || busy {
			return bytes, nil
		}
		for _, group := range pinning {
			size, err := k.node.AppendEmpty(group)
			if errors.Is(err, errCannotAppend) || errors.Is(err, wal.ErrNoSpace) {
				return bytes, nil // the next round will do it
			}
			if err != nil {
				return bytes, fmt.Errorf("%s: %w", groupTitle(group), err)
			}
			bytes += size
			idle = slices.DeleteFunc(idle, func(g uint32) bool { return g == group })
		}
		if err := k.Truncate(); err != nil {
			return bytes, fmt.Errorf("shorten the log: %w", err)
		}
	}
}
