package node

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// truncatorAdapter implements truncatedNode for a Node. The truncator decides when to write
// snapshots and how much of the log to delete.
type truncatorAdapter Node

// Groups returns the groups that need snapshots. Without a peer address, there is no meta group. Groups
// with a damaged replica are left out.
func (k *truncatorAdapter) Groups() []uint32 {
	groups := make([]uint32, 0, len(k.partitions)+1)
	if k.cluster != nil {
		groups = append(groups, 0)
	}
	for _, p := range (*Node)(k).Present() {
		if k.cluster != nil && k.cluster.lost.damagedIn(partition.GroupID(p.Number)) != nil {
			continue // all of its files stay
		}
		groups = append(groups, partition.GroupID(p.Number))
	}
	return groups
}

func (k *truncatorAdapter) Idle(group uint32) (index uint64, peers, idle bool) {
	if group == 0 {
		state, _ := k.meta.SnapshotState()
		return state.Index, false, state.Index == k.meta.SnapshotIndex.Load()
	}
	p := k.partitions[group-1]
	index = p.State().Index
	return index, p.Mode() == partition.ModeRaft, index == k.files.newest(p.Number)
}

func (k *truncatorAdapter) WriteSnapshot(group uint32) (bytes int64, err error) {
	if group == 0 {
		return 0, k.files.writeMeta(k.snapshots.ctx)
	}
	return k.files.writePartition(k.snapshots.roundCtx, k.partitions[group-1])
}

func (k *truncatorAdapter) Snapshots() ([]snapshot.Info, error) {
	infos, err := snapshot.List(k.fs, k.dir.SnapshotDir())
	if err == nil {
		k.files.sizes.record(infos)
	}
	return infos, err
}

func (k *truncatorAdapter) SetFloors(floors map[uint32]uint64) error {
	if err := k.dir.SetLowWatermarks(floors); err != nil {
		return err
	}
	return k.files.sideloaded.Release(floors)
}

func (k *truncatorAdapter) LockTruncation() (release func()) {
	k.files.truncating.Lock()
	return k.files.truncating.Unlock
}

// RecordStates does nothing on a single node, because its groups have no hard states.
func (k *truncatorAdapter) RecordStates() (pos uint64, err error) {
	if k.cluster == nil {
		return math.MaxUint64, nil
	}
	pos = k.log.AppendedPos()
	return pos, k.recordStates()
}

func (k *truncatorAdapter) Progress(done, groups int) {
	k.snapshots.mu.Lock()
	k.snapshots.status.Progress = float64(done) / float64(groups)
	k.snapshots.mu.Unlock()
}

// recordStates writes records to the log again that must survive when its beginning is deleted: the hard
// states of Raft groups and the RecordGone of removed replicas.
func (k *truncatorAdapter) recordStates() (err error) {
	n := (*Node)(k)
	ran := n.loop.DoAndWait(func() {
		recs := append(n.loop.Host().StateRecords(), n.cluster.lost.records(func(group uint32) bool {
			_, here := n.loop.Host().Has(group)
			return here
		})...)
		err = n.loop.Record(recs...)
	})
	if !ran {
		return nodeapi.ErrClosed
	}
	if err != nil {
		return err
	}
	return n.log.Sync(n.snapshots.ctx)
}

// AppendEmpty appends an entry without effect to a group's log and then writes a snapshot.
func (k *truncatorAdapter) AppendEmpty(group uint32) (bytes int64, err error) {
	n := (*Node)(k)
	if group == 0 {
		if err := k.appendToMeta(); err != nil {
			n.logger.Debug("the log cannot be truncated further now", "err", err)
			return 0, err
		}
		return 0, n.files.writeMeta(n.snapshots.ctx)
	}
	p := n.partitions[group-1]
	if p.Mode() != partition.ModeStandalone {
		return 0, nil
	}
	entry := command.AppendClock(command.Begin(nil))
	err = n.SubmitAndWait(n.snapshots.ctx, partition.Part{Partition: p, Entry: entry, Internal: true})
	if errors.Is(err, wal.ErrNoSpace) {
		n.logger.Warn("the log cannot be truncated further, because the disk is full", "partition", p.Number)
	}
	if err != nil {
		return 0, err
	}
	return n.files.writePartition(n.snapshots.ctx, p)
}

// appendToMeta appends an entry without effect to the meta group's log. It returns errCannotAppend if
// there is no majority.
func (k *truncatorAdapter) appendToMeta() error {
	n := (*Node)(k)
	ctx, cancel := context.WithTimeout(n.snapshots.ctx, peers.CallTimeout)
	defer cancel()
	// This repeats the node's entry in the meta state, so it changes nothing.
	if _, err := n.meta.Propose(ctx, &meta.UpdateMember{Node: n.cluster.network.Describe()}); err != nil {
		return fmt.Errorf("%w: %w", errCannotAppend, err)
	}
	return nil
}
