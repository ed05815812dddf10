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

// This file contains the main loop of the optimistic strategy. Jobs that are likely to share keys
// wait in the same queue, called a lane, and are taken from it in batches.
//
// A batch of jobs runs on private copies of the keys. Its writes are then committed together with a
// version check for every key that it used. If a check fails because another client changed the key
// (a conflict), the jobs run again. After repeated conflicts, they first reserve their keys to keep
// other writers away.

const (
	// A batch stops accepting jobs once it has run for batchTime, uses batchBytes of memory, or
	// contains batchJobs jobs.
	batchTime  = 2 * time.Millisecond
	batchBytes = 1 << 20
	batchJobs  = 512
	// longBatchTime replaces batchTime for cross-partition jobs, whose commits have a high fixed
	// cost. It also applies to the jobs of a proxy stream, whose client waits for all of the
	// replies anyway.
	longBatchTime = 50 * time.Millisecond

	// slowAfter is how long a job may hold up the other jobs in its lane. After that, it counts as
	// slow; see batch_slow.go.
	slowAfter = 20 * time.Millisecond
	// slowSteps is the amount of work that takes roughly slowAfter; see command.Limits.
	slowSteps = 250_000

	// A job reserves its keys after reserveKeysAfter conflicts, and their whole partitions after
	// reservePartitionsAfter conflicts.
	reserveKeysAfter       = 2
	reservePartitionsAfter = 3
	// maxConflicts is the number of conflicts after which a job fails. Even a job with a
	// reservation can conflict, because it may use other keys in each attempt.
	maxConflicts = 100
)

var (
	// errConflict means that another client changed a key that the jobs used.
	errConflict = errors.New("a key has changed")
	// errKeyReserved is the conflict that occurs when the jobs wrote a key that another job has
	// reserved.
	errKeyReserved = fmt.Errorf("%w, or will change", errConflict)
	// errPostponed aborts an attempt and returns its jobs to the lane, to be run later.
	errPostponed = errors.New("the job was postponed")
	// errRunAgain aborts an attempt and reruns its jobs immediately.
	errRunAgain = errors.New("the jobs must run again")

	errTooManyConflicts = resp.NewError("TRYAGAIN",
		"nothing was written: the request's keys are being modified too often by other clients")
	errTooManyEvictions = resp.NewError("TRYAGAIN", "nothing was written: the request's keys are being "+
		"evicted because memory-limit has been reached, or modified too often")
)

// conflictsError returns the error for a job that has had too many conflicts.
func (e *Runner) conflictsError() error {
	if e.Limiter.Evictor.CanEvict() && e.Limiter.Evictor.Evicted.Load() > 0 {
		return errTooManyEvictions
	}
	return errTooManyConflicts
}

// A jobBatch runs a group of jobs from one lane and commits them together. The jobs run
// sequentially on a shared set of copies, so each job sees the writes of the jobs before it. One
// pass over the jobs is called an attempt, and the jobBatch makes attempts until the jobs commit,
// fail or are postponed. It also acts as the supervisor of its workspace (batch_slow.go).
//
// A jobBatch is reused for many groups of jobs. The goroutine that serves a lane borrows one from
// lanes.batches, and is its only user until it returns it.
type jobBatch struct {
	copySet
	batchState
	standalone standaloneCommitter
	replicated partitionCommitter
	cluster    clusterCommitter

	budget    leaseBudget
	scriptRun scriptRun
}

// batchState is the part of a jobBatch that is reset whenever the batch takes new jobs from its
// lane.
type batchState struct {
	// token identifies the Pub/Sub messages of the commit. published is set once they have been
	// handed off for delivery.
	token     uint64
	published bool

	lane      *lane
	committer committer
	// taken holds the jobs that the batch removed from the lane. An attempt runs a prefix of them,
	// and the rest are returned to the lane.
	taken []*job
	// The next attempt runs at most maxJobs jobs, and does not start another job after timeLimit
	// has elapsed.
	maxJobs   int
	timeLimit time.Duration
	// leftLane is set if the first job turned out to be slow. The batch then runs only that job,
	// while another goroutine serves the lane.
	leftLane bool
	isBulk   bool // a bulk job (batch_bulk.go), counted in Runner.bulkJobs
	parks    bool // the first job must join the queue for memory; see job_memory.go

	running  int       // index in taken of the running job
	jobStart time.Time // when the running job started
	// waitedBefore is the value of remote.View.Waited when the running job started. Only a
	// clusterSource ever waits for other nodes.
	waitedBefore time.Duration
	jobEnd       time.Time // when the previous job finished running
	// waitedForPartitions is how long the running job has waited for other jobs' reservations before
	// it could list keys. That time does not count as running time.
	waitedForPartitions time.Duration

	jobs     []*job          // jobs of the last attempt, which commit together
	outcomes []commitOutcome // one per log entry of that commit

	// A batch holds its reservations across attempts. keys is its key reservation, which is
	// registered in the reservations table, and partitions is its partition reservation. Each is
	// nil if the batch does not hold one.
	reservations *reserve.Table
	keys         *reserve.Keys
	partitions   *reserve.Partitions
	progress     listingProgress
}

