package optimistic

import (
	"cmp"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/engine/reserve"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// clusterCommitter commits the jobs of a clusterSource. Jobs that may write use two-phase commit, with one entry
// for each partition. They all share one lane on the coordinator, so they never conflict with each other. Jobs
// that only read run on any node, and the leaders confirm their copies.
//
//	attempt   reserves                       reason
//	first     nothing                        A batch costs only one round of the logs. But for a second after
//	                                         any conflict, it reserves its declared keys
//	second    also the keys of the last one
//	fourth    their whole partitions         No stream of writes can starve a job
//
// A job that cannot run now leaves its batch for a while: see delay.go, and docs/decisions/0062.
type clusterCommitter struct{ clusterSource }

const (
	// reserveTime is how long all batches reserve their keys in advance after a conflict.
	reserveTime = time.Second
	// maxReadAttempts is the number of attempts of a TwoStep job. After them it goes to the coordinator, which
	// can reserve its keys.
	maxReadAttempts = 2
)

// execute is batch.execute for jobs of the scopes Coordinated and TwoStep.
func (c *clusterCommitter) execute() (ended int) {
	defer c.End()
	c.ws.source = &c.clusterSource
	c.reservations = c.runner.coordinatorKeys
	c.timeLimit = longBatchTime
	c.adoptReservation()
	if ended := c.failUnreachable(); ended > 0 {
		return ended
	}
	return c.runAttempts(c)
}

// beginAttempt implements committer. It reserves and fetches the keys that the jobs will probably use, with one
// request to each leader.
func (c *clusterCommitter) beginAttempt() {
	first := c.taken[0]
	if alone := slices.IndexFunc(c.taken[:c.maxJobs], (*job).runsAlone); alone >= 0 {
		c.maxJobs = max(alone, 1)
	}
	c.deferBlockedJobs(&remote.Refusal{}) // the last attempt may have met partitions that do not answer
	jobs := c.taken[:c.maxJobs]

	c.Begin()
	conflicts, keys := 0, map[int][]string{}
	for _, j := range jobs {
		conflicts = max(conflicts, j.conflicts)
		for key := range j.expectedKeys {
			partition := c.Slots.Of(key)
			keys[partition] = append(keys[partition], string(key))
		}
	}
	var refused remote.Refusal
	recentConflict := time.Now().UnixNano() < c.runner.reserveUntil.Load()
	if len(jobs) > 0 && first.scope == Coordinated && (conflicts > 0 || first.slow || recentConflict) {
		refused = c.Reserve(c.lockRequest(jobs, keys, conflicts))
	}
	c.Prefetch(keys)
	c.resolveAbsenceTokens(jobs)
	c.deferBlockedJobs(&refused)
	c.begin()
	c.ws.now = max(c.ws.now, c.Clock)
}

// waited implements committer.
func (c *clusterCommitter) waited() time.Duration { return c.Waited }

// reserveInAdvance makes all batches of the next reserveTime reserve their keys before their first attempt.
func (c *clusterCommitter) reserveInAdvance() {
	c.runner.reserveUntil.Store(time.Now().Add(reserveTime).UnixNano())
}

// resolveConflict implements committer. The next beginAttempt asks the leaders for reservations.
func (c *clusterCommitter) resolveConflict(error) error {
	c.reserveInAdvance()
	if c.Overdue(true) {
		return reserve.ErrTooLong
	}
	_, err := c.countConflict()
	if err == nil && c.jobs[0].slow { // the job has left its lane, so the coordinator's other jobs can disturb it
		c.End()
		err = c.reserveUsedKeys(nil)
	}
	return cmp.Or(err, errRunAgain)
}

// localErrors has, for the status of a refused PREPARE, the error with which this node's log would have refused
// the entry. Read only.
var localErrors = map[wire.Status]error{
	wire.VersionMismatch: errConflict, wire.TooLarge: wal.ErrTooLarge, wire.NoSpace: wal.ErrNoSpace,
	wire.MemoryLimit: memory.ErrLimit, wire.ReadOnly: standby.ErrReadOnly,
}
