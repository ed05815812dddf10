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

// This file implements BGREWRITEAOF, which erases deleted values from all of this node's files, for
// example to honor a request to delete personal data. It covers values that were deleted longer ago
// than the "history" setting. An ordinary round of snapshots and log truncation is not sufficient,
// because it leaves behind an older snapshot, the log since that snapshot, and the log's newest
// segment.
//
// Copies of old values can also survive in a partition's replicated state: in the replies that it
// stores for client retries, and in the changes that it records for watches.

const (
	// A step that depends on other nodes or on a split is retried for 30 seconds.
	eraseAttempts = 150
	erasePause    = 200 * time.Millisecond
)

// erase runs a round that also erases deleted values. It returns the total size of the snapshots
// that it wrote.
func (s *Scheduler) erase(ctx context.Context) (bytes int64, err error) {
	upTo := s.store.Partitions.Now() - s.History.Milliseconds()
	// Discard old stored replies and watched changes first, or they would end up in the new
	// snapshots.
	err = retryStep(ctx, "a leader has not discarded its old replies", func() (bool, error) {
		return s.dropCopies(ctx, upTo)
	})
	if err == nil {
		bytes, err = s.replaceLog(ctx, 0)
	}
	if err != nil {
		return bytes, fmt.Errorf("deleted values were not erased because %w: run BGREWRITEAOF again when "+
			"the cluster is healthy", err)
	}
	return bytes, s.store.recorder.Erase(upTo)
}

// replaceLog writes new snapshots, and deletes all older snapshots and all log segments that are in
// use. It also deletes any prepared segments whose numbers are not above last. It returns the total
// size of the snapshots that it wrote.
func (s *Scheduler) replaceLog(ctx context.Context, last uint64) (bytes int64, err error) {
	log := s.store.log
	// Close the current segment, because only complete segments can be deleted.
	var segment uint64
	err = retryStep(ctx, "the log is busy", func() (_ bool, err error) {
		segment, err = log.EndSegment()
		if errors.Is(err, wal.ErrBusy) {
			return false, nil
		}
		return segment > last, errors.Join(err, log.Sync(ctx))
	})
	if err != nil {
		return 0, err
	}
	// Write new snapshots and truncate the log, without retaining any of it for other replicas,
	// until all of the old segments are gone.
	t := s.truncator(forNobody)
	err = retryStep(ctx, "a corrupt or lagging replica still needs the old log", func() (bool, error) {
		size, err := t.writeAll(ctx, func(float64) {})
		bytes += size
		if err == nil {
			// Truncate up to each group's newest snapshot, instead of the oldest retained one.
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
	// Pruning left only one snapshot. A replica without peers needs a second one as a fallback in
	// case the first becomes corrupt.
	for _, group := range s.groups.list() {
		if index, hasPeers, _ := s.groups.idle(group); index > 0 && t.keep > 1 && !hasPeers {
			size, appendErr := s.groups.appendEmpty(ctx, group)
			bytes += size
			err = errors.Join(err, appendErr)
		}
	}
	return bytes, err
}

// retryStep calls step until it reports done or returns an error. If it runs out of attempts, it
// returns an error that gives reason as the cause.
func retryStep(ctx context.Context, reason string, step func() (done bool, err error)) error {
	for range eraseAttempts {
		if done, err := step(); done || err != nil {
			return err
		}
		if !timeutil.Sleep(ctx, erasePause) {
			return ctx.Err()
		}
	}
	return errors.New(reason)
}

// dropCopies reports whether this node's replicas are free of stored replies and watched changes
// from the log time upTo or earlier. If they are not, it asks the partition leaders to discard
// them. They cannot be discarded locally, because they are part of the replicated state.
func (s *Scheduler) dropCopies(ctx context.Context, upTo int64) (done bool, err error) {
	partitions := s.store.Partitions
	if len(s.partitionsWithCopies(upTo)) == 0 {
		return true, nil
	}
	if partitions.Now()-upTo < statemachine.ProtectedMs { // a client may still retry its write
		return false, nil
	}
	if s.Cluster != nil {
		s.Cluster.Network.CallAll(ctx, peers.CallForget, strconv.AppendInt(nil, upTo, 10))
	}
	s.forget(upTo)
	return false, nil
}

// partitionsWithCopies returns the partitions that hold stored replies or watched changes from the
// log time upTo or earlier.
func (s *Scheduler) partitionsWithCopies(upTo int64) []*partition.Partition {
	all := slices.Clone(s.store.Partitions.Present())
	return slices.DeleteFunc(all, func(p *partition.Partition) bool { return p.OldestCopy() > upTo })
}

// handleForget handles peers.CallForget. The body is a log time in decimal.
func (s *Scheduler) handleForget(_ context.Context, body []byte) ([]byte, error) {
	upTo, err := strconv.ParseInt(string(body), 10, 64)
	if err == nil {
		s.forget(upTo)
	}
	return nil, err
}

// forget submits an entry to each affected partition that discards its stored replies and watched
// changes up to the log time upTo. Submitting fails if this node is busy or does not lead the
// partition. Such errors are ignored, because the erasing node retries.
func (s *Scheduler) forget(upTo int64) {
	partitions := s.store.Partitions
	for _, p := range s.partitionsWithCopies(upTo) {
		entry := command.AppendForget(command.Begin(nil), upTo)
		if pos, err := partitions.Writer.Submit(p, partitions.Now(), entry, nil); err == nil {
			_ = partitions.Log.FlushLog(pos)
		}
	}
}
