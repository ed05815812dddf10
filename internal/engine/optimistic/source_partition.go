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

// partitionSource copies keys from one partition of a cluster, which this node leads. A job that needs a second
// partition ends with request.ErrNeedsCoordinator, and its sender repeats it at the coordinator (clusterSource).
type partitionSource struct {
	localSource
	// partition has all keys of the attempt. It is nil until a job without declared keys uses its first key.
	partition *partition.Partition
}

// admit implements source.
func (s *partitionSource) admit(cmd request.Command) error {
	if !cmd.Spec.OneKey() && dataset.CheckPatterns(s.runner.Slots.Load(), &cmd) != nil {
		return s.needsCoordinator()
	}
	return nil
}

// needsCoordinator ends a job that wants the keys of other partitions.
func (s *partitionSource) needsCoordinator() error {
	return s.ws.endAttempt(request.ErrNeedsCoordinator)
}

// overMemoryLimit implements source. If another node leads the partition, that node decides after the
// redirection.
func (s *partitionSource) overMemoryLimit(keys command.KeyList) bool {
	runner := s.runner
	if s.partition != nil || keys.Len() == 0 {
		return runner.Set.Writer.OverMemoryLimitIn(s.partition)
	}
	p := runner.Partition(keys.At(0))
	over := runner.Leadership.Leads(p) && runner.Set.Writer.OverMemoryLimitIn(p)
	if over {
		s.choose(p) // the refused key counts as the first one, so that every attempt has the same partition
	}
	return over
}

// choose makes p the partition of the attempt, and so the one that stores the reply of the running job.
func (s *partitionSource) choose(p *partition.Partition) {
	s.partition = p
	s.ws.job.sessionPartition = p
}

// pinPartition checks the partition of a key: the first key determines it for the attempt. If
// another node leads it, the redirection becomes the job's reply, whatever a script does with the error.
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
	s.choose(p)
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

	// A batch in flight has changed the key, so its copy is newer than the table.
	k.inFlight = true
	e := &s.ws.entry
	if !s.lookUp(key, e) {
		return nil
	}
	k.version = s.pipeline.numbered(number).index.Load()
	k.large = e.Large()
	s.ws.memory.noteValue(valueLen(e))
	if e.Large() || e.Overlaid() { // pipeline.grown counts their nodes and pages
		return nil
	}
	return s.ws.charge(int(e.StoredBytes()))
}

// awaitUnlocked waits while a transaction across partitions (package txn) has locked a key that the job is about
// to copy. Otherwise the job's commit would fail. If the wait is long, the job leaves its lane like a slow
// script, and the other jobs go on. The job's own entry needs no such care: the leader delays it until the
// locks are gone, and its checks decide.
func (s *partitionSource) awaitUnlocked(p *partition.Partition, key []byte) error {
	if l := p.Locks(); l == nil || !l.HasKey(key) {
		return nil
	}
	s.noteLocked(p, key)
	pending := p.Pending()
	left := slowAfter - time.Since(pending.Since)
	// A key that the transaction only reads can be copied. But its lock delays the job's commit, and with it the
	// whole lane, so a job that may write stops here if the lock is old.
	toleratesLock := left > 0 || s.ws.job.readOnly
	if pending.Locks == nil || (!pending.Writes(key) && toleratesLock) {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.runner.Ctx, left)
	defer cancel()
	if pending.Wait(ctx) == nil {
		return nil
	}
	// Slow jobs queue at a semaphore. If each of them then waited for partition.MaxLockWait, their waits would add
	// up. So the time counts from the start of the transaction.
	err := partition.LockedError(pending.Locks)
	if time.Since(pending.Since) < partition.MaxLockWait {
		err = s.noteSlow()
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
		return s.needsCoordinator() // only two-phase commit notices a split that moves keys away from the flush
	}
	return s.localSource.executeUndeclared(w, cmd)
}

// reserveAll implements keyScanner. The command's pattern must have a hash tag.
func (s *partitionSource) reserveAll(cmd request.Command) error {
	slots := s.runner.Slots.Load()
	slot, err := request.ListedSlot(slots, cmd.Spec, cmd.Args)
	if err != nil {
		return s.needsCoordinator()
	}
	if err := s.pinPartition(s.runner.Partitions[slots.OfSlot(slot)], slot); err != nil {
		return err
	}
	if !s.pipeline.drain() { // the tables must have the keys that earlier batches have created
		return s.abort(errPostponed)
	}
	return s.beginListing(s.partition)
}
