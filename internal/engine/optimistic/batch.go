package optimistic

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/engine/reserve"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// The plain path of the optimistic strategy: run jobs on copies, and then commit their writes together with a
// check of each key that they have used. After a conflict the jobs run again, soon with a reservation.

const (
	// A batch takes no further job after batchTime, or when it has batchBytes or batchJobs.
	batchTime  = 2 * time.Millisecond
	batchBytes = 1 << 20
	batchJobs  = 512
	// longBatchTime replaces batchTime across partitions, where each commit has a high fixed cost. It also does
	// for a stream, whose client waits for all its replies anyway.
	longBatchTime = 50 * time.Millisecond

	// slowAfter is how long a job may delay the other jobs of its lane.
	slowAfter = 20 * time.Millisecond
	// slowSteps is an amount of work that takes about as long: see command.Limits.
	slowSteps = 250_000

	// A job reserves its keys after reserveKeysAfter conflicts, and its partitions after reservePartitionsAfter.
	reserveKeysAfter       = 2
	reservePartitionsAfter = 3
	// maxConflicts ends a job that even reservations do not help, because they do not stop expiry and eviction.
	maxConflicts = 100
)

var (
	// errConflict means that another client has changed a key that the jobs have used.
	errConflict = errors.New("a key has changed")
	// errKeyReserved is the conflict of jobs that have written a key which another job has reserved.
	errKeyReserved = fmt.Errorf("%w, or will change", errConflict)
	// errPostponed ends an attempt whose jobs go back to their lane, and run later.
	errPostponed = errors.New("the job runs later")
	// errRunAgain ends an attempt whose jobs run again immediately.
	errRunAgain = errors.New("the jobs run again")

	errTooManyConflicts = resp.NewError("TRYAGAIN", "other clients change the script's keys too often")
)

// batch runs the jobs of a lane together, on one set of copies, until they have committed. It is the supervisor
// of its workspace (batch_slow.go). The goroutine that serves a lane borrows a batch from lanes.batches.
type batch struct {
	copySet
	batchState
	standalone standaloneCommitter
	replicated partitionCommitter
	cluster    clusterCommitter

	budget    bufferBudget
	scriptRun scriptRun
}

// batchState is the part of a batch that is cleared when it takes new jobs.
type batchState struct {
	// token identifies the messages of the commit, and published is set once they are on their way.
	token     uint64
	published bool

	lane      *lane
	committer committer
	// taken are the jobs that the batch has taken from the lane. The first ones run, and the others go back.
	taken []*job
	// The next attempt runs at most maxJobs, and starts no further job after timeLimit.
	maxJobs   int
	timeLimit time.Duration
	// leftLane is set if the first job is slow, and another goroutine serves the lane meanwhile.
	leftLane bool
	isBulk   bool // the batch counts in Runner.bulkJobs

	running      int           // the index of the running job in taken
	jobBegan     time.Time     // when that job began
	waitedBefore time.Duration // remote.View.Waited at that time; only a clusterSource waits for other nodes
	jobEnded     time.Time     // when the last job has ended its run

	jobs     []*job          // the jobs of the last attempt, which share its commit
	outcomes []commitOutcome // one for each entry of that commit

	// The batch keeps its reservations over all its attempts. keys is in the table reservations. Both keys and
	// partitions are nil if there is none.
	reservations *reserve.Table
	keys         *reserve.Keys
	partitions   *reserve.Partitions
}

// committer has the steps of batch.runAttempts that depend on where the keys are. standaloneCommitter writes
// to the log of a single node, partitionCommitter to one Raft group, and clusterCommitter uses two-phase commit.
type committer interface {
	// beginAttempt prepares empty copies. It may lower batch.maxJobs, also to 0, and reorder batch.taken.
	beginAttempt()
	// mayJoin reports whether a job can share the commit of the jobs that have run in this attempt.
	mayJoin(j *job) bool
	// hasFixedPartition reports whether the same partition gets all attempts of a job's request.
	hasFixedPartition(j *job) bool
	// beginJob and endJob surround the run of a job. endJob gets the job's error, and may replace it.
	beginJob(j *job) error
	endJob(j *job, err error) error
	// commit makes batch.jobs take effect. If again is set, their copies are useless, and it only prepares the
	// next attempt. The error may be errConflict, errRunAgain or errPostponed.
	commit(again bool) error
	// resolveConflict follows errConflict. It returns errRunAgain, errPostponed, or the error of the jobs.
	resolveConflict(conflict error) error
}

func newBatch(e *Runner) *batch {
	b := &batch{budget: bufferBudget{runner: e}}
	b.budget.account.Open(e.Buffers)
	ws := newWorkspace(e, b, &b.budget)
	b.init(ws)
	b.standalone.batch = b
	b.replicated.batch = b
	b.cluster.batch = b
	b.cluster.View = e.remote.NewView(&b.cluster)

	in := &ws.scriptInput
	in.Elsewhere = ws.memory.outsideLua
	in.Log = e.Running.log
	in.Stopped = func() error { return b.whyStopSince(b.scriptRun.Since) }
	in.Elapsed = func() time.Duration {
		ws.noteVaryingInput()
		return e.Running.elapsed()
	}
	return b
}

