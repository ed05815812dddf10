package optimistic

import (
	"cmp"
	"errors"
	"time"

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
	for key := range s.keys.Names {
		if err := s.use([]byte(key), false); err != nil {
			return err
		}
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
			parts[0].Entry = nil // Raft has its own copy
			parts[0].Partition.CountJobs(len(s.jobs))
			return <-done // the node always responds, even during shutdown
		case errors.Is(err, partition.ErrCheckFailed):
			return errConflict
		case !errors.Is(err, wal.ErrBusy) || e.Ctx.Err() != nil:
			return err
		}
		time.Sleep(dataset.RetryDelay)
	}
}

// confirmWithoutEntry validates jobs that do not need a log entry. Their copies must form a
// consistent snapshot. In addition, none of the jobs may be a retry of a request that has already
// been executed, because its client must receive the stored reply instead.
func (s *localSource) confirmWithoutEntry(confirmCopies func() error) error {
	// Skip the confirmation only if takeSnapshotForReader has already confirmed every used key.
	if s.confirmed == 0 || s.confirmed != len(s.used) || s.listed {
		if err := confirmCopies(); err != nil {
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
	var locks dataset.StripeLocks
	for i := range s.used {
		locks.Add(s.used[i].KeyLocation)
	}
	keyAt := func(i int) []byte { return []byte(s.used[i].key) }
	s.runner.VisitKeys(&locks, len(s.used), keyAt, func(i int, _ bool) {
		k := &s.used[i]
		l := k.Partition.Locks()
		pending := l != nil && l.Writes([]byte(k.key))
		changed := pending || dataset.LiveVersion(k.KeyLocation, []byte(k.key), &s.ws.entry, s.ws.now) != k.version
		if changed && s.mustCheck(k) {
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
