package optimistic

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// All writes across partitions share one lane. So a job must not keep its batch waiting if one of its
// partitions does not answer, or if a slow job has reserved its keys. It gets a remote.Delay instead, and waits
// in the lane while the other jobs run.

const (
	// maxTimeouts ends a job whose partitions answer the probes, but never answer the job itself in time.
	maxTimeouts = 10
	// A job whose keys are reserved by other jobs tries again after retryDelay. After maxRefusals it counts as
	// slow, and may then wait in the leader's queue for these keys.
	retryDelay  = 10 * time.Millisecond
	maxRefusals = 3
)

// crossPartitionState is the state of a job whose scope is not OnePartition.
type crossPartitionState struct {
	used []string // the keys of its last attempt
	// level is the consistency level of a TwoStep job: wire.Linearizable, wire.Lease or wire.Local.
	level wire.Consistency
	// confirmation is the result of a TwoStep job's last attempt, if only one partition was busy. Otherwise it is nil.
	confirmation *remote.Confirmation
	// listsKeys is set if the job needs a reservation of all partitions.
	listsKeys      bool
	delay          *remote.Delay // nil if the job can run
	timeouts       int
	refusals       int
	restartedEarly bool // see batch.restartEarly
	deadlineIsNear bool // see isDelayed
}

// isDelayed reports whether a job waits for the end of a delay. A job whose client would give up meanwhile does
// not wait for a partition. It fails immediately, so that the client knows that nothing was written.
func (j *job) isDelayed() bool {
	if j.delay == nil || j.delay.Ended() {
		return false
	}
	return j.delay.Failure == nil || !j.deadlineIsNear
}

// delayAll lets the jobs of the attempt run again in a moment.
func (c *clusterCommitter) delayAll() error {
	delay := c.runner.remote.NewDelay(retryDelay)
	for _, j := range c.jobs {
		j.refusals++
		j.delay = delay
		if j.refusals > maxConflicts {
			return errSplitMeanwhile
		}
	}
	return errPostponed
}

// moveToFront moves those of the first n taken jobs for which chosen is true to the front, and returns their
// number. Both groups keep their order.
func (b *batch) moveToFront(n int, chosen func(*job) bool) (count int) {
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

// failUnreachable lets the jobs fail whose partition has not answered during their delay. It moves them to the
// front, and returns their number.
func (c *clusterCommitter) failUnreachable() (ended int) {
	return c.moveToFront(len(c.taken), func(j *job) bool {
		delay := j.delay
		j.delay = nil
		if delay == nil || delay.Failure == nil {
			return false
		}
		answered := delay.Ended() && !delay.Failed()
		costly := j.earned >= minBulkTime // a retry by its client would have to discover all its keys again
		if (answered || costly) && j.timeouts <= maxTimeouts {
			return false
		}
		c.runner.endJobs([]*job{j}, nil, 0, delay.Failure)
		if k := j.takeReservation(); k != nil {
			k.Release()
		}
		return true
	})
}

// deferBlockedJobs takes the jobs out of the next attempt that cannot run now, and gives them a delay. Jobs that
// must follow one of them leave the attempt, too.
func (c *clusterCommitter) deferBlockedJobs(refused *remote.Refusal) {
	if c.Slots == nil || (!c.HasStalls() && refused.Empty()) {
		return
	}
	var deferred jobSet
	var retry *remote.Delay
	c.maxJobs = c.moveToFront(c.maxJobs, func(j *job) bool {
		switch {
		case j.outcome.isFinal():
			return true
		case j.delayIfStalled(c.View):
		case j.isRefused(c.Slots, refused):
			if retry == nil {
				retry = c.runner.remote.NewDelay(retryDelay)
			}
			j.delay = retry
			j.refusals++
			j.slow = j.slow || j.refusals >= maxRefusals
		case !deferred.precedes(j):
			return true
		}
		deferred.add(j, false)
		return false
	})
}

// expectedKeys yields the declared keys of a job, and those of its last attempt.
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

// stall returns the delay of a partition that the job will probably need, and that does not answer. It returns
// nil if there is no such partition.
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
	if j.scope == Coordinated { // no batch can begin before partition 0 has the coordinator's FENCE
		needed = append(needed, 0)
	}
	for _, partition := range needed {
		if delay := view.DelayOf(partition); delay != nil {
			return delay
		}
	}
	return nil
}

// delayIfStalled reports whether a job needs a partition that does not answer. If so, the job gets the delay of
// that partition.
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

// isRefused reports whether other jobs have reserved a key or a partition that this job needs.
func (j *job) isRefused(slots *ring.Table, refused *remote.Refusal) bool {
	for key := range j.expectedKeys {
		if refused.Keys[string(key)] || refused.Partitions[slots.Of(key)] {
			return true
		}
	}
	return j.listsKeys && !refused.Empty()
}