// execute executes the first of the taken jobs, and returns how many of them have their replies. If it passes
// the jobs to the pipeline instead, it removes them from taken and returns 0. Unless it does that or has no
// job, execute waits for all earlier commits.
//
// This is the one place that chooses the source and the committer of a job.
func (b *batch) execute() (ended int) {
	// These are the defaults. clusterCommitter replaces them.
	b.reservations = b.runner.reservations
	b.timeLimit = batchTime
	switch {
	case len(b.taken) == 0:
		return 0
	case b.taken[0].scope != OnePartition:
		return b.cluster.execute()
	case b.runner.Clustered:
		return b.replicated.execute()
	}
	return b.runAttempts(&b.standalone.standaloneSource, &b.standalone)
}

// mayJoin implements committer for a commit that can include any partitions.
func (b *batch) mayJoin(*job) bool { return true }

// hasFixedPartition implements committer in a cluster, where any partition could get a delayed attempt of a job
// without declared keys.
func (b *batch) hasFixedPartition(j *job) bool { return j.partition != nil || j.slot != request.NoSlot }

// runAttempts repeats the first jobs until they commit, fail or go back to the lane. It returns like execute.
func (b *batch) runAttempts(from copySource, c committer) (ended int) {
	b.source = from
	b.ws.source = from
	b.committer = c
	b.adoptReservation()
	b.maxJobs = batchJobs
	for b.maxJobs > 0 && b.mayRunFirstJob() {
		b.maxJobs = min(b.maxJobs, len(b.taken))
		c.beginAttempt()
		if b.maxJobs == 0 {
			break
		}
		err := b.attemptAndCommit()
		if errors.Is(err, errPostponed) {
			break
		}
		if !errors.Is(err, errRunAgain) {
			b.runner.endJobs(b.jobs, b.outcomes, b.position, err)
			return len(b.jobs)
		}
	}
	return 0
}

// attemptAndCommit runs the first jobs once, and commits them. It returns errRunAgain, errPostponed, or the final
// result of b.jobs.
func (b *batch) attemptAndCommit() error {
	began := time.Now()
	waited := b.cluster.Waited
	n, again := b.attempt()
	tookLong := time.Since(began)-(b.cluster.Waited-waited) > slowAfter // without the waits for other nodes
	b.maxJobs = n
	b.jobs = b.taken[:n]
	b.outcomes = nil

	err := b.commitAndTouch(again)
	switch {
	case errors.Is(err, errConflict):
		if n == 1 && tookLong { // the next attempt would delay the other jobs just as much
			b.leaveLane()
			b.extraTime() // decides whether it is a bulk job
		}
		return b.committer.resolveConflict(err)
	case request.LacksBuffers(err),
		isAny(err, wal.ErrTooLarge, wal.ErrNoSpace, standby.ErrReadOnly, memory.ErrLimit, remote.ErrValueTooLarge):
		// A leader has refused the commit for its size, or for the state of the leader.
		return b.halve(err)
	}
	return err
}

