package optimistic

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// lookUpSessions answers the jobs that must not be executed: retries of executed requests, jobs whose replies
// cannot be stored, and jobs whose predecessor is neither executed nor earlier in the batch. If there are any,
// the error is errRunAgain.
//
// The partitions check for retries again when they vote. The predecessor needs no second check: an executed
// write stays executed, and the batch is committed after this lookup.
func (c *clusterCommitter) lookUpSessions() (err error) {
	var lookups []remote.Lookup
	var asking []int // for each lookup, the index of its job
	for i, j := range c.jobs {
		// A job that only reads needs no entry, and so no lookup. But it may share the entry of other jobs. If it
		// is a retry, that entry fails with a conflict, and the next attempt looks it up.
		if !j.storesReply() || j.readOnly && j.conflicts == 0 {
			continue
		}
		own := remote.Lookup{Partition: j.sessionPartition, Session: j.key, ReplyBytes: len(j.replyToStore())}
		own.Session.After = 0
		lookups, asking = append(lookups, own), append(asking, i)
		if j.key.After != 0 && !mutant.On(mutant.OrphanAcross) {
			other := c.runner.Partitions[j.request.Frame.AfterPartition]
			lookups, asking = append(lookups, remote.Lookup{Partition: other, Session: j.key}), append(asking, i)
		}
	}
	if err := c.LookUp(lookups); err != nil {
		return err
	}
	for n, i := range asking {
		switch j, l := c.jobs[i], &lookups[n]; {
		case !j.storesReply(): // the job's first lookup has answered it
		case l.Session.After != 0 && (l.New || slices.ContainsFunc(c.jobs[:i], j.follows)):
		case !l.New:
			j.answerWith(&l.Result)
			err = errRunAgain
		case !l.ReplyFits && j.exceedReplyBudget():
			err = errRunAgain
		}
	}
	return err
}

// reads returns the used keys with their versions, for the second step of a read.
func (c *clusterCommitter) reads() []remote.Read {
	reads := make([]remote.Read, len(c.used))
	for i := range c.used {
		k := &c.used[i]
		reads[i] = remote.Read{Key: k.key, Partition: k.Partition.Number, Version: k.version}
	}
	return reads
}

// confirmEach is the second step for TwoStep jobs. They do not depend on each other, so only the jobs with a
// changed key run again. confirmEach moves the others to the front, and returns their number.
func (c *clusterCommitter) confirmEach() (ended int) {
	c.dropCopies(true)
	var stale map[string]bool
	var err error
	if slices.ContainsFunc(c.jobs, func(j *job) bool { return j.request.Level != wire.Local }) {
		stale, _, err = c.Confirm(c.reads(), false)
	}
	return c.moveToFront(len(c.jobs), func(j *job) bool {
		changed := len(stale) > 0 && slices.ContainsFunc(j.used, func(key string) bool { return stale[key] })
		switch {
		case j.outcome != outcomeOpen:
		case err != nil:
			j.fail(err)
		case !changed:
		case j.delayIfStalled(c.View):
			return false
		default:
			j.conflicts++
			if j.conflicts < maxReadAttempts {
				return false
			}
			j.fail(request.ErrNeedsCoordinator)
		}
		return true
	})
}
