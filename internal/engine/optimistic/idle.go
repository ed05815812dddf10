package optimistic

import (
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tracks idle times (OBJECT IDLETIME) for jobs. A copy has no idle time of its own, and
// copying a key does not reset the original's idle time. Instead, just before it commits, a batch
// of jobs touches (resets the idle time of) the originals of the keys that its commands accessed.
//
// There is one exception: if a job has observed a key's nonzero idle time, the key is touched only
// after the commit. For example, a script may detect a dead worker by the idle time of its list,
// and then read and delete the list. If that commit fails with a conflict, the next attempt must
// still find the list idle.

// maxIdleConflicts limits how often a job is rerun because another client read a key that the job
// had found idle and then written. Reservations cannot block readers, so after that many reruns the
// job sees an idle time of 0 for all keys.
const maxIdleConflicts = 5

// IdleSeconds implements command.IdleData.
func (f *finder) IdleSeconds(key []byte) (seconds int64, disabled *resp.Error) {
	runner := f.ws.runner
	if f.err == nil && runner.Set.Idle.Enabled() {
		seconds, f.err = f.ws.source.idleSeconds(key)
	}
	return seconds, runner.IdleTimeError()
}

// idleSeconds implements source. It returns the idle time of the original key, or 0 if the batch
// has already accessed the key, and records the result for commitAndTouch.
func (c *copySet) idleSeconds(key []byte) (int64, error) {
	j := c.ws.job
	k := &c.used[c.usedIndex[string(key)]]
	if k.touched || j.idleConflicts >= maxIdleConflicts {
		return 0, nil
	}
	j.awaitsCommit = true // commitAndTouch needs the outcome, so do not pipeline
	access := []remote.KeyAccess{{Partition: k.Partition, Key: k.key}}
	err := c.source.accessKeys(access)
	k.idle = max(k.idle, access[0].Seconds)
	return access[0].Seconds, err
}

// idleSeconds implements source.
func (s *clusterSource) idleSeconds(key []byte) (int64, error) {
	seconds, err := s.copySet.idleSeconds(key)
	return seconds, s.endAttempt(err)
}

// accessKeys implements copySource.
func (s *clusterSource) accessKeys(accesses []remote.KeyAccess) error {
	if !s.runner.Set.Idle.ReadsAtLeader() { // this is the only node in the cluster
		return s.copySet.accessKeys(accesses)
	}
	return s.AccessKeys(accesses)
}

// accessKeys implements copySource for keys that are stored on this node.
func (c *copySet) accessKeys(accesses []remote.KeyAccess) error {
	for i, a := range accesses {
		accesses[i].Seconds = c.runner.Set.Idle.Access(a.Partition, []byte(a.Key), a.Touch)
	}
	return nil
}

// commitAndTouch calls committer.commit, and also resets the idle times of the keys that the jobs
// accessed.
func (b *jobBatch) commitAndTouch(again bool) error {
	needsLeader := func(j *job) bool { return j.scope != TwoStep || j.level != wire.Local }
	if again || !b.runner.Set.Idle.Enabled() || !slices.ContainsFunc(b.jobs, needsLeader) {
		return b.committer.commit(again)
	}
	var afterCommit []remote.KeyAccess
	b.accesses = b.accesses[:0]
	for i := range b.used {
		k := &b.used[i]
		access := remote.KeyAccess{Partition: k.Partition, Key: k.key, Touch: true}
		switch {
		// Skip keys that were not accessed or did not exist. Touch the others before the commit,
		// unless a job has observed them idle.
		case !k.touched, k.version == 0:
		case k.idle == 0:
			b.accesses = append(b.accesses, access)
		default:
			afterCommit = append(afterCommit, access)
			if k.written { // verify that the key is still idle
				access.Touch = false
				b.accesses = append(b.accesses, access)
			}
		}
	}
	err := b.source.accessKeys(b.accesses)
	stalled := errors.Is(err, remote.ErrStalled)
	if err == nil || stalled {
		err = b.committer.commit(stalled || b.countIdleConflict())
	}
	if err == nil {
		// Ignore the error, because the jobs have already taken effect and can no longer fail.
		_ = b.source.accessKeys(afterCommit)
	}
	return err
}

// countIdleConflict reports whether b.accesses shows that a key's idle time was reset after a job
// observed it. If so, it increments the jobs' idleConflicts.
func (b *jobBatch) countIdleConflict() bool {
	wasUsed := func(a remote.KeyAccess) bool { return !a.Touch && a.Seconds < b.used[b.usedIndex[a.Key]].idle }
	if !slices.ContainsFunc(b.accesses, wasUsed) {
		return false
	}
	for _, j := range b.jobs {
		j.idleConflicts++
	}
	return true
}