// isAny is errors.Is for several targets.
func isAny(err error, targets ...error) bool {
	return err != nil && slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// halve repeats a refused commit with half of its jobs. So in the end only the job that has caused the refusal
// gets the error.
func (b *batch) halve(refusal error) error {
	if len(b.jobs) <= 1 {
		return refusal
	}
	b.maxJobs = len(b.jobs) / 2
	return errRunAgain
}

// countConflict adds a conflict to each job, and returns the highest count. It returns an error if the jobs
// must give up.
func (b *batch) countConflict() (conflicts int, err error) {
	if b.jobs[0].conflicts == 0 {
		b.releaseKeys() // a reservation in advance (contention.go) may expire without ending the job
	}
	keysExpired := b.keys != nil && b.keys.Expired()
	if keysExpired || (b.partitions != nil && b.partitions.Expired()) {
		return 0, reserve.ErrTooLong
	}
	for _, j := range b.jobs {
		j.conflicts++
		conflicts = max(conflicts, j.conflicts)
	}
	if conflicts >= maxConflicts || (b.isBulk && conflicts >= maxBulkConflicts) {
		return 0, errTooManyConflicts
	}
	return conflicts, nil
}

// endJobs completes the outcome of jobs whose commit has returned err. Their replies depend on the log up to
// position.
func (e *Runner) endJobs(jobs []*job, outcomes []commitOutcome, position uint64, err error) {
	for _, j := range jobs {
		j.position = max(j.position, position)
		if err != nil && !j.outcome.isFinal() {
			j.fail(err)
		}
		if j.outcome != outcomeRefused {
			j.reportKeys(func(key []byte) uint64 { return indexOfWrite(jobs, outcomes, e.Partition(key)) })
		}
	}
}

// attempt runs up to maxJobs jobs, one after the other, and returns how many belong to the commit. If again is
// true, the copies contain the writes of a job that has not ended well. The n jobs must then run again on new
// copies.
func (b *batch) attempt() (n int, again bool) {
	ws := b.ws
	if !b.mayRunFirstJob() {
		return 0, true
	}
	began := time.Now()
	limit := b.timeLimit
	if b.taken[0].request.InStream {
		limit = longBatchTime
	}
	for ; n < min(b.maxJobs, len(b.taken)); n++ {
		j := b.taken[n]
		if n > 0 && (b.jobEnded.Sub(began) > limit || !b.mayShareCommit(n)) {
			break
		}
		if j.outcome != outcomeOpen {
			continue
		}
		b.running = n
		writes := ws.writes
		messages := len(ws.messages)
		err := b.runJob(j)
		if err == nil {
			continue
		}
		rolledBack := errors.Is(err, errRolledBack)
		if errors.Is(err, errPostponed) || (rolledBack && n > 0) {
			return n, true // the writes of this job are mixed with those of the earlier ones
		}
		if rolledBack {
			return 1, !b.rollBack(j)
		}
		j.fail(err)
		if j.outcome == outcomeFailed && b.mayStoreError(j) {
			j.outcome = outcomeErrorToStore
		}
		ws.messages = ws.messages[:messages]
		if ws.writes != writes {
			return n + 1, true
		}
	}
	return n, false
}

// rollBack drops the writes of the attempt's only job, and keeps its reply. It returns false if the job must run
// again, because a batch in flight has failed.
func (b *batch) rollBack(j *job) bool {
	if !b.pipeline.drain() { // the job may have changed the copies of batches in flight
		return false
	}
	b.dropWrites()
	j.awaitsCommit = true
	return true
}

// mayShareCommit reports whether the job at index n can share a commit with the jobs before it.
func (b *batch) mayShareCommit(n int) bool {
	j := b.taken[n]
	switch {
	case j.runsAlone(), j.request.IsReplay(), b.taken[0].request.IsReplay(), !b.committer.mayJoin(j):
		return false
	case b.ws.memory.bytes > batchBytes:
		return false
	case b.claim != memory.Claim{}: // the job must not fail because the other jobs need the memory
		return false
	}
	return j.session == nil || !slices.ContainsFunc(b.taken[:n], j.repeats)
}

// runJob runs one job on the copies.
func (b *batch) runJob(j *job) error {
	ws := b.ws
	c := b.committer
	ws.job = j
	ws.caller = j.request.Caller
	ws.caller.User = b.runner.Users.Current(j.request.User) // the rights may have changed while the job waited
	if j.request.User != nil && ws.caller.User == nil {
		return request.ErrUserRemoved
	}
	j.w.Buf = j.w.Buf[:0]
	j.statistics = statistics{calls: j.statistics.calls[:0]}
	ws.jobState = jobState{}
	ws.memory.received = 0
	ws.memory.ofReader = !ws.userMayWrite()
	ws.applier.SetCheckpoint(b)
	b.jobBegan = time.Now()
	b.waitedBefore = b.cluster.Waited
	if b.runner.answerFromFirstPartition(j) {
		return errEnded
	}
	if err := c.beginJob(j); err != nil {
		return err
	}

	writes := ws.writes
	messages := len(ws.messages)
	err := j.run(b)
	ran := time.Since(b.jobBegan)
	b.jobEnded = b.jobBegan.Add(ran)
	j.runs.Count++
	j.runs.Time += ran - (b.cluster.Waited - b.waitedBefore)
	b.sample.End(b.runner.Dataset, &j.request.Request)
	if ws.abortErr == nil && !endsAttempt(err) && ws.keyless.mayHaveRunElsewhere(j) {
		return cmp.Or(b.runner.answerFromAnyPartition(j, errMayHaveRun), errEnded) // either error drops its writes
	}
	if err == nil {
		err = ws.chargeReply(j)
	}
	j.messages = messageState{published: err == nil && len(ws.messages) != messages}
	j.hasEffects = err == nil && (ws.writes != writes || len(ws.messages) != messages)
	if b.listed && b.source.listingExpired() {
		ws.abortErr = reserve.ErrTooLong
	}
	hasOwnError := err != nil && !errors.Is(err, errRolledBack)
	if ws.abortErr != nil && (!hasOwnError || endsAttempt(ws.abortErr)) {
		err = ws.abortErr
	}
	if err == nil && ws.writes != writes {
		err = b.claimMemory()
	}
	return c.endJob(j, err)
}

// runRequest is job.run for all jobs except VEGA REPLAY and the steps of MIGRATE.
func (b *batch) runRequest() error { return b.ws.runRequest() }

// release ends the reservations and frees the copies, before the batch goes back to lanes.batches.
func (b *batch) release() {
	b.releaseKeys()
	b.releasePartitions()
	b.endBulk()
	b.reset()
	b.batchState = batchState{}
	b.ws.job = nil
	b.ws.caller = request.Caller{}
}
