package optimistic

import (
	"cmp"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file contains the commit logic that is shared by standaloneCommitter and partitionCommitter,
// the two cases in which all keys are stored on this node.
//
// A batch of jobs runs on private copies of its keys. It then either submits a log entry (submit)
// or, if it has nothing to write, only verifies that the copies are still current
// (confirmWithoutEntry). If a key has changed, the jobs run again. After repeated conflicts, they
// first reserve their keys, which delays other writers (reserveAfter).

// takeSnapshotForReader keeps a job that cannot write from blocking other writers with its
// reservation. Before the job runs, it copies all reserved keys, confirms that the copies form a
// consistent snapshot, and releases the reservation. If the job then uses no other keys, it needs
// no further validation.
func (s *localSource) takeSnapshotForReader(j *job, confirmCopies func() error) error {
	alone := s.running == 0 && (len(s.taken) == 1 || j.slow)
	mayWrite := !j.readOnly && s.ws.userMayWrite()
	if s.keys == nil || !alone || mayWrite {
		return nil
	}
	defer s.releaseKeys()
	// The reservation keeps the copies current, so the job can run as of the time at which it has made
	// them all, and has no window to wait for.
	s.openWindow(s.runner.Node.Now(), 0)
	for key := range s.keys.Names {
		if err := s.use([]byte(key), false); err != nil {
			return err
		}
	}
	if len(s.used) > 0 {
		defer s.runner.Set.HoldExpiry(s.keyPartitions(), s.ws.now, partition.HoldsRemoval).Release()
	}
	now := s.runner.Node.Now()
	s.openWindow(now, 0)
	s.window.inDoubt = true // the copies were examined as of an earlier time
	for i := range s.used {
		k := &s.used[i]
		if command.Expired(k.expireAt, now) {
			k.version = 0
		}
		s.narrow(&s.window.keys, k.expireAt)
	}
	if confirmCopies() == nil {
		s.confirmed = len(s.used)
	}
	return nil
}

// rejectOverReplyBudget fails the jobs that have side effects but whose replies do not currently
// fit into their partition's budget for stored replies. If it returns true, the remaining jobs must
// run again.
func (s *localSource) rejectOverReplyBudget() (rejected bool) {
	for _, j := range s.jobs {
		if !j.storesReply() || j.readOnly {
			continue
		}
		fits := s.runner.Set.Writer.CanStoreReply(j.sessionPartition, *j.session, len(j.replyToStore()))
		if !fits && j.exceedReplyBudget() {
			rejected = true
		}
	}
	return rejected
}

// passWriteLock attaches the write lock of the batch's partition reservation, if any, to the
// entries. It must be called before each submission, and parts must not be empty.
func (s *localSource) passWriteLock(parts []partition.Part) {
	// Without the write lock, the entries would be blocked by the batch's own reservation. If the
	// reservation has expired or covers the wrong partition, release it. That is safe because the
	// version checks are sufficient unless a job has listed keys.
	if p := s.partitions; p != nil && !s.listed && (!p.Covers(parts[0].Partition) || !p.Valid()) {
		s.releasePartitions()
	}
	for i := range parts {
		parts[i].WriteLock = nil
		if s.partitions != nil {
			parts[i].WriteLock = s.partitions.WriteLock
		}
	}
}

// holdFor enters the jobs' window, and makes their entries the owners of the resulting hold.
func (s *localSource) holdFor(parts []partition.Part) (*partition.ExpiryHold, error) {
	var partitions []*partition.Partition
	for i := 0; i < len(parts) && s.windowEnd() != never; i++ {
		partitions = append(partitions, parts[i].Partition)
	}
	hold, err := s.enterWindow(partitions, partition.HoldsWrites)
	for i := range parts {
		parts[i].Hold = hold
	}
	return hold, err
}

// submit adds the jobs' entries to write and submits it to the log, retrying while the log is busy.
// In a cluster, the entry is applied asynchronously, and submit waits for its outcome on done. On a
// standalone node, done is nil.
func (s *localSource) submit(write dataset.Submission, always []*partition.Partition, done chan error) error {
	e := s.runner
	parts, release, err := s.finalEntries(always, true)
	if err != nil {
		return err
	}
	defer release()
	write.Parts = parts
	hold, err := s.holdFor(parts)
	if err != nil {
		return err
	}
	defer hold.Release()
	for {
		write.Now = e.Node.Now()
		s.passWriteLock(parts)
		s.outcomes = make([]commitOutcome, len(write.Parts))
		for i := range write.Parts {
			s.outcomes[i] = commitOutcome{partition: write.Parts[i].Partition, done: done}
			write.Parts[i].Sink = &s.outcomes[i]
		}
		if !e.Clustered && len(s.ws.messages) > 0 {
			s.outcomes[len(s.outcomes)-1].applied = s.publishLocked
		}
		position, err := e.Commit(&write)
		s.position = max(s.position, position)
		switch {
		case err == nil && done != nil:
			hold.Lower(partition.HoldsReads)
			parts[0].Entry = nil // Raft has its own copy
			parts[0].Partition.CountJobs(len(s.jobs))
			return <-done // the node always responds, even during shutdown
		case errors.Is(err, partition.ErrCheckFailed):
			return errConflict
		case !errors.Is(err, wal.ErrBusy) || e.Ctx.Err() != nil:
			return err
		case hold.Overdue() > maxOverdueMs:
			return errWindowMissed
		}
		time.Sleep(dataset.RetryDelay)
	}
}

// confirmWithoutEntry validates jobs that do not need a log entry. Their copies must form a
// consistent snapshot. In addition, none of the jobs may be a retry of a request that has already
// been executed, because its client must receive the stored reply instead.
func (s *localSource) confirmWithoutEntry(confirmCopies func() error) error {
	// Skip the confirmation only if every used key has already been confirmed.
	if s.confirmed == 0 || s.confirmed != len(s.used) || s.listed {
		hold, err := s.enterWindow(s.keyPartitions(), partition.HoldsRemoval)
		if err == nil {
			err = confirmCopies()
		}
		hold.Release()
		if err != nil {
			return err
		}
	}
	if s.listed && !s.partitions.Valid() { // another client may have created a key
		return errConflict
	}
	for i, j := range s.jobs {
		if !j.storesReply() {
			continue
		}
		if err := s.runner.awaitSession(j.sessionPartition, *j.session); err != nil {
			return err
		}
		if _, isNew := s.runner.Set.Writer.Outcome(j.sessionPartition, j.sessionAfter(s.jobs[:i])); !isNew {
			return errConflict
		}
	}
	return nil
}

// compareVersions returns errConflict unless all copies match the current keys at a single point in
// time. A key that a pending cross-partition transaction is about to write counts as changed,
// because that transaction may already have been acknowledged.
func (s *localSource) compareVersions() (conflict error) {
	for _, p := range s.keyPartitions() {
		if p.AwaitHolds(s.runner.Ctx, s.ws.now) != nil {
			return dataset.ErrShuttingDown
		}
	}
	at := min(s.ws.now, s.runner.Node.Now()) // the clock may have failed to reach the window
	if s.window.inDoubt {
		if err := s.runner.SealExpiry(s.keyPartitions(), at); err != nil {
			return err
		}
	}
	var locks dataset.StripeLocks
	for i := range s.used {
		locks.Add(s.used[i].KeyLocation)
	}
	keyAt := func(i int) []byte { return []byte(s.used[i].key) }
	s.runner.VisitKeys(&locks, len(s.used), keyAt, func(i int, _ bool) {
		k := &s.used[i]
		l := k.Partition.Locks()
		pending := l != nil && l.Writes([]byte(k.key))
		changed := pending || dataset.VersionAt(k.KeyLocation, []byte(k.key), &s.ws.entry, at) != k.version
		if changed && !k.blind {
			conflict = errConflict
		}
	})
	locks.Unlock()
	return conflict
}

// reserveAfter implements resolveConflict for both local committers. After repeated conflicts it
// reserves the jobs' keys, and after further conflicts their whole partition p. On a standalone
// node p is nil, which means all partitions.
func (s *localSource) reserveAfter(conflict error, p *partition.Partition) error {
	// The entry failed because one of the jobs was a retry, not because a key changed.
	if s.runner.replyToRetries(s.jobs) {
		return errRunAgain
	}
	if first := s.jobs[0]; first.slow && errors.Is(conflict, errKeyReserved) {
		// Reserve the keys right away, because another attempt without a reservation would be
		// wasted.
		first.conflicts = max(first.conflicts, reserveKeysAfter-1)
	}
	conflicts, err := s.countConflict()
	switch {
	case s.listed: // the next attempt keeps the partitions reserved
	case err == nil && s.isBulk:
		err = s.reserveUsedKeys(p)
	case conflicts >= reservePartitionsAfter:
		s.releaseKeys()
		// If reservePartitions must wait long, it calls handleSlowJob, which postpones the batch
		// unless running is 0, that is, unless the batch has only one job.
		s.running = len(s.jobs) - 1
		err = s.reservePartitions(p)
	case conflicts >= reserveKeysAfter:
		err = s.reserveUsedKeys(p)
	}
	return cmp.Or(err, errRunAgain)
}
