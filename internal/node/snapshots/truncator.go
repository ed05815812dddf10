package snapshots

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file implements log truncation, also known as log compaction. It decides how much of the log
// can be deleted, while schedule.go decides when.
//
// All Raft groups on a node share one log, which is deleted a segment at a time. Each group has a
// low watermark, the index up to which its snapshots make the log unnecessary. A segment can be
// deleted only when it is below the watermarks of all groups. See the package documentation for the
// invariants.

// truncatedLog is the part of *wal.Log that a truncator needs.
type truncatedLog interface {
	SetLowWatermark(group uint32, index uint64)
	GroupsBlockingTruncation() []uint32
	Truncatable() bool
	FirstNeeded(covered map[uint32]uint64, pos uint64) uint64
	TruncateBefore(first uint64) (removed int, err error)
	Stats() stats.Log
}

// truncatedFiles is the part of *Store that a truncator needs.
type truncatedFiles interface {
	withSnapshots(func([]snapshot.Info) error) error
	saveLowWatermarks(map[uint32]uint64) error
	checkpoint() datadir.Checkpoint
	saveCheckpoint(datadir.Checkpoint) error
}

// truncatedGroups provides access to the groups that share the log. It is implemented by
// localGroups, which documents the methods.
type truncatedGroups interface {
	list() []uint32
	idle(group uint32) (index uint64, hasPeers, idle bool)
	writeSnapshot(ctx context.Context, group uint32) (bytes int64, err error)
	appendEmpty(ctx context.Context, group uint32) (bytes int64, err error)
	recordStates(ctx context.Context) (pos uint64, err error)
}

// errCannotAppend means that a group cannot accept entries at the moment.
var errCannotAppend = errors.New("the group cannot accept entries at the moment")

// truncator writes a node's snapshots and truncates its log. It is not safe for concurrent use.
type truncator struct {
	groups truncatedGroups
	files  truncatedFiles
	log    truncatedLog
	growth *logGrowth
	keep   int // number of snapshots to retain per group
	// retain protects the part of the log that other replicas need. See Scheduler.retain.
	retain func(marks map[uint32]uint64) (finish func())
}

// round writes a snapshot of each group that has changed since its last snapshot, and then
// truncates the log. It returns the number of bytes written. After each group, it calls progress
// with the fraction of groups completed.
func (t *truncator) round(ctx context.Context, progress func(float64)) (bytes int64, err error) {
	mark := int64(t.log.Stats().RecordBytes)
	sideloaded := t.growth.sideloaded.Load()
	idle := t.releaseIdle()
	if bytes, err = t.writeAll(ctx, progress); err != nil {
		return bytes, err
	}
	if err := t.truncate(ctx, t.keep); err != nil {
		return bytes, fmt.Errorf("truncate the log: %w", err)
	}
	size, err := t.unblock(ctx, idle)
	if err != nil {
		return bytes, err
	}
	// The snapshots cover everything that was written before the round began, so only later writes
	// count as log growth.
	t.growth.mark.Store(mark)
	t.growth.addSideloaded(-sideloaded)
	return bytes + size, nil
}

// writeAll writes a snapshot of each group that has changed since its last snapshot.
func (t *truncator) writeAll(ctx context.Context, progress func(float64)) (bytes int64, err error) {
	groups := t.groups.list()
	for i, group := range groups {
		size, err := t.groups.writeSnapshot(ctx, group)
		if err != nil {
			return bytes, fmt.Errorf("%s: %w", groupName(group), err)
		}
		bytes += size
		progress(float64(i+1) / float64(len(groups)))
	}
	return bytes, nil
}

// groupName returns the name of a group for error messages.
func groupName(group uint32) string {
	if group == 0 {
		return "meta group"
	}
	return fmt.Sprintf("partition %d", group-1)
}

// truncate deletes the log records that precede the newest keep snapshots of each group, except for
// those that other replicas still need.
func (t *truncator) truncate(ctx context.Context, keep int) error {
	return t.files.withSnapshots(func(infos []snapshot.Info) error {
		groups := t.groups.list()
		marks := make(map[uint32]uint64, len(groups))
		for _, group := range groups {
			// JoinIndex returns the index of the oldest of the keep newest snapshots, or 0 if there
			// are fewer.
			if index := snapshot.JoinIndex(infos, group, keep); index > 0 {
				marks[group] = index
			}
		}
		if err := t.files.saveLowWatermarks(marks); err != nil {
			return err
		}
		for _, group := range groups {
			if index := marks[group]; index > 0 {
				t.log.SetLowWatermark(group, index)
			}
		}
		finish := t.retain(marks)
		defer finish()
		return t.advanceCheckpoint(ctx)
	})
}

// advanceCheckpoint records which segments the newest snapshots make redundant, and then deletes
// those among them that are neither retained nor above a low watermark.
func (t *truncator) advanceCheckpoint(ctx context.Context) error {
	c := t.files.checkpoint()
	first := t.log.FirstNeeded(c.Snapshots, math.MaxUint64)
	truncatable := t.log.Truncatable()
	if first <= c.Segment && !truncatable {
		c.Segment = first
		return t.files.saveCheckpoint(c)
	}
	// No snapshot contains the Raft hard states, so they must be copied out of the old segments.
	recorded, err := t.groups.recordStates(ctx)
	if err != nil && !truncatable {
		return t.files.saveCheckpoint(c) // the disk may be full; the next round tries again
	}
	if err != nil {
		return err
	}
	c.Segment = t.log.FirstNeeded(c.Snapshots, recorded)
	if err := t.files.saveCheckpoint(c); err != nil {
		return err
	}
	_, err = t.log.TruncateBefore(c.Segment)
	return err
}

// releaseIdle returns the idle groups, whose newest snapshot contains all of their data. For idle
// groups with peers, it also releases the entire log, because a peer can send a new snapshot if the
// local one turns out to be corrupt.
func (t *truncator) releaseIdle() (groups []uint32) {
	for _, group := range t.groups.list() {
		index, hasPeers, idle := t.groups.idle(group)
		if !idle {
			continue
		}
		groups = append(groups, group)
		if hasPeers && index > 0 {
			t.log.SetLowWatermark(group, index)
		}
	}
	return groups
}

// unblock frees the oldest log segments when only idle groups still need them. For example, a
// partition that received one write and then one snapshot has fewer snapshots than the node
// retains, so it would pin its segment forever. unblock appends a no-op entry to such a group and
// writes a second snapshot.
//
// If an active group needs the same segment, unblock does nothing, because the segment cannot be
// freed until a later round has snapshotted the active group. Each group is snapshotted at most
// once per call, and nothing is written if no segment is blocked.
func (t *truncator) unblock(ctx context.Context, idle []uint32) (bytes int64, err error) {
	for {
		blocking := t.log.GroupsBlockingTruncation()
		busy := slices.ContainsFunc(blocking, func(group uint32) bool { return !slices.Contains(idle, group) })
		if len(blocking) == 0 || busy {
			return bytes, nil
		}
		for _, group := range blocking {
			size, err := t.groups.appendEmpty(ctx, group)
			if errors.Is(err, errCannotAppend) || errors.Is(err, wal.ErrNoSpace) {
				return bytes, nil // the next round retries
			}
			if err != nil {
				return bytes, fmt.Errorf("%s: %w", groupName(group), err)
			}
			bytes += size
			idle = slices.DeleteFunc(idle, func(g uint32) bool { return g == group })
		}
		if err := t.truncate(ctx, t.keep); err != nil {
			return bytes, fmt.Errorf("truncate the log: %w", err)
		}
	}
}
