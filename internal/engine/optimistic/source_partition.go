package optimistic

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A partitionSource supplies a job with copies of keys from a single partition of a cluster, which
// this node must lead. A job that needs a second partition fails with request.ErrNeedsCoordinator.
// Its sender then retries it on the coordinator, the node that runs cross-partition jobs, where it
// uses a clusterSource.
//
// Jobs wait in a queue called a lane and commit in batches. A batch is in flight from when it is
// proposed until it is applied, and later jobs must already see its writes (see pipeline.go).
type partitionSource struct {
	localSource
	// partition is the partition that owns all keys of the attempt. For a job without declared
	// keys, it is nil until the first key is used.
	partition *partition.Partition
}

// admit implements source.
func (s *partitionSource) admit(cmd *request.Command) error {
	if !cmd.Spec.OneKey() && dataset.CheckPatterns(s.runner.Slots.Load(), cmd) != nil {
		return s.needsCoordinator()
	}
	return nil
}

// needsCoordinator aborts a job that needs keys from other partitions.
func (s *partitionSource) needsCoordinator() error {
	return s.ws.endAttempt(request.ErrNeedsCoordinator)
}

// overMemoryLimit implements source. If another node leads the partition, it returns false, and
// that node checks its own memory after the redirect.
func (s *partitionSource) overMemoryLimit(keys command.KeyList) bool {
	runner := s.runner
	if s.partition != nil || keys.Len() == 0 {
		return runner.Set.Writer.OverMemoryLimitIn(s.partition)
	}
	p := runner.Partition(keys.At(0))
	over := runner.Leadership.Leads(p) && runner.Set.Writer.OverMemoryLimitIn(p)
	if over {
		// The rejected key counts as the job's first key, so that every attempt uses the same
		// partition.
		s.setPartition(p)
	}
	return over
}

// setPartition makes p the attempt's partition, and therefore the partition that stores the running
// job's reply.
func (s *partitionSource) setPartition(p *partition.Partition) {
	s.partition = p
	s.ws.job.sessionPartition = p
}

// pinPartition verifies that p is the attempt's partition, or makes it so if none has been chosen
// yet. If another node leads p, the redirect becomes the job's reply, even if a script catches the
// error.
func (s *partitionSource) pinPartition(p *partition.Partition, slot uint16) error {
	switch {
	case p == s.partition:
		return nil
	case s.partition != nil:
		return s.needsCoordinator()
	}
	if err := s.runner.Leadership.Leader(p); err != nil {
		s.ws.abortErr = dataset.ClientError(err, slot)
		return err
	}
	s.setPartition(p)
	return nil
}

// fetch implements copySource.
func (s *partitionSource) fetch(k *usedKey, key []byte) error {
	if k.Partition != s.partition {
		if err := s.pinPartition(k.Partition, ring.Slot(key)); err != nil {
			return err
		}
	}
	if err := s.awaitUnlocked(k.Partition, key); err != nil {
		return err
	}
	number, changed := s.pipeline.changed[k.key]
	if !changed {
		return s.copyValue(k, key)
	}

	// An in-flight batch has modified the key, so the existing copy is newer than the node's table.
	k.inFlight = true
	e := &s.ws.entry
	if !s.lookUp(key, e) {
		return nil
	}
	k.version = s.pipeline.batchAt(number).index.Load()
	k.expireAt = e.ExpireAt
	k.large = e.Large()
	s.ws.allowForValue(valueLen(e))
	// commitPipeline.grown already accounts for the nodes and pages of such values.
	if e.Large() || e.Overlaid() {
		return nil
	}
	return s.ws.charge(int(e.StoredBytes()))
}

// awaitUnlocked waits until a key that the job is about to copy is no longer locked by a
// cross-partition transaction (package txn). Copying the key earlier would make the job's commit
// fail. If the wait is long, the job leaves its lane like a slow script, so that the other jobs can
// continue.
//
// No such wait is needed before the job proposes its own entry. The leader holds the entry back
// until the locks are released, and the version checks then decide its outcome.
func (s *partitionSource) awaitUnlocked(p *partition.Partition, key []byte) error {
	if l := p.Locks(); l == nil || !l.HasKey(key) {
		return nil
	}
	s.recordLocked(p, key)
	pending := p.Prepared()
	timeLeft := slowAfter - time.Since(pending.Since)
	// A key that the transaction only reads can be copied safely. However, its lock would delay the
	// job's commit and with it the whole lane, so a job that may write waits here if the lock has
	// already been held for a long time.
	toleratesLock := timeLeft > 0 || s.ws.job.readOnly
	if pending.Locks == nil || (!pending.Writes(key) && toleratesLock) {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.runner.Ctx, timeLeft)
	defer cancel()
	if pending.Wait(ctx) == nil {
		return nil
	}
	// Measure the timeout from the start of the transaction. Slow jobs queue at a semaphore, so if
	// each of them waited for the full partition.MaxLockWait, their waits would add up.
	err := partition.LockedError(pending.Locks)
	if time.Since(pending.Since) < partition.MaxLockWait {
		err = s.handleSlowJob()
	}
	if err == nil {
		err = s.runner.AwaitBatches(pending)
	}
	if err != nil {
		return s.abort(err)
	}
	return nil
}

// executeUndeclared implements source.
func (s *partitionSource) executeUndeclared(w *resp.Writer, cmd request.Command) error {
	switch {
	case cmd.Spec.Tag == command.TagRandomKey && s.runner.Slots.Load().Len() > 1:
		return s.needsCoordinator()
	case cmd.Spec.Tag == command.TagFlushDB, cmd.Spec.Tag == command.TagFlushAll:
		// Only two-phase commit detects a concurrent split, which could move keys out of reach of
		// the flush.
		return s.needsCoordinator()
	}
	return s.localSource.executeUndeclared(w, cmd)
}

// reserveAll implements keyScanner. The command's pattern must contain a hash tag that confines it
// to one partition. Otherwise the job has to run on the coordinator.
func (s *partitionSource) reserveAll(cmd request.Command) error {
	slots := s.runner.Slots.Load()
	slot, err := request.ListedSlot(slots, cmd.Spec, cmd.Args)
	if err != nil {
		return s.needsCoordinator()
	}
	if err := s.pinPartition(s.runner.Partitions[slots.OfSlot(slot)], slot); err != nil {
		return err
	}
	// Wait until the tables contain the keys that in-flight batches have created.
	if !s.pipeline.drain() {
		return s.abort(errPostponed)
	}
	return s.beginListing(s.partition)
}
