package optimistic

import (
	"cmp"
	"context"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A partitionCommitter commits jobs that use a single partition of a cluster. Jobs wait in a queue
// called a lane, and run in batches. Each batch is proposed to the partition's Raft group as one
// entry, which checks that the keys still have the versions that were copied and then applies the
// writes. If a check fails (a conflict), the batch makes another attempt.
//
// jobBatch.runAttempts drives each attempt by calling beginAttempt, then beginJob and endJob around
// each job, then commit, and after a conflict resolveConflict. The embedded batch holds the jobs
// taken from the lane (taken), those that ran in this attempt (jobs), and the workspace that counts
// their writes (ws). A job's sessionPartition is the partition that stores its reply, so that a
// client's retry is not executed again.
//
// A batch is "in flight" while Raft has not committed its entry yet. Where possible, the next batch
// is pipelined: it runs on top of the in-flight writes instead of waiting for them.
type partitionCommitter struct{ partitionSource }

// execute implements jobBatch.execute for single-partition jobs. It first waits for the in-flight
// batches, unless the new batch can be pipelined behind them.
func (c *partitionCommitter) execute() (finished int) {
	first := c.taken[0]
	contended := c.contendedKeys()
	mayFollowInFlight := first.partition == c.pipeline.partition && !first.runsAlone() && len(contended) == 0
	if !mayFollowInFlight && !c.pipeline.drain() {
		return 0
	}
	if len(contended) > 0 && !c.reserveContendedKeys(contended) {
		return 0
	}
	return c.runAttempts(&c.partitionSource, c)
}

// beginAttempt implements committer.
func (c *partitionCommitter) beginAttempt() {
	c.jobBatch.beginAttempt()
	c.partition = c.taken[0].partition
}

// mayJoin implements committer.
func (c *partitionCommitter) mayJoin(j *job) bool { return j.partition == c.partition }

// beginJob implements committer.
func (c *partitionCommitter) beginJob(j *job) error {
	if j.request.IsReplay() { // a replay may write keys in any partition
		return c.needsCoordinator()
	}
	if j.slot == request.NoSlot {
		j.sessionPartition = c.partition
	}
	if err := c.takeSnapshotForReader(j, func() error { return c.confirmCopies(wire.Linearizable) }); err != nil {
		return err
	}
	if c.sample.Begin() {
		c.sampleStream(j)
	}
	return nil
}

// endJob implements committer. It fails the job if its partition was split in the meantime.
func (c *partitionCommitter) endJob(j *job, err error) error {
	d := c.runner.Dataset
	r := &j.request.Request
	c.sample.End(d, r, c.partition, d.RecordSlow(r, c.partition, c.jobEnd.Sub(c.jobStart)))
	if err == nil && j.hasEffects && j.session != nil && c.partition == nil {
		// This job published a message without using any key. Some partition must record that it
		// was executed, or a retry would publish the message again.
		err = c.pinPartition(c.runner.Partitions[0], 0)
	}
	if c.wasSplit(j) {
		return errConcurrentSplit
	}
	return err
}

// sampledSuccessors is the number of later jobs in a proxy's stream that a sample takes into account.
const sampledSuccessors = 8

// sampleStream adds the keys of j's successors to its sample, if any of these jobs is a script or a
// transaction. Such requests keep their position in a pipeline. If a split spread the pipeline's
// keys over two partitions, the proxy would therefore send all of it through the coordinator.
func (c *partitionCommitter) sampleStream(j *job) {
	stream := []*job{j}
	for _, later := range c.taken[c.running+1:] {
		if len(stream) <= sampledSuccessors && later.hasPredecessor(stream[len(stream)-1]) {
			stream = append(stream, later)
		}
	}
	keepsPosition := func(j *job) bool {
		return j.hasScript || (j.request.Form != request.Single && !j.request.Bundled)
	}
	if slices.ContainsFunc(stream, keepsPosition) {
		for _, later := range stream[1:] {
			c.sample.KeepOrder(&later.request.Request)
		}
	}
}

// wasSplit reports whether the partition has lost slots in a split since j was routed to it.
func (c *partitionCommitter) wasSplit(j *job) bool {
	return c.partition != nil && !ring.Keeps(j.slots, c.runner.Slots.Load(), c.partition.Number)
}

// commit implements committer. If possible, it hands the jobs to the commit pipeline and returns
// errPostponed without waiting. Otherwise it takes the general path, which waits for the outcome.
func (c *partitionCommitter) commit(again bool) error {
	n := len(c.jobs)
	for _, j := range c.jobs { // a job without declared keys may not have used any
		j.sessionPartition = cmp.Or(c.partition, j.sessionPartition, c.runner.Partitions[0])
	}
	again = again || c.rejectOverReplyBudget()
	if !again && c.mayBeInFlight() && c.pipeline.propose(c) { // fast path; see pipeline.go
		c.taken = c.taken[n:]
		return errPostponed
	}
	// Wait for the in-flight batches even if the jobs are only going to run again, because this
	// attempt may have modified the copies of those batches.
	if !c.pipeline.drain() {
		return errPostponed
	}
	if again {
		return errRunAgain
	}
	return c.commitJobs(c.needsEntry(), c.writeEntry, c.confirmReads)
}

// mayBeInFlight reports whether this batch can be pipelined, so that the lane runs its next batch
// before this one's outcome is known. Only the ordinary case qualifies. The cases below exclude, in
// order, a batch that follows a failure or has no entry, a batch that is slow or involved in a
// reservation, a batch whose Pub/Sub messages are not in its entry, and a batch that has claimed or
// uses a lot of memory. Jobs that have already conflicted are excluded too.
func (c *partitionCommitter) mayBeInFlight() bool {
	switch {
	case c.pipeline.failed, !c.needsEntry():
		return false
	case c.leftLane, c.keys != nil, c.partitions != nil, c.writesReservedKey():
		return false
	case len(c.ws.messages) > 0 && !c.logsMessages():
		return false
	case c.claim != memory.Claim{}, c.ws.memory.held() > maxInFlightBytes:
		return false
	}
	return !slices.ContainsFunc(c.jobs, func(j *job) bool { return j.awaitsCommit || j.conflicts > 0 })
}

// needsEntry reports whether the jobs need a log entry. Even a job that only published a message
// needs one, so that a retry does not publish it again. Jobs that used no partition have no log to
// write to.
func (c *partitionCommitter) needsEntry() bool {
	return c.partition != nil && (c.ws.writes > 0 || len(c.ws.messages) > 0 || c.storesReplies())
}

// writeEntry proposes the jobs' entry and waits until it has been applied.
func (c *partitionCommitter) writeEntry() error {
	return c.submit(dataset.Submission{}, []*partition.Partition{c.partition}, make(chan error, 1))
}

// confirmReads validates jobs that do not need a log entry.
func (c *partitionCommitter) confirmReads() error {
	err := c.confirmWithoutEntry(func() error { return c.confirmCopies(c.confirmLevel()) })
	if err == nil && slices.ContainsFunc(c.jobs, c.wasSplit) {
		return dataset.ErrReadBarrierExpired
	}
	return err
}

// confirmCopies verifies that the used keys still have the versions that were copied, at a point in
// time at which this node leads their partition. The grant is the evidence of that leadership, and
// comes from a quorum or a lease, depending on level.
func (c *partitionCommitter) confirmCopies(level wire.Consistency) (err error) {
	var grant partition.ReadGrant
	if c.partition != nil && (len(c.used) > 0 || c.ws.mustConfirm) {
		grant, err = partition.AwaitGrant(context.Background(), c.runner.Leadership, c.partition, level, 0)
		if err != nil {
			return err
		}
	}
	if err := c.compareVersions(); err != nil || !grant.Recheck {
		return err
	}
	// The grant requires a second check that it was still valid when the versions were compared.
	return c.runner.Leadership.EndRead(c.partition, grant)
}

// resolveConflict implements committer. After repeated conflicts, it reserves the jobs' keys or
// their partition, which delays other writers so that the next attempt can succeed.
func (c *partitionCommitter) resolveConflict(conflict error) error {
	return c.reserveAfter(conflict, c.partition)
}