// A committer implements the steps of jobBatch.runAttempts that depend on where the keys are
// stored. standaloneCommitter writes to the log of a standalone node, partitionCommitter proposes
// to one Raft group, and clusterCommitter uses two-phase commit.
type committer interface {
	// beginAttempt starts an attempt with an empty set of copies. It may reorder jobBatch.taken and
	// lower jobBatch.maxJobs, possibly to 0.
	beginAttempt()
	// mayJoin reports whether j can be committed together with the jobs that have already run in
	// this attempt.
	mayJoin(j *job) bool
	// hasFixedPartition reports whether every attempt of j's request, including the client's
	// retries, is certain to go to the same partition.
	hasFixedPartition(j *job) bool
	// beginJob and endJob are called before and after each job runs. endJob receives the job's
	// error and returns the error to use instead.
	beginJob(j *job) error
	endJob(j *job, err error) error
	// commit makes jobBatch.jobs take effect. If again is set, the copies are unusable, so commit
	// only prepares for the next attempt. The errors that it may return include errConflict,
	// errWindowMissed, errRunAgain and errPostponed.
	commit(again bool) error
	// resolveConflict is called after commit has returned errConflict. It returns errRunAgain or
	// errPostponed to retry the jobs, or any other error to fail them.
	resolveConflict(conflict error) error
}

func newJobBatch(e *Runner) *jobBatch {
	b := &jobBatch{budget: leaseBudget{runner: e}}
	ws := newWorkspace(e, b, &b.budget)
	b.init(ws)
	b.standalone.jobBatch = b
	b.replicated.jobBatch = b
	b.cluster.jobBatch = b
	b.cluster.View = e.remote.NewView(&b.cluster)

	input := &ws.scriptInput
	input.MemoryLimit = ws.luaLimit
	input.Log = func(level int, text string) {
		if ws.job.lines.isNew(text) {
			e.Running.log(level, text)
		}
	}
	input.Stopped = func() error { return b.checkStopSince(b.scriptRun.Since) }
	input.Elapsed = func() time.Duration {
		ws.recordVaryingInput()
		return e.Running.elapsed()
	}
	return b
}

// execute runs and commits a prefix of b.taken, and returns the number of jobs whose replies are
// ready. If it hands the jobs to the commit pipeline instead, it removes them from b.taken and
// returns 0. In every other case in which there are jobs, execute waits for all earlier commits to
// finish.
//
// This is the only place where a job's source and committer are chosen.
func (b *jobBatch) execute() (finished int) {
	// Set the defaults, which clusterCommitter overrides.
	b.reservations = b.runner.reservations
	b.timeLimit = batchTime
	switch {
	case len(b.taken) == 0:
		return 0
	case b.taken[0].memory.mustWait():
		return b.awaitMemory()
	case b.taken[0].scope != OnePartition:
		return b.cluster.execute()
	case b.runner.Clustered:
		return b.replicated.execute()
	}
	return b.runAttempts(&b.standalone.standaloneSource, &b.standalone)
}

// mayJoin is the default implementation of committer.mayJoin, for commits that can span any
// partitions.
func (b *jobBatch) mayJoin(*job) bool { return true }

// hasFixedPartition is the implementation of committer.hasFixedPartition for a cluster. There, a
// delayed attempt of a job without declared keys could end up in any partition.
func (b *jobBatch) hasFixedPartition(j *job) bool {
	return j.partition != nil || j.slot != request.NoSlot
}

