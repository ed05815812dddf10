package optimistic

import (
	"cmp"
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// endsAttempt reports whether an error never becomes part of a reply, whatever a script does with it.
func endsAttempt(err error) bool {
	return errors.Is(err, errPostponed) || errors.Is(err, request.ErrNeedsCoordinator) ||
		errors.Is(err, node.ErrLocked) || errors.Is(err, dataset.ErrShuttingDown) ||
		errors.Is(err, remote.ErrValueTooLarge)
}

// endAttempt ends the running job without a write, and returns its error. It does nothing for nil.
func (ws *workspace) endAttempt(err error) error {
	if err != nil {
		ws.abortErr = ws.supervisor.abort(err)
	}
	return err
}

// endAttempt is workspace.endAttempt for an error of the View.
func (s *clusterSource) endAttempt(err error) error {
	switch j := s.ws.job; {
	case errors.Is(err, remote.ErrStalled):
		err = errPostponed
	case errors.Is(err, remote.ErrChanged):
		j.conflicts++
		err = errPostponed
		if j.scope == TwoStep && j.conflicts >= maxReadAttempts {
			err = request.ErrNeedsCoordinator
		} else if j.conflicts >= maxConflicts {
			err = errTooManyConflicts
		}
	}
	return s.ws.endAttempt(err)
}

// beginJob implements committer.
func (c *clusterCommitter) beginJob(j *job) error {
	j.used = j.used[:0]
	j.sessionPartition = nil
	if j.slot != request.NoSlot { // a split may have moved the slot since the job arrived
		j.sessionPartition = c.runner.Partitions[c.Slots.OfSlot(j.slot)]
	}
	return nil
}

// beginJob implements committer.
func (c *localCommitter) beginJob(j *job) error {
	if j.request.IsReplay() && c.runner.Node.Clustered() { // its ops may have keys in any partition
		return c.needsCoordinator()
	}
	if err := c.takeSnapshotForReader(j); err != nil {
		return err
	}
	c.sample.Begin(j.request.Clustered)
	return nil
}

// endJob implements committer. Partition 0 stores the reply of a job that has used no key.
func (c *clusterCommitter) endJob(j *job, err error) error {
	j.sessionPartition = cmp.Or(j.sessionPartition, c.runner.Partitions[0])
	return err
}

// endJob implements committer.
func (c *localCommitter) endJob(j *job, err error) error {
	if err == nil && j.hasEffects && j.session != nil && c.partition == nil && len(c.used) == 0 {
		// In a cluster, this job has published without using a key. Some partition must remember it, or a retry
		// would publish again.
		err = c.pinPartition(c.runner.Partitions[0], 0)
	}
	if c.wasSplit(j) {
		return errSplitMeanwhile
	}
	return err
}

// noteUse records that a job across partitions uses a key. If the job has no declared keys, the first used key
// determines the partition that stores its reply.
func (j *job) noteUse(k *usedKey) {
	if k.lastUser != j {
		k.lastUser = j
		j.used = append(j.used, k.key)
	}
	if j.sessionPartition == nil || mutant.On(mutant.SessionWithWrites) {
		j.sessionPartition = k.Partition // bug of the mutant: the last key, which the job has probably written
	}
}

// Table implements remote.Workspace.
func (s *clusterSource) Table() *store.Table { return s.table }

// BeginSlowStep implements remote.Workspace.
func (s *clusterSource) BeginSlowStep() error { return s.noteSlow() }

// Replace implements remote.Workspace.
func (s *clusterSource) Replace(key string, bytes int, load func() error) error {
	ws := s.ws
	ws.memory.noteValue(bytes)
	if err := ws.charge(bytes); err != nil {
		return err
	}
	before := s.tableSize.Used()
	s.dropCopy(key)
	err := load()
	if err != nil {
		s.dropCopy(key)
	}
	s.copied += int64(bytes)
	ws.memory.copies += int(s.tableSize.Used() - before)
	return err
}

func declaredKeys(cmd request.Command) (all [][]byte) {
	keys := cmd.Spec.KeysOf(cmd.Args)
	for i := range keys.Len() {
		all = append(all, keys.At(i))
	}
	return all
}

// reserveAll implements keyScanner. In a cluster, the command's pattern must have a hash tag.
func (s *localSource) reserveAll(cmd request.Command) error {
	e := s.runner
	if e.Node.Clustered() {
		slots := e.Slots.Load()
		slot, err := request.ListedSlot(slots, cmd.Spec, cmd.Args)
		if err != nil {
			return s.needsCoordinator()
		}
		if err := s.pinPartition(e.Partitions[slots.OfSlot(slot)], slot); err != nil {
			return err
		}
	}
	if !s.pipeline.drain() { // the tables must have the keys that earlier batches have created
		return s.abort(errPostponed)
	}
	if !s.listed {
		if err := s.reservePartitions(s.partition); err != nil {
			return s.ws.endAttempt(err)
		}
		s.listed = true
	}
	return nil
}

// reserveAll implements keyScanner. Partitions can be reserved only at the start of an attempt. So the first
// call postpones the job, and its next attempt begins with a reservation of all partitions.
func (s *clusterSource) reserveAll(request.Command) error {
	j := s.ws.job
	switch {
	case j.scope == TwoStep:
		return s.endAttempt(request.ErrNeedsCoordinator)
	case !j.listsKeys:
		j.listsKeys = true
		j.slow = true
		return s.endAttempt(errPostponed)
	}
	j.sessionPartition = cmp.Or(j.sessionPartition, s.runner.Partitions[0])
	s.listed = true
	return nil
}
