package optimistic

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file makes a job take effect within its window, the period in which none of the keys that it
// has seen expires, and schedules the job if it misses that window. See "Expiry" in the package
// comment.

const (
	// minLead is added to a job's lead, to allow for scheduling delays and the network.
	minLead = 25 * time.Millisecond
	// maxMisses is the number of missed windows after which a job fails. Its lead at least doubles
	// each time, so this takes a job that becomes slower and slower, or a wrong clock.
	maxMisses = 10
	// maxLeaderWait limits how long before its time a cross-partition job contacts the leaders. Other
	// cross-partition writes wait for that long.
	maxLeaderWait = 500 * time.Millisecond
	// maxOverdueMs is how long a job may keep other requests waiting while the log is too busy to
	// accept its entry.
	maxOverdueMs = 50

	never = math.MaxInt64
)

var (
	// errWindowMissed means that a key expired between the time as of which the jobs ran and their
	// commit.
	errWindowMissed = errors.New("a key has expired")

	errTooManyMisses = resp.NewError("TRYAGAIN", "nothing was written: the request's keys kept expiring "+
		"before it could take effect, because the server is overloaded or the nodes' clocks differ")
)

// A window tracks the period in which the jobs of an attempt may take effect. It begins at
// workspace.now.
type window struct {
	began time.Time     // when the attempt began
	lead  time.Duration // how far workspace.now was in the future at that point

	// These are the earliest expiry times after workspace.now among the copied keys, among their hash
	// fields, and among the keys that a listing has visited.
	keys, fields, listed int64
	expiries             []int64 // all of those times, not only the earliest

	// inDoubt is set if the jobs have seen an expiry that a write in flight may undo. A commit's version
	// checks detect such a write, but jobs without a commit must wait for it.
	inDoubt bool
}

// openWindow sets the time as of which the attempt's jobs run to lead after now.
func (c *copySet) openWindow(now int64, lead time.Duration) {
	c.ws.now = now + lead.Milliseconds()
	expiries := c.window.expiries[:0]
	c.window = window{began: time.Now(), lead: lead, keys: never, fields: never, listed: never, expiries: expiries}
}

// narrow lowers end, which is one of the expiry times of c.window, to expireAt if that is still to
// come.
func (c *copySet) narrow(end *int64, expireAt int64) {
	// A replay carries the times of its source cluster, where its keys expired in the right order.
	if expireAt > c.ws.now && !c.isReplay {
		*end = min(*end, expireAt)
		c.window.expiries = append(c.window.expiries, expireAt)
	}
}

// windowEnd returns the first time at which the jobs may no longer take effect, or never.
func (b *jobBatch) windowEnd() int64 {
	end := b.window.keys
	// A hash counts with all of its fields, whichever the jobs have used. For a busy hash, that would
	// make most batches start over, although they are no longer in flight than a single command.
	if b.leftLane {
		end = min(end, b.window.fields)
	}
	// Jobs that only read take effect when they reserve the partitions for their listing.
	if b.ws.writes > 0 {
		end = min(end, b.window.listed)
	}
	return end
}

func (b *jobBatch) windowClosed() bool { return b.runner.Node.Now() >= b.windowEnd() }

// enterWindow waits for the window to begin, and returns a hold that keeps it open on the given
// partitions of this node. The caller must release the hold, which may be nil. enterWindow returns
// errWindowMissed if it is too late.
func (b *jobBatch) enterWindow(
	partitions []*partition.Partition, level partition.HoldLevel,
) (hold *partition.ExpiryHold, err error) {
	set := b.runner.Set
	if end := b.windowEnd(); end != never && len(partitions) > 0 {
		hold = set.HoldExpiry(partitions, end-1, level)
	}
	if hold.Overdue() > 0 {
		hold.Release()
		return nil, errWindowMissed
	}
	if b.window.lead > 0 {
		b.renewForWait()
		set.AwaitTime(b.runner.Ctx, b.ws.now, b.untilWindow()+minLead)
	}
	return hold, nil
}

// untilWindow returns how long it is until the window begins.
func (b *jobBatch) untilWindow() time.Duration { return b.window.lead - time.Since(b.window.began) }

// renewForWait keeps the reservation of a job that has listed keys while the job waits for its
// window.
func (b *jobBatch) renewForWait() {
	if !b.progress.began.IsZero() {
		b.renewWithinAllowance(max(b.untilWindow(), 0) + time.Duration(b.ws.memory.held())*timePerByte)
	}
}

// approachWindow is the counterpart of enterWindow for a cross-partition job, whose holds are taken
// by the leaders. It returns early enough for a request to reach them before the window begins, and
// makes the View send the window along.
func (c *clusterCommitter) approachWindow() error {
	var early time.Duration
	if c.window.lead > 0 {
		early = min(minLead+c.window.lead/4, maxLeaderWait)
		c.renewForWait()
		c.runner.Set.AwaitTime(c.runner.Ctx, never, c.untilWindow()-early)
		early += minLead
	}
	if c.windowClosed() {
		return errWindowMissed
	}
	if end := c.windowEnd(); end != never || early > 0 {
		c.Window = exchange.Window{From: c.ws.now, Until: end - 1, Wait: early}
	}
	return nil
}

// retryAfterMiss prepares the next attempt of jobs that have missed their window after running for
// the given time. Like resolveConflict, it returns errRunAgain or errPostponed to retry them.
func (b *jobBatch) retryAfterMiss(ran time.Duration) error {
	if len(b.jobs) > 1 {
		return b.retryWithHalf(nil)
	}
	if !b.schedule(b.jobs[0], ran) {
		return errTooManyMisses
	}
	// The next attempt takes longer, so renew the reservations. That also lets the waiting writes in.
	var err error
	switch {
	case b.partitions != nil:
		p := b.partitions.Partition
		b.releasePartitions()
		b.running = 0
		err = b.reservePartitions(p)
	case b.keys != nil:
		err = b.reserveUsedKeys(b.keys.Partition)
	}
	if err != nil {
		return err
	}
	return errRunAgain
}

// schedule records that j has missed its window after running for the given time, and chooses the
// lead of its next attempt. It returns false if j must give up.
func (b *jobBatch) schedule(j *job, ran time.Duration) bool {
	j.misses++
	lead := max(ran+ran/2+minLead, 2*j.lead)
	// A job that is short, or whose keys rarely expire, was merely unlucky, and simply runs again.
	if j.misses == 1 && (ran < batchTime || !b.expectsExpiry(lead)) {
		return true
	}
	j.slow = true // it must wait outside its lane
	j.lead = lead
	if j.scope != TwoStep {
		// Attempts are expensive now, so the next conflict must lead to a reservation.
		j.conflicts = max(j.conflicts, reserveKeysAfter-1)
	}
	return j.misses < maxMisses
}

// expectsExpiry reports whether another of the keys that the last attempt saw expires within d.
func (b *jobBatch) expectsExpiry(d time.Duration) bool {
	now := b.runner.Node.Now()
	isSoon := func(at int64) bool { return at > now && at <= now+d.Milliseconds() }
	// Only the first field of each hash is known, so assume that more will follow.
	return b.window.fields <= now || slices.ContainsFunc(b.window.expiries, isSoon)
}

// nextLead returns the lead for the next attempt. It does not schedule a job beyond its deadline.
func (b *jobBatch) nextLead() time.Duration {
	j := b.taken[0]
	if j.lead > 0 && !j.deadline.IsZero() && b.runner.bulkJobWait() == 0 {
		return max(min(j.lead, time.Until(j.deadline)), 0)
	}
	return j.lead
}
