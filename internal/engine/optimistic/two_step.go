package optimistic

import (
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// SHORTCUT: This file is a fast path for read-only jobs that span partitions. Cross-partition jobs
// normally queue on a single node, the coordinator, and a read-only job could do so too, with the
// same result. With the TwoStep scope, it runs on the node that received it instead, so it puts no
// load on the coordinator, does not wait for the coordinator's commits, and does not block writers.
//
// In the first step, the job runs on copies of the keys. In the second step, it confirms that the
// keys still have the versions that were copied. For example, a job copies a at version 5 from one
// partition and b at version 9 from another. If both versions are still current after the last copy
// was made, then both values existed together at that moment, and the job has read a consistent
// snapshot. Otherwise it runs again. Package remote explains both steps in detail.
//
// If keys in several partitions keep changing, the job fails with request.ErrNeedsCoordinator,
// which tells its sender to resend it to the coordinator (the leader of partition 0). The
// coordinator first tries the two steps again, because it usually leads the partitions involved and
// can avoid the round trip during which the keys could change. Only if that also fails does the job
// take the general path, which can reserve its keys to hold off writers.
//
// An attempt of a bulk job (batch_bulk.go) is too expensive for that. Like a bulk job that writes, it
// reserves its keys after its first conflict.

const (
	// maxReadAttempts is the usual limit on the number of attempts that a TwoStep job makes on one
	// node.
	maxReadAttempts = 2
	// maxPromisingAttempts is the higher limit that applies as long as the attempts are quick, or
	// the conflicts are confined to one partition.
	maxPromisingAttempts = 6
	// maxReadMisses is the number of windows that a TwoStep job may miss. A leader's clock may be ahead
	// of this node's, which only a reservation reveals.
	maxReadMisses = 4
)

// levelOf returns the consistency level for a TwoStep job. At wire.Local, which permits stale
// reads, the second step is skipped. That level is not available to a job that blocks or has
// watched keys.
func (e *Runner) levelOf(r *request.Request) wire.Consistency {
	level := r.Level
	if level == wire.ConsistencyDefault {
		level, _ = request.DefaultLevel(e.Live.Current())
	}
	if level == wire.Local && !r.Blocks() && len(r.Checks) == 0 {
		return wire.Local
	}
	// Only a read barrier (a check with the partition's leader that the data is current) makes a
	// read atomic, so the intermediate levels are upgraded to use one.
	return e.LeaderLevel(r)
}

// confirmEach performs the second step for a batch of TwoStep jobs. The jobs are independent of
// each other, so only those whose keys have changed must run again. confirmEach moves the finished
// jobs to the front of c.taken and returns their number.
func (c *clusterCommitter) confirmEach() (finished int) {
	c.dropCopies(true)
	level := wire.Local
	for _, j := range c.jobs {
		level = min(level, j.level) // a lower value is a stronger level
		if j.confirmation != nil {
			c.Continue(j.confirmation)
		}
	}
	if level == wire.Local {
		return len(c.jobs)
	}
	ran := time.Since(c.window.began)
	confirmation, err := c.confirmInWindow(level)
	missed := errors.Is(err, errWindowMissed)
	quick := time.Since(c.attemptBegan) < batchTime
	return c.moveToFront(len(c.jobs), func(j *job) bool {
		if c.window.inDoubt {
			j.confirmation = nil // a busy key may have changed because a write extended one of its fields
		}
		// Every case finishes the job, except the one that returns false to run it again.
		switch {
		case j.outcome != outcomeOpen, j.level == wire.Local:
		case err != nil && !missed:
			j.fail(err)
		case confirmation != nil && confirmation.IsConsistent(j.used, j.confirmation):
		case missed && (confirmation == nil || c.usesExpiredKey(j)):
			if j.misses < maxReadMisses && c.schedule(j, ran/time.Duration(len(c.jobs))) {
				return false
			}
			j.fail(request.ErrNeedsCoordinator)
		case j.delayIfStalled(c.View), !c.isBulk && j.prepareRetry(confirmation, quick):
			return false
		default:
			j.fail(request.ErrNeedsCoordinator)
		}
		return true
	})
}

// usesExpiredKey reports whether a key that j has seen alive has expired since.
func (c *clusterCommitter) usesExpiredKey(j *job) bool {
	now := c.runner.Node.Now()
	return slices.ContainsFunc(j.used, func(key string) bool {
		i, copied := c.usedIndex[key]
		return copied && c.used[i].version != 0 && command.Expired(c.used[i].expireAt, now)
	})
}

// prepareRetry records a failed attempt of a TwoStep job, and reports whether the job should be
// retried on this node. If only one partition changed, it saves the failed confirmation, with which
// the next attempt can succeed even if that partition keeps changing.
func (j *job) prepareRetry(failed *remote.Confirmation, quick bool) bool {
	// A slow job has already made its attempts on another node, and needs a reservation.
	if j.slow && j.request.ForCoordinator {
		return false
	}
	j.conflicts++
	j.confirmation = nil
	if failed.HasOneBusyPartition(j.used) {
		j.confirmation = failed
	}
	promising := !j.slow && (quick || j.confirmation != nil)
	return j.conflicts < maxReadAttempts || (promising && j.conflicts < maxPromisingAttempts)
}

// isRedirectedRead reports whether j is a TwoStep job that was sent to the coordinator, which happens
// after a conflict on another node, and whose keys are known without running it.
func (j *job) isRedirectedRead() bool {
	return j.scope == TwoStep && j.request.ForCoordinator && !j.hasScript
}

// promote converts a TwoStep job that needs the coordinator into a Coordinated job, provided that
// this node is the coordinator. If it returns true, the caller must queue the job again, in the
// coordinator's lane.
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
	if j.slow {
		j.conflicts = 1 // so that the first reservation lasts long enough
	}
	j.misses = 0
	j.confirmation = nil
	return true
}