// runAttempts runs the leading jobs of b.taken until they commit, fail or are postponed. Like
// execute, it returns the number of jobs whose replies are ready.
func (b *jobBatch) runAttempts(source copySource, c committer) (finished int) {
	b.source = source
	b.ws.source = source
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

// attemptAndCommit makes one attempt and tries to commit it. It returns errRunAgain or errPostponed
// if the jobs must be retried. Any other result, including nil, is the final result of b.jobs.
func (b *jobBatch) attemptAndCommit() error {
	began := time.Now()
	waited := b.cluster.Waited
	n, again := b.attempt()
	ran := time.Since(began)
	tookLong := ran-(b.cluster.Waited-waited) > slowAfter // excludes waits for other nodes
	b.maxJobs = n
	b.jobs = b.taken[:n]
	b.outcomes = nil
	// The attempt may have waited for other nodes. The next attempt rejects the outdated jobs.
	again = again || slices.ContainsFunc(b.jobs, (*job).isOutdated)

	err := b.commitAndTouch(again)
	// Leave the lane, because the next attempt would hold up the other jobs for just as long.
	if n == 1 && tookLong && isAny(err, errConflict, errWindowMissed) {
		b.leaveLane()
		b.extraTime() // called to determine b.isBulk
	}
	switch {
	case errors.Is(err, errWindowMissed):
		return b.retryAfterMiss(ran)
	case errors.Is(err, errConflict):
		return b.committer.resolveConflict(err)
	case request.IsBufferShortage(err),
		isAny(err, wal.ErrTooLarge, wal.ErrNoSpace, standby.ErrReadOnly, memory.ErrLimit, remote.ErrValueTooLarge):
		// A leader rejected the commit, either because of its size or because of the leader's own
		// state.
		return b.retryWithHalf(err)
	}
	return err
}

// isAny reports whether errors.Is(err, target) is true for any of the targets.
func isAny(err error, targets ...error) bool {
	return err != nil && slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// retryWithHalf handles a rejected commit by retrying with half as many jobs. Repeated halving
// isolates the job that caused the rejection, so that only that job receives the error.
func (b *jobBatch) retryWithHalf(rejection error) error {
	if len(b.jobs) <= 1 {
		return rejection
	}
	b.maxJobs = len(b.jobs) / 2
	return errRunAgain
}

// countConflict increments the conflict count of each job and returns the highest count. It returns
// an error if the jobs must give up, because their reservation has expired or they have had too
// many conflicts.
func (b *jobBatch) countConflict() (conflicts int, err error) {
	if b.jobs[0].conflicts == 0 {
		// A reservation that was made in advance (contention.go) must not fail the job by expiring.
		b.releaseKeys()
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
		return 0, b.runner.conflictsError()
	}
	return conflicts, nil
}

// endJobs records the final outcome of jobs whose commit returned err. Their replies must not be
// sent until the log is safe up to position.
func (e *Runner) endJobs(jobs []*job, outcomes []commitOutcome, position uint64, err error) {
	for _, j := range jobs {
		j.position = max(j.position, position)
		if err != nil && !j.outcome.isFinal() {
			j.fail(err)
		}
		if j.outcome != outcomeRejected {
			j.reportKeys(func(key []byte) uint64 { return indexOfWrite(jobs, outcomes, e.Partition(key)) })
		}
	}
}

// attempt runs up to b.maxJobs jobs sequentially, and returns the number n of jobs to commit. If
// again is true, the copies contain partial writes from a job that failed or was postponed. The n
// jobs cannot be committed in that case, and must run again on fresh copies.
func (b *jobBatch) attempt() (n int, again bool) {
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
		if n > 0 && (b.jobEnd.Sub(began) > limit || !b.mayShareCommit(n)) {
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
			// This job's writes cannot be separated from the writes of the earlier jobs.
			return n, true
		}
		if rolledBack {
			return 1, !b.rollBack(j)
		}
		j.fail(err)
		if j.outcome == outcomeFailed && b.mayStoreError(j) {
			j.outcome = outcomeErrorToStore
		}
		ws.messages = ws.messages[:messages]
		// The failed job left writes in the copies. Keep it in the batch with its error, and rerun
		// the others on fresh copies; the next attempt skips it because it already has an outcome.
		if ws.writes != writes {
			return n + 1, true
		}
	}
	return n, false
}

// rollBack discards the writes of j, which must be the only job of the attempt, but keeps its
// reply. It returns false if the job must run again because an in-flight batch failed.
func (b *jobBatch) rollBack(j *job) bool {
	// Wait for the in-flight batches, because the job may have modified their copies.
	if !b.pipeline.drain() {
		return false
	}
	b.dropWrites()
	j.awaitsCommit = true
	return true
}

// mayShareCommit reports whether b.taken[n] can be committed together with the jobs before it.
func (b *jobBatch) mayShareCommit(n int) bool {
	j := b.taken[n]
	switch {
	case j.runsAlone(), j.request.IsReplay(), b.taken[0].request.IsReplay(), !b.committer.mayJoin(j):
		return false
	case b.ws.memory.held() > batchBytes:
		return false
	case b.claim != memory.Claim{}:
		// The earlier jobs have claimed memory, and this job must not fail on their account.
		return false
	}
	return j.session == nil || !slices.ContainsFunc(b.taken[:n], j.isSameRequest)
}

// runJob runs one job on the batch's copies and writes its reply.
func (b *jobBatch) runJob(j *job) error {
	ws := b.ws
	c := b.committer
	ws.job = j
	ws.caller = j.request.Caller
	// Look up the user again, because its permissions may have changed while the job was queued.
	ws.caller.User = b.runner.Users.Current(j.request.User)
	if j.request.User != nil && ws.caller.User == nil {
		return request.ErrUserRemoved
	}
	if j.isOutdated() {
		return errOutdatedUsers
	}
	j.freeAttempt()
	b.budget.chargeTo(j)
	j.w.Buf = j.w.Buf[:0]
	j.statistics = statistics{calls: j.statistics.calls[:0]}
	j.lines.next = 0
	ws.jobState = jobState{}
	ws.scriptUsage.received = 0
	ws.readOnlyUser = !ws.userMayWrite()
	ws.applier.SetCheckpoint(b)
	b.jobStart = time.Now()
	b.waitedBefore = b.cluster.Waited
	b.waitedForPartitions = 0
	if b.runner.replyFromFirstPartition(j) {
		return errReplyWritten
	}
	if err := c.beginJob(j); err != nil {
		return err
	}

	writes := ws.writes
	messages := len(ws.messages)
	err := b.runOnLease(j)
	ran := time.Since(b.jobStart)
	b.jobEnd = b.jobStart.Add(ran)
	j.runs.Count++
	j.runs.Time += ran - (b.cluster.Waited - b.waitedBefore)
	if ws.abortErr == nil && !endsAttempt(err) && ws.keyless.mayHaveRunElsewhere(j) {
		// Return an error in either case, so that the job's writes are discarded.
		return cmp.Or(b.runner.replyFromAnyPartition(j, errMayHaveRun), errReplyWritten)
	}
	if err == nil && ws.abortErr == nil {
		err = b.checkSenderLease(j)
	}
	j.messages = messageState{published: err == nil && len(ws.messages) != messages}
	j.hasEffects = err == nil && (ws.writes != writes || len(ws.messages) != messages)
	// The job listed keys, and the reservation that kept that list accurate has expired.
	if b.listed && b.source.listingExpired() {
		ws.abortErr = reserve.ErrTooLong
	}
	// The reason for an abort replaces the job's error if the job has none of its own, or if the
	// abort ends the whole attempt.
	hasOwnError := err != nil && !errors.Is(err, errRolledBack)
	if ws.abortErr != nil && (!hasOwnError || endsAttempt(ws.abortErr)) {
		err = ws.abortErr
	}
	if err == nil && ws.writes != writes {
		err = b.claimMemory()
	}
	return c.endJob(j, err)
}

// checkSenderLease rejects a forwarded job whose sender cannot hold the reply.
func (b *jobBatch) checkSenderLease(j *job) error {
	err := j.request.CheckLease(len(j.w.Buf))
	if err != nil && (j.outcome == outcomeStored || b.runner.replyIfExecuted(j)) {
		return errReplyWritten
	}
	return err
}

// runRequest is the default value of job.run. VEGA REPLAY, piggybacked commands and the steps of
// MIGRATE use other functions.
func (b *jobBatch) runRequest() error { return b.ws.runRequest() }

// release gives up the batch's reservations and frees its copies, so that it can be returned to
// lanes.batches.
func (b *jobBatch) release() {
	b.releaseKeys()
	b.releasePartitions()
	b.endBulk()
	b.reset()
	b.batchState = batchState{}
	b.budget.job = nil
	b.ws.job = nil
	b.ws.caller = request.Caller{}
}

// close frees the memory of a released batch, which must not be used again.
func (b *jobBatch) close() {
	b.table.Close()
}
