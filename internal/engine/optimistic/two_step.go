package optimistic

import (
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// SHORTCUT. A job that only reads could run in the coordinator's lane like all others, with the same result. In the
// scope TwoStep it runs on the node that has received it, so reads do not load the coordinator, wait for its
// commits, or block writers. Package remote explains the two steps.
//
// If keys in several partitions keep changing, the job ends with request.ErrNeedsCoordinator. The coordinator first
// tries the two steps again, because it usually leads these partitions, and then needs no round trip during which
// the keys could change. Only if that fails, too, does the job take the plain path, which can reserve its keys.

const (
	// maxReadAttempts is the usual number of attempts of a TwoStep job on one node.
	maxReadAttempts = 2
	// maxPromisingAttempts replaces it while attempts are quick, or while only one partition is busy.
	maxPromisingAttempts = 6
)

// levelOf returns the consistency level of a TwoStep job.
func (e *Runner) levelOf(r *request.Request) wire.Consistency {
	level := r.Level
	if level == wire.ConsistencyDefault {
		level, _ = request.DefaultLevel(e.Live.Current())
	}
	if level == wire.Local && !r.Blocks() && len(r.Checks) == 0 {
		return wire.Local
	}
	return e.LeaderLevel(r) // only a barrier makes a read atomic, so the levels in between get one, too
}

// confirmEach is the second step for TwoStep jobs. They do not depend on each other, so only the jobs with a
// changed key run again. confirmEach moves the others to the front, and returns their number.
func (c *clusterCommitter) confirmEach() (ended int) {
	c.dropCopies(true)
	level := wire.Local
	for _, j := range c.jobs {
		level = min(level, j.level) // the strongest one
		if j.confirmation != nil {
			c.Continue(j.confirmation)
		}
	}
	if level == wire.Local {
		return len(c.jobs)
	}
	confirmation, err := c.Confirm(c.reads(), false, level)
	quick := time.Since(c.attemptBegan) < batchTime
	return c.moveToFront(len(c.jobs), func(j *job) bool {
		switch {
		case j.outcome != outcomeOpen, j.level == wire.Local:
		case err != nil:
			j.fail(err)
		case confirmation.ShowsOneMoment(j.used, j.confirmation):
		case j.delayIfStalled(c.View), j.prepareRetry(confirmation, quick):
			return false
		default:
			j.fail(request.ErrNeedsCoordinator)
		}
		return true
	})
}

// prepareRetry records a failed attempt of a TwoStep job, and reports whether the job should run on this node again.
func (j *job) prepareRetry(failed *remote.Confirmation, quick bool) bool {
	j.conflicts++
	j.confirmation = nil
	if failed.HasOneBusyPartition(j.used) {
		j.confirmation = failed
	}
	promising := !j.slow && (quick || j.confirmation != nil)
	return j.conflicts < maxReadAttempts || (promising && j.conflicts < maxPromisingAttempts)
}

// promote turns a TwoStep job that needs the coordinator into a Coordinated one, if this node is the coordinator.
// It reports whether it has. The caller then adds the job to its new lane.
func (j *job) promote() bool {
	if j.scope != TwoStep || !j.request.Native || !errors.Is(j.err, request.ErrNeedsCoordinator) {
		return false
	}
	if e := j.conn.runner; !j.request.ForCoordinator && !e.Leadership.Leads(e.Partitions[0]) {
		return false
	}
	j.scope = Coordinated
	j.lane = coordinatorLane
	j.outcome = outcomeOpen
	j.err = nil
	j.conflicts = 0
	j.confirmation = nil
	return true
}
