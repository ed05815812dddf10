package optimistic

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file keeps blocked cross-partition jobs from holding up the others. All cross-partition
// writes share one lane, so a batch must not wait for a job that needs an unresponsive partition,
// or whose keys are reserved by a slow job. Such a job is given a remote.Delay instead, and waits
// in the lane while the other jobs run.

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
}

// isDelayed reports whether j is waiting for a delay to elapse. A job does not wait for an
// unresponsive partition if its client would time out first. It fails immediately instead, so that
// the client learns that nothing was written.
func (j *job) isDelayed() bool {
	if j.delay == nil || j.delay.Ended() {
		return false
	}
	return j.delay.Failure == nil || !j.deadlineIsNear
}

// delayAll postpones all jobs of the current attempt by retryDelay.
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

// failUnreachable fails the jobs whose partition did not respond during their delay. It moves them
// to the front of c.taken and returns their number.
func (c *clusterCommitter) failUnreachable() (ended int) {
	return c.moveToFront(len(c.taken), func(j *job) bool {
		delay := j.delay
		j.delay = nil
		if delay == nil || delay.Failure == nil {
			return false
		}
		responded := delay.Ended() && !delay.Failed()
		// Be more patient with a bulk job, because a retry by its client would have to discover all
		// of its keys again.
		costly := j.earned >= minBulkTime
		if (responded || costly) && j.timeouts <= maxTimeouts {
			return false
		}
		c.runner.endJobs([]*job{j}, nil, 0, delay.Failure)
		if k := j.takeReservation(); k != nil {
			k.Release()
		}
		return true
	})
}

// deferBlockedJobs removes the jobs that cannot run now from the next attempt, and gives each of
// them a delay. It also removes the jobs that must run after one of them.
func (c *clusterCommitter) deferBlockedJobs(rejected *remote.Rejection) {
	if c.Slots == nil || (!c.HasStalls() && rejected.Empty()) {
		return
	}
	var deferred jobSet
	var retry *remote.Delay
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
			j.slow = j.slow || j.rejections >= maxRejections
		case !deferred.precedes(j):
			return true
		}
		deferred.add(j, false)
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

// stall returns the delay of an unresponsive partition that j is likely to need, or nil if there is
// no such partition.
func (j *job) stall(view *remote.View) *remote.Delay {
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
	// No batch can begin until partition 0 has received the coordinator's FENCE.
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

// delayIfStalled reports whether j needs an unresponsive partition. If so, it assigns that
// partition's delay to j.
func (j *job) delayIfStalled(view *remote.View) bool {
	delay := j.stall(view)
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
