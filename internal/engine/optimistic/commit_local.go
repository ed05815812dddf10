package optimistic

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// localCommitter commits the jobs of a localSource to the log of this node. On a single node, it writes one
// entry for each used partition, and they take effect together. In a cluster, it proposes one entry to the Raft
// group of the jobs' partition.
type localCommitter struct {
	localSource
	// confirmed is the number of used keys that are known to show one moment: see takeSnapshotForReader.
	confirmed int
}

// execute is batch.execute for jobs of the scope OnePartition.
func (c *localCommitter) execute() (ended int) {
	first := c.taken[0]
	mayFollowInFlight := first.partition == c.pipeline.partition && !first.runsAlone()
	if !mayFollowInFlight && !c.pipeline.drain() {
		return 0
	}
	c.ws.source = &c.localSource
	c.reservations = c.runner.reservations
	c.timeLimit = batchTime
	c.adoptReservation()
	return c.runAttempts(c)
}

// beginAttempt implements committer.
func (c *localCommitter) beginAttempt() {
	c.begin()
	c.partition = c.taken[0].partition
	c.confirmed = 0
}

// mayJoin implements committer.
func (c *localCommitter) mayJoin(j *job) bool { return j.partition == c.partition }

// waited implements committer.
func (c *localCommitter) waited() time.Duration { return 0 }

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

