package optimistic

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file keeps blocked cross-partition jobs from holding up the others. All cross-partition
// writes wait in one queue (a lane) and are committed in batches, so a batch must not wait for any
// single job. A job can be blocked for two reasons: it needs a stalled partition, whose leader is
// not responding, or another job has reserved its keys.
//
// A blocked job goes through the following cycle:
//   - Before each attempt, delayBlockedJobs takes the job out of the batch and gives it a
//     remote.Delay.
//   - The job waits in the lane for as long as isDelayed is true, while other jobs run. Meanwhile,
//     a stalled partition is probed.
//   - When a later batch takes the job, failStalledJobs fails it if the partition still has not
//     responded. Otherwise the job is attempted again.

const (
	// maxTimeouts is the number of timeouts after which a job fails even though its partitions keep
	// responding to probes.
	maxTimeouts = 10
	// A job whose keys are reserved by other jobs is retried after retryDelay. After maxRejections
	// attempts it is treated as slow, which allows it to wait in the leader's queue for those keys.
	retryDelay    = 10 * time.Millisecond
	maxRejections = 3
)

// crossPartitionState holds the fields of a job that are used only if its scope is Coordinated or
// TwoStep.
type crossPartitionState struct {
	used []string // keys used by the last attempt
	// level is the consistency level of a TwoStep job: wire.Linearizable, wire.Lease or wire.Local.
	level wire.Consistency
	// confirmation is the result of a TwoStep job's last attempt if the keys that changed were all
	// in one partition. Otherwise it is nil.
	confirmation *remote.Confirmation
	// listsKeys is set if the job lists keys, and therefore needs to reserve all partitions.
	listsKeys      bool
	delay          *remote.Delay // nil if the job can run
	timeouts       int
	rejections     int
	restartedEarly bool // see jobBatch.restartEarly
	deadlineIsNear bool // see isDelayed
	// firstKeysChecked is when jobBatch.restartEarly last looked for a conflict.
	firstKeysChecked time.Time
}

// isDelayed reports whether j is waiting for a delay to elapse. A job does not wait for a stalled
// partition if its client would time out first. It fails immediately instead, so that the client
// learns that nothing was written.
func (j *job) isDelayed() bool {
	if j.delay == nil || j.delay.Ended() {
		return false
	}
	return j.delay.Failure == nil || !j.deadlineIsNear
}

// delayAll delays all jobs of the current attempt by retryDelay and returns errPostponed. It is
// used while this node has not yet learned of a partition split. If a job has been delayed too
// often, it returns errConcurrentSplit instead.
func (c *clusterCommitter) delayAll() error {
	delay := c.runner.remote.NewDelay(retryDelay)
	for _, j := range c.jobs {
		j.rejections++
		j.delay = delay
		if j.rejections > maxConflicts {
			return errConcurrentSplit
		}
	}
	return errPostponed
}

// moveToFront reorders the first n jobs of b.taken so that the jobs for which chosen returns true
// come first, and returns their number. The order within each group is preserved.
func (b *jobBatch) moveToFront(n int, chosen func(*job) bool) (count int) {
	var others []*job
	for _, j := range b.taken[:n] {
		if chosen(j) {
			b.taken[count] = j
			count++
		} else {
			others = append(others, j)
		}
	}
	copy(b.taken[count:], others)
	return count
}

// failStalledJobs clears the delays of all jobs, and fails the jobs whose partition did not respond
// during their delay. It moves the failed jobs to the front of c.taken and returns their number.
func (c *clusterCommitter) failStalledJobs() (failed int) {
	return c.moveToFront(len(c.taken), func(j *job) bool {
		delay := j.delay
		j.delay = nil
		if delay == nil || delay.Failure == nil {
			return false
		}
		responded := delay.Ended() && !delay.Failed()
		// Keep retrying a bulk job (see batch_bulk.go), because a retry by its client would have to
		// discover all of its keys again.
		isBulk := j.timeAllowance >= minBulkTime
		if (responded || isBulk) && j.timeouts <= maxTimeouts {
			return false
		}
		c.runner.endJobs([]*job{j}, nil, 0, delay.Failure)
		if k := j.takeReservation(); k != nil {
			k.Release()
		}
		return true
	})
}

// delayBlockedJobs removes the jobs that cannot run now from the next attempt, and gives each of
// them a delay. It also removes the jobs that must run after one of them. The rejected argument
// lists the keys and partitions that could not be reserved.
func (c *clusterCommitter) delayBlockedJobs(rejected *remote.Rejection) {
	if c.Slots == nil || (!c.HasStalls() && rejected.Empty()) {
		return
	}
	var delayed jobSet
	var retry *remote.Delay
	// The function returns true for a job that stays in the attempt.
	c.maxJobs = c.moveToFront(c.maxJobs, func(j *job) bool {
		switch {
		case j.outcome.isFinal():
			return true
		case j.delayIfStalled(c.View):
		case j.isRejected(c.Slots, rejected):
			if retry == nil {
				retry = c.runner.remote.NewDelay(retryDelay)
			}
			j.delay = retry
			j.rejections++
			j.timeouts = 0 // the partitions have responded, and the job may have to ask for a long time
			j.slow = j.slow || j.rejections >= maxRejections
		case !delayed.precedes(j):
			return true
		}
		delayed.add(j, false)
		return false
	})
}

// expectedKeys yields the keys that j is likely to use: its declared keys, and the keys that its
// last attempt used.
func (j *job) expectedKeys(yield func(key []byte) bool) {
	for key := range j.request.Keys() {
		if !yield(key) {
			return
		}
	}
	for _, key := range j.used {
		if !yield([]byte(key)) {
			return
		}
	}
}

// stallDelay returns the delay of a stalled partition that j is likely to need, or nil if there is
// no such partition.
func (j *job) stallDelay(view *remote.View) *remote.Delay {
	if !view.HasStalls() {
		return nil
	}
	var needed []int
	for key := range j.expectedKeys {
		needed = append(needed, view.Slots.Of(key))
	}
	for partition := 0; j.listsKeys && partition < view.Slots.Len(); partition++ {
		needed = append(needed, partition)
	}
	if j.key.After != 0 {
		needed = append(needed, int(j.request.PredecessorPartition))
	}
	// No batch can begin until partition 0 has received the coordinator's FENCE message, which
	// shuts out earlier coordinators.
	if j.scope == Coordinated {
		needed = append(needed, 0)
	}
	for _, partition := range needed {
		if delay := view.DelayOf(partition); delay != nil {
			return delay
		}
	}
	return nil
}

// delayIfStalled reports whether j needs a stalled partition. If so, it assigns that partition's
// delay to j and counts a timeout.
func (j *job) delayIfStalled(view *remote.View) bool {
	delay := j.stallDelay(view)
	if delay == nil {
		return false
	}
	j.timeouts++
	j.delay = delay
	j.deadlineIsNear = !j.deadline.IsZero() && time.Until(j.deadline) < 2*remote.MaxDelay
	return true
}

// isRejected reports whether the reservation of a key or partition that j needs was rejected
// because another job holds it.
func (j *job) isRejected(slots *ring.Table, rejected *remote.Rejection) bool {
	for key := range j.expectedKeys {
		if rejected.Keys[string(key)] || rejected.Partitions[slots.Of(key)] {
			return true
		}
	}
	return j.listsKeys && !rejected.Empty()
}
