package optimistic

import (
	"cmp"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file has the steps that standaloneCommitter and partitionCommitter share.

// takeSnapshotForReader lets other writers continue while a job runs that has a reservation, but cannot write. It
// copies the reserved keys, confirms that they show one moment, and ends the reservation. If the job uses no
// other keys, it needs no further check.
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

// refuseOverReplyBudget lets those jobs fail that have effects, and whose replies their partition cannot store
// now. If it returns true, the other jobs must run again.
func (s *localSource) refuseOverReplyBudget() (refused bool) {
	for _, j := range s.jobs {
		if !j.storesReply() || j.readOnly {
			continue
		}
		fits := s.runner.Set.Writer.CanStoreReply(j.sessionPartition, *j.session, len(j.replyToStore()))
		if !fits && j.exceedReplyBudget() {
			refused = true
		}
	}
	return refused
}

// passWriteLock completes the entries of the jobs before each submission. There must be at least one.
func (s *localSource) passWriteLock(parts []partition.Part) {
	// The entries need the write lock of a reservation to pass it. Unless a job has listed keys, the checks alone
	// are enough, so a reservation that has become useless is dropped.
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

// submit completes write with the parts of the jobs, and passes it to the log. It tries again while the log is busy.
// done gets the outcome of an entry that Raft applies later, and submit waits for that. It is nil on a single node.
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
			return <-done // the node always answers, even when it stops
		case errors.Is(err, partition.ErrCheckFailed):
			return errConflict
		case !errors.Is(err, wal.ErrBusy) || e.Ctx.Err() != nil:
			return err
		}
		time.Sleep(dataset.RetryDelay)
	}
}

// confirmWithoutEntry checks jobs that need no log entry. Their copies must show one moment. And no job may be the
// retry of a request that was executed before, because its client must then get the stored reply.
func (s *localSource) confirmWithoutEntry(confirmCopies func() error) error {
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
		if _, isNew := s.runner.Set.Writer.Outcome(j.sessionPartition, j.sessionBehind(s.jobs[:i])); !isNew {
			return errConflict
		}
	}
	return nil
}

// compareVersions returns errConflict unless all copies are current at one moment. A key that a transaction across
// partitions is about to write counts as changed, because that transaction may be acknowledged already.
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
		if pending || dataset.LiveVersion(k.KeyLocation, []byte(k.key), &s.ws.entry, s.ws.now) != k.version {
			conflict = errConflict
		}
	})
	locks.Unlock()
	return conflict
}

// reserveAfter is resolveConflict. After repeated conflicts it reserves the keys of the jobs, and then their
// partitions as reservePartitions does.
func (s *localSource) reserveAfter(conflict error, only *partition.Partition) error {
	if s.runner.answerRepeated(s.jobs) { // the entry has failed for a retry among the jobs, not for a key
		return errRunAgain
	}
	if first := s.jobs[0]; first.slow && errors.Is(conflict, errKeyReserved) {
		first.conflicts = max(first.conflicts, reserveKeysAfter-1) // an attempt without a reservation would be wasted
	}
	conflicts, err := s.countConflict()
	switch {
	case err == nil && s.isBulk:
		err = s.reserveUsedKeys(only)
	case conflicts >= reservePartitionsAfter:
		s.releaseKeys()
		s.running = len(s.jobs) - 1
		err = s.reservePartitions(only)
	case conflicts >= reserveKeysAfter:
		err = s.reserveUsedKeys(only)
	}
	return cmp.Or(err, errRunAgain)
}