// takeSnapshotForReader lets other writers go on while a job runs that has a reservation, but cannot write. It
// copies the reserved keys, confirms that they show one moment, and ends the reservation. If the job uses no
// other keys, it needs no further check.
func (c *localCommitter) takeSnapshotForReader(j *job) error {
	alone := c.running == 0 && (len(c.taken) == 1 || j.slow)
	if c.keys == nil || !alone || !j.readOnly && c.ws.userMayWrite() {
		return nil
	}
	defer c.releaseKeys()
	for key := range c.keys.Names {
		if err := c.use([]byte(key), false); err != nil {
			return err
		}
	}
	if c.confirmCopies() == nil {
		c.confirmed = len(c.used)
	}
	return nil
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

// wasSplit reports whether the partition has given slots away since a job was sent to it.
func (c *localCommitter) wasSplit(j *job) bool {
	return c.partition != nil && !ring.Keeps(j.slots, c.runner.Slots.Load(), c.partition.Number)
}

// commit implements committer. The plain path, at the end, waits for the outcome. If the pipeline takes the jobs
// instead, the error is errPostponed.
func (c *localCommitter) commit(again bool) error {
	n := len(c.jobs)
	again = again || c.refuseOverReplyBudget()
	if !again && c.mayBeInFlight() && c.pipeline.propose(c) { // a shortcut: see pipeline.go
		c.taken = c.taken[n:]
		return errPostponed
	}
	// A new attempt must also wait for the batches in flight, because this one may have changed their copies.
	if !c.pipeline.drain() {
		return errPostponed
	}
	if again {
		return errRunAgain
	}
	err := c.commitJobs(c.needsEntry(), c.writeEntries, c.confirmReads)
	if errors.Is(err, wal.ErrTooLarge) && n == 1 && c.jobs[0].hasEffects && !c.runner.Node.Clustered() {
		c.jobs[0].hasEffects = false // the reply may be what exceeds a record, so try once without storing it
		return c.commitJobs(c.needsEntry(), c.writeEntries, c.confirmReads)
	}
	return err
}

// mayBeInFlight reports whether the lane can run its next batch before this one has its outcome.
func (c *localCommitter) mayBeInFlight() bool {
	switch {
	case c.partition == nil, c.pipeline.failed, !c.needsEntry():
		return false
	case c.leftLane, c.keys != nil, c.partitions != nil, c.writesReservedKey():
		return false
	case c.claim != memory.Claim{}, len(c.sideloads) > 0, c.ws.memory.bytes > maxInFlightBytes:
		return false
	}
	return !slices.ContainsFunc(c.jobs, func(j *job) bool { return j.awaitsCommit || j.conflicts > 0 })
}

// needsEntry reports whether the jobs must go into the log. In a cluster, a job that has only published does,
// so that its retry does not publish again. Jobs that have used no partition have no log to go into.
func (c *localCommitter) needsEntry() bool {
	if c.partition == nil {
		return c.ws.writes > 0 || !c.runner.Node.Clustered() && c.storesReplies()
	}
	return c.ws.writes > 0 || len(c.ws.messages) > 0 || c.storesReplies()
}

// refuseOverReplyBudget lets those jobs fail that have effects, and whose replies their partition cannot store
// now. If it returns true, the other jobs must run again.
func (c *localCommitter) refuseOverReplyBudget() (refused bool) {
	for _, j := range c.jobs {
		j.sessionPartition = cmp.Or(c.partition, j.sessionPartition) // a job without declared keys learns it now
		if !j.storesReply() || j.readOnly {
			continue
		}
		fits := c.runner.Set.Writer.CanStoreReply(j.sessionPartition, *j.session, len(j.replyToStore()))
		if !fits && j.exceedReplyBudget() {
			refused = true
		}
	}
	return refused
}

// submission returns the entries of the jobs, without their sinks.
func (c *localCommitter) submission() dataset.Submission {
	var always []*partition.Partition
	if c.partition != nil {
		always = []*partition.Partition{c.partition} // a job that has only published has used no key
	} else if c.marksFlush() {
		always = c.runner.Present() // so the change log has the state of all partitions just before the flush
	}
	s := dataset.Submission{Now: c.runner.Node.Now(), Parts: c.entries(always, true), Sideloads: c.sideloads}
	s.ChecksFirst = c.partition == nil

	// The entries need the write lock of a reservation to pass it. Unless a job has listed keys, the checks alone
	// are enough, so a reservation that has become useless is dropped.
	if p := c.partitions; p != nil && !c.listed && (p.Partition != c.partition || !p.Valid()) {
		c.releasePartitions()
	}
	for i := 0; c.partitions != nil && i < len(s.Parts); i++ {
		s.Parts[i].WriteLock = c.partitions.WriteLock
	}
	return s
}

// writeEntries writes the entries of the jobs, and waits until they are applied.
func (c *localCommitter) writeEntries() error {
	e := c.runner
	if c.partition != nil && len(c.sideloads) > 0 {
		return errJoinedMeanwhile
	}
	for {
		s := c.submission()
		c.outcomes = make([]commitOutcome, len(s.Parts))
		for i := range s.Parts {
			c.outcomes[i].partition = s.Parts[i].Partition
			s.Parts[i].Sink = &c.outcomes[i]
		}
		outcome := &c.outcomes[0]
		if c.partition != nil { // a cluster has only this one entry, and Raft applies it later
			outcome.done = make(chan error, 1)
		}
		position, err := e.Commit(&s)
		c.position = max(c.position, position)
		switch {
		case err == nil && c.partition != nil:
			c.partition.CountJobs(len(c.jobs))
			return <-outcome.done // the node always answers, even when it stops
		case errors.Is(err, partition.ErrCheckFailed):
			return errConflict
		case errors.Is(err, partition.ErrClustered):
			return errJoinedMeanwhile
		case !errors.Is(err, wal.ErrBusy) || e.Ctx.Err() != nil:
			return err
		}
		time.Sleep(dataset.RetryDelay)
	}
}

// confirmReads ends jobs that need no log entry. Their copies must show one moment. And no job may be the retry
// of a request that was executed before, because its client must then get the stored reply.
func (c *localCommitter) confirmReads() error {
	if c.confirmed == 0 || c.confirmed != len(c.used) || c.listed {
		if err := c.confirmCopies(); err != nil {
			return err
		}
	}
	for i, j := range c.jobs {
		if c.wasSplit(j) {
			return dataset.ErrReadBarrierExpired
		}
		if !j.storesReply() {
			continue
		}
		if err := c.runner.awaitSession(j.sessionPartition, *j.session); err != nil {
			return err
		}
		if _, isNew := c.runner.Set.Writer.Outcome(j.sessionPartition, j.sessionBehind(c.jobs[:i])); !isNew {
			return errConflict
		}
	}
	return nil
}

// confirmCopies checks that the used keys still have the versions of their copies, at a moment at which this
// node leads their partition.
func (c *localCommitter) confirmCopies() (err error) {
	var grant partition.ReadGrant
	if c.partition != nil && (len(c.used) > 0 || c.ws.mustConfirm) {
		grant, err = c.runner.AwaitReadBarrier(c.partition)
		if err != nil {
			return err
		}
	}
	// On a single node, the copy of a single key shows one moment without a check.
	if (len(c.used) > 1 || c.partition != nil || c.listed) && !c.copiesAreCurrent() {
		return errConflict
	}
	if c.listed && !c.partitions.Valid() {
		return errConflict
	}
	if grant.Recheck {
		return c.runner.Leadership.EndRead(c.partition, grant)
	}
	return nil
}

// copiesAreCurrent compares all versions at one moment. A key that a transaction across partitions is about to
// write counts as changed, because that transaction may be acknowledged already.
func (c *localCommitter) copiesAreCurrent() bool {
	var locks dataset.StripeLocks
	for i := range c.used {
		locks.Add(c.used[i].KeyLocation)
	}
	locks.Lock()
	defer locks.Unlock()
	for i := range c.used {
		k := &c.used[i]
		if l := k.Partition.Locks(); l != nil && l.Writes([]byte(k.key)) {
			return false
		}
		if dataset.LiveVersion(k.KeyLocation, []byte(k.key), &c.ws.entry, c.ws.now) != k.version {
			return false
		}
	}
	return true
}

// resolveConflict implements committer.
func (c *localCommitter) resolveConflict(conflict error) error {
	if c.partition == nil { // on a single node, a shorter batch gives other clients less time to interfere
		c.maxJobs = (len(c.jobs) + 1) / 2
	}
	if c.runner.answerRepeated(c.jobs) { // the entry has failed for a retry among the jobs, not for a key
		return errRunAgain
	}
	if first := c.jobs[0]; first.slow && errors.Is(conflict, errKeyReserved) {
		first.conflicts = max(first.conflicts, reserveKeysAfter-1) // an attempt without a reservation would be wasted
	}
	conflicts, err := c.countConflict()
	switch {
	case conflicts >= reservePartitionsAfter:
		c.releaseKeys()
		c.running = len(c.jobs) - 1
		err = c.reservePartitions(c.partition)
	case conflicts >= reserveKeysAfter:
		err = c.reserveUsedKeys(c.partition)
	}
	return cmp.Or(err, errRunAgain)
}
