package snapshots

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// BGREWRITEAOF removes deleted values from all files of this node, for example after a request to forget a person.
// It applies to the values that were deleted longer ago than the setting history. An ordinary round does not remove
// them: it leaves an older snapshot, the log since then, and the log's newest segment.

const (
	// Each step that depends on other nodes or on a split is tried for half a minute.
	eraseAttempts = 150
	erasePause    = 200 * time.Millisecond
)

// erase is a round that erases. It returns the bytes of the snapshots that it has written.
func (s *Scheduler) erase(ctx context.Context) (bytes int64, err error) {
	log := s.store.log
	partitions := s.store.Partitions
	upTo := partitions.Now() - s.History.Milliseconds()
	// Stored replies and watched changes can contain old values, and would get into the new snapshots.
	err = retryErase(ctx, "a leader has not dropped old replies", func() (bool, error) {
		return s.dropCopies(ctx, upTo)
	})
	if err != nil {
		return 0, err
	}
	// Only complete segments can be deleted.
	var segment uint64
	err = retryErase(ctx, "the log is busy", func() (_ bool, err error) {
		segment, err = log.EndSegment()
		if errors.Is(err, wal.ErrBusy) {
			return false, nil
		}
		return true, errors.Join(err, log.Sync(ctx))
	})
	if err != nil {
		return 0, err
	}
	t := s.truncator(forNobody)
	err = retryErase(ctx, "a replica is damaged or behind, and needs the old log", func() (bool, error) {
		size, err := t.writeAll(ctx, func(float64) {})
		bytes += size
		if err == nil {
			err = t.truncate(ctx, 1)
		}
		return log.FirstSegment() >= segment, err
	})
	if err != nil {
		return bytes, err
	}
	for _, group := range s.groups.list() {
		err = errors.Join(err, s.store.prune(group, 1))
	}
	err = errors.Join(err, s.store.recorder.Erase(upTo))
	// A replica without peers needs a second snapshot again, in case one is damaged.
	for _, group := range s.groups.list() {
		if index, hasPeers, _ := s.groups.idle(group); index > 0 && t.keep > 1 && !hasPeers {
			size, failed := s.groups.appendEmpty(ctx, group)
			bytes += size
			err = errors.Join(err, failed)
		}
	}
	return bytes, err
}

// retryErase repeats a step until it is done or fails. reason explains why it may never be done.
func retryErase(ctx context.Context, reason string, step func() (done bool, err error)) error {
	for range eraseAttempts {
		if done, err := step(); done || err != nil {
			return err
		}
		if !timeutil.Sleep(ctx, erasePause) {
			return ctx.Err()
		}
	}
	return fmt.Errorf("deleted values are not erased, because %s: repeat BGREWRITEAOF when the cluster is healthy", reason)
}

// dropCopies reports whether no replica on this node has replies or watched changes up to a log time.
// Otherwise it asks the leaders to drop them, because they are replicated state.
func (s *Scheduler) dropCopies(ctx context.Context, upTo int64) (done bool, err error) {
	partitions := s.store.Partitions
	if len(s.withCopies(upTo)) == 0 {
		return true, nil
	}
	if partitions.Now()-upTo < statemachine.ProtectedMs { // a client may still repeat its write
		return false, nil
	}
	if s.Cluster != nil {
		s.Cluster.Network.CallAll(ctx, peers.CallForget, strconv.AppendInt(nil, upTo, 10))
	}
	s.forget(upTo)
	return false, nil
}

// withCopies returns the partitions that have replies or watched changes up to a log time.
func (s *Scheduler) withCopies(upTo int64) []*partition.Partition {
	all := slices.Clone(s.store.Partitions.Present())
	return slices.DeleteFunc(all, func(p *partition.Partition) bool { return p.OldestCopy() > upTo })
}

// handleForget answers peers.CallForget, whose body is a log time as a decimal number.
func (s *Scheduler) handleForget(_ context.Context, body []byte) ([]byte, error) {
	upTo, err := strconv.ParseInt(string(body), 10, 64)
	if err == nil {
		s.forget(upTo)
	}
	return nil, err
}

// forget submits an entry that drops the replies and watched changes up to a log time, to each partition that has
// some. It ignores errors: the node that erases asks again if this node is busy, or does not lead the partition.
func (s *Scheduler) forget(upTo int64) {
	partitions := s.store.Partitions
	for _, p := range s.withCopies(upTo) {
		entry := command.AppendForget(command.Begin(nil), upTo)
		if pos, err := partitions.Writer.Submit(p, partitions.Now(), entry, nil); err == nil {
			_ = partitions.Log.FlushLog(pos)
		}
	}
}
