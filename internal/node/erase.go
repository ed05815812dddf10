package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// BGREWRITEAOF removes from this node's files the values that were deleted before the time of the
// setting history. An ordinary round of snapshots does not: it leaves an older snapshot, the log
// since then, and the log's newest segment.

const (
	// Each step that depends on other nodes or on a split is tried for half a minute.
	eraseAttempts = 150
	erasePause    = 200 * time.Millisecond
)

// erase is a round of the snapshotter. It returns the bytes of the snapshots that it has written.
func (n *Node) erase(ctx context.Context) (bytes int64, err error) {
	upTo := n.Now() - n.opts.History.Milliseconds()
	err = retryErase(ctx, "a leader has not dropped old replies", func() (bool, error) {
		return n.dropCopies(ctx, upTo)
	})
	if err != nil {
		return 0, err
	}
	var segment uint64
	err = retryErase(ctx, "the log is busy", func() (_ bool, err error) {
		if !mutant.On(mutant.KeptSegment) {
			segment, err = n.log.EndSegment()
		}
		if errors.Is(err, wal.ErrBusy) {
			return false, nil
		}
		return true, errors.Join(err, n.log.Sync(ctx))
	})
	if err != nil {
		return 0, err
	}
	groups := (*truncatorAdapter)(n)
	err = retryErase(ctx, "a replica is damaged or behind, and needs the old log", func() (bool, error) {
		for _, group := range groups.Groups() {
			size, err := groups.WriteSnapshot(group)
			bytes += size
			if err != nil {
				return false, fmt.Errorf("%s: %w", groupTitle(group), err)
			}
		}
		err := n.snapshots.truncator.TruncateKeeping(1)
		return n.log.FirstSegment() >= segment, err
	})
	if err != nil {
		return bytes, err
	}
	for _, group := range groups.Groups() {
		err = errors.Join(err, n.files.retire(group, 1))
	}
	err = errors.Join(err, n.recorder.Load().Erase(upTo))
	// A replica without peers needs a second snapshot again, in case one is damaged.
	for _, group := range groups.Groups() {
		if index, _, _ := groups.Idle(group); index > 0 && n.opts.SnapshotKeep > 1 && !n.Clustered() {
			size, failed := groups.AppendEmpty(group)
			bytes += size
			err = errors.Join(err, failed)
		}
	}
	return bytes, err
}

// retryErase repeats a step until it is done or fails. reason says why it may never be done.
func retryErase(ctx context.Context, reason string, step func() (done bool, err error)) error {
	for range eraseAttempts {
		if done, err := step(); done || err != nil {
			return err
		}
		if !timeutil.Sleep(ctx, erasePause) {
			return ctx.Err()
		}
	}
	return fmt.Errorf("deleted values are not erased, because %s: repeat BGREWRITEAOF when the cluster is whole", reason)
}

// dropCopies reports whether no replica on this node has replies or watched changes up to a log time.
// Otherwise it asks the leaders to drop them: they are replicated state.
func (n *Node) dropCopies(ctx context.Context, upTo int64) (done bool, err error) {
	if len(n.withCopies(upTo)) == 0 {
		return true, nil
	}
	if n.Now()-upTo < statemachine.ProtectedMs { // a client may still repeat its write
		return false, nil
	}
	body, err := json.Marshal(upTo)
	if n.Clustered() {
		n.cluster.network.CallAll(ctx, peers.CallForget, body)
	}
	return false, errors.Join(err, n.handleForget(body))
}

// withCopies returns the partitions that have replies or watched changes up to a log time.
func (n *Node) withCopies(upTo int64) (found []*partition.Partition) {
	for _, p := range n.Present() {
		if p.OldestCopy() <= upTo {
			found = append(found, p)
		}
	}
	return found
}

// handleForget answers peers.CallForget, whose body is a log time.
func (n *Node) handleForget(body []byte) error {
	var upTo int64
	if err := json.Unmarshal(body, &upTo); err != nil || !n.Ready() {
		return err
	}
	for _, p := range n.withCopies(upTo) {
		// The caller tries again if this node does not lead p, or is busy.
		if pos, err := n.Submit(p, n.Now(), command.AppendForget(command.Begin(nil), upTo), nil); err == nil {
			n.FlushLog(pos)
		}
	}
	return nil
}
