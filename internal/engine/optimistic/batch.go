package optimistic

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/engine/reserve"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// The strategy "optimistic": run jobs in a workspace, then commit their writes with a check of each
// key that they have used. After a conflict they run again, and soon with a reservation.

const (
	// A batch ends after this time, or when its writes have this size.
	batchTime  = 2 * time.Millisecond
	batchBytes = 1 << 20
	batchJobs  = 512
	// longBatchTime replaces batchTime across partitions, where each commit has a high fixed cost, and for a
	// stream, whose client waits for all its replies anyway.
	longBatchTime = 50 * time.Millisecond

	// slowAfter is how long a job may delay the other jobs of its lane.
	slowAfter = 20 * time.Millisecond
	// slowSteps is work that takes about as long: see command.Limits.
	slowSteps = 250_000

	// A job reserves its keys after so many conflicts, and then its partitions.
	reserveKeysAfter       = 2
	reservePartitionsAfter = 3
	// maxConflicts ends a job that even reservations do not help. They do not stop expiry and eviction.
	maxConflicts = 100
)

var (
	// errConflict means that another client has changed a key that the jobs have used.
	errConflict = errors.New("a key has changed")
	// errKeyReserved is the conflict of jobs that have written a key which another job has reserved.
	errKeyReserved = fmt.Errorf("%w, or will change", errConflict)
	// errPostponed ends the attempt of a job that goes back to its lane.
	errPostponed = errors.New("the job runs later")
	// errRunAgain ends an attempt whose jobs run again at once.
	errRunAgain = errors.New("the jobs run again")

	errTooManyConflicts = resp.NewError("TRYAGAIN", "other clients change the script's keys too often")
)

// batch is the work of a lane's goroutine in one workspace.
type batch struct {
	ws   *workspace
	lane *lane
	// taken are the jobs that it has taken from the lane. The first ones run, and the others go back.
	taken []*job
	// running is the index of the present job in taken.
	running int
	// leftLane is set if the first job is slow, and another goroutine serves the lane.
	leftLane bool

	jobs     []*job          // of the present attempt, which share its commit
	outcomes []commitOutcome // of that commit

	// Reservations last for all attempts. nil: none.
	keys       *reserve.Keys
	partitions *reserve.Partitions
}

// execute executes the first jobs together, and repeats them while other clients interfere. It
// returns how many have their replies. If it leaves them to the pipeline instead, it removes them from
// taken. Batches remain in flight only then, or if there is no job.
func (b *batch) execute() (ended int) {
	ws := b.ws
	if len(b.taken) == 0 || !b.mayFollowInFlight() && !ws.pipeline.drain() {
		return 0
	}
	b.adoptReservation(b.taken[0])
	commit := b.commitHere
	if b.taken[0].scope != OnePartition {
		ws.view = ws.spareView
		commit = b.commitAcross
		if ended := b.failUnreachable(); ended > 0 {
			return ended
		}
	}
	for most := b.prepareAttempt(batchJobs); most > 0; most = b.prepareAttempt(most) {
		began := ws.view.ownTime()
		n, again := b.attempt(most)
		tookLong := ws.view.ownTime().Sub(began) > slowAfter
		most = n
		b.jobs = b.taken[:n]
		b.outcomes = nil
		err := commit(again)
		switch {
		case errors.Is(err, errConflict):
			err = b.prepareRetry(err, tookLong)
			if !ws.inCluster() { // on a single node, a shorter batch gives others less time to interfere
				most = (n + 1) / 2
			}
		case n > 1 && b.isRefusal(err):
			most = n / 2 // only the jobs that are its cause get the error
			continue
		case err == nil && b.jobs[0].scope == TwoStep:
			return b.confirmEach()
		}
		if errors.Is(err, errPostponed) {
			return 0
		}
		if !errors.Is(err, errRunAgain) {
			ws.runner.endJobs(b.jobs, b.outcomes, ws.position, err)
			return n
		}
	}
	return 0
}

// commitHere ends an attempt in one partition, or on a single node. again is the result of attempt. The
// error is errPostponed also if the pipeline has taken the jobs.
func (b *batch) commitHere(again bool) error {
	ws, n := b.ws, len(b.jobs)
	again = again || b.refuseOverReplyBudget()
	if !again && b.mayBeInFlight() && ws.pipeline.propose(b) {
		b.taken = b.taken[n:]
		return errPostponed
	}
	if !again && mutant.On(mutant.UncommittedRead) && !ws.pipeline.empty() && !b.needsEntry() {
		b.answerEarly(n) // bug: the writes that these jobs have seen may still fail
		return errPostponed
	}
	// A new attempt needs that, too: this one may have changed the copies of batches in flight.
	if !ws.pipeline.drain() {
		return errPostponed
	}
	if again {
		return errRunAgain
	}
	err := b.commit()
	if errors.Is(err, wal.ErrTooLarge) && n == 1 && b.jobs[0].hasEffects && !ws.runner.Node.Clustered() {
		b.jobs[0].hasEffects = false // the log of a single node takes no larger record for a reply
		return b.commit()
	}
	return err
}

// isRefusal reports whether a leader has refused a batch for its content, or for its own state.
func (b *batch) isRefusal(err error) bool {
	_, coded := errors.AsType[*wire.Error](err)
	return coded && b.ws.view != nil && err != errSplitMeanwhile ||
		errors.Is(err, wal.ErrTooLarge) || errors.Is(err, wal.ErrNoSpace) || errors.Is(err, standby.ErrReadOnly) ||
		errors.Is(err, memory.ErrLimit) || errors.Is(err, remote.ErrValueTooLarge)
}

// mayFollowInFlight reports whether the first job can run while earlier batches are in flight.
func (b *batch) mayFollowInFlight() bool {
	j := b.taken[0]
	return j.partition == b.ws.pipeline.partition && !j.slow && j.reservation == nil
}

// mayBeInFlight reports whether the lane can go on without the outcome of the present attempt.
func (b *batch) mayBeInFlight() bool {
	ws := b.ws
	switch {
	case ws.partition == nil, ws.pipeline.failed, !b.needsEntry():
		return false
	case b.leftLane, b.keys != nil, b.partitions != nil, b.writesReservedKey():
		return false
	case ws.claim != memory.Claim{}, len(ws.sideloads) > 0, ws.memory.bytes > maxInFlightBytes:
		return false
	}
	return !slices.ContainsFunc(b.jobs, func(j *job) bool { return j.awaitsCommit || j.conflicts > 0 })
}

// answerEarly is the mutant UncommittedRead.
func (b *batch) answerEarly(n int) {
	for _, j := range b.taken[:n] {
		b.ws.runner.lanes.answer(j)
	}
	b.taken = b.taken[n:]
}

// endJobs completes the outcome of jobs whose commit has returned err. Their replies depend on the log
// up to position.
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

// prepareRetry handles a conflict. It returns errRunAgain, errPostponed, or the error of the jobs.
func (b *batch) prepareRetry(conflict error, tookLong bool) (err error) {
	ws, first := b.ws, b.jobs[0]
	across := ws.view != nil
	if len(b.jobs) == 1 && tookLong {
		b.leaveLane()
	}
	switch {
	case across:
		ws.runner.noteConflict()
	case ws.runner.answerRepeated(b.jobs): // that was the conflict
		return errRunAgain
	case first.slow && errors.Is(conflict, errKeyReserved): // another attempt would be wasted
		first.conflicts = max(first.conflicts, reserveKeysAfter-1)
	}
	if b.reservationExpired() || across && ws.view.Overdue(true) {
		return reserve.ErrTooLong
	}
	conflicts := 0
	for _, j := range b.jobs {
		j.conflicts++
		conflicts = max(conflicts, j.conflicts)
	}
	switch {
	case conflicts >= maxConflicts:
		err = errTooManyConflicts
	case across && first.slow: // the other jobs of the coordinator must leave its keys alone, too
		ws.view.End()
		err = b.reserveUsedKeys(first)
	case across: // prepareAttempt asks the leaders for the reservations
	case conflicts >= reservePartitionsAfter:
		b.releaseKeys()
		b.running = len(b.jobs) - 1
		err = b.reservePartitions()
	case conflicts >= reserveKeysAfter:
		err = b.reserveUsedKeys(first)
	}
	return cmp.Or(err, errRunAgain)
}

// answerRepeated answers the jobs that were executed before, and reports whether there are any.
func (e *Runner) answerRepeated(jobs []*job) (found bool) {
	for i, j := range jobs {
		if j.storesReply() && e.answerFrom(j.sessionPartition, j, jobs[:i]) {
			found = true
		}
	}
	return found
}

// answerFrom answers a job with the reply that a partition has stored, if it has executed the job before.
// It refuses a job whose predecessor is neither executed nor among the earlier jobs of its batch.
func (e *Runner) answerFrom(p *node.Partition, j *job, earlier []*job) (found bool) {
	r, isNew := e.Node.Outcome(p, j.sessionBehind(earlier))
	if isNew {
		return false
	}
	j.answerWith(&r)
	j.position = max(j.position, p.Latest()) // on a single node, the first attempt may not be durable yet
	return true
}

// attempt runs up to most jobs on new copies, and returns how many have run. If again is true, the
// copies are of no use: then n jobs must run again.
func (b *batch) attempt(most int) (n int, again bool) {
	ws := b.ws
	ws.begin(b.taken[0].partition)
	if b.taken[0].slow && !b.continueAsSlow() {
		return 0, true
	}
	began, limit := time.Now(), batchTime
	if ws.view != nil || b.taken[0].request.InStream() {
		limit = longBatchTime
	}
	for ; n < min(most, len(b.taken)); n++ {
		j := b.taken[n]
		if n > 0 && (time.Since(began) > limit || !b.mayJoin(n)) {
			break
		}
		if j.outcome != outcomeOpen {
			continue
		}
		b.running = n
		writes, messages := ws.writes, len(ws.messages)
		err := b.runJob(j)
		switch {
		case err == nil:
		case errors.Is(err, errPostponed), errors.Is(err, errRolledBack) && n > 0:
			return n, true // its writes are mixed with those of the others
		case errors.Is(err, errRolledBack):
			if !ws.pipeline.drain() { // it may have changed their copies
				return 1, true
			}
			ws.dropWrites()
			j.awaitsCommit = true
			return 1, false
		default:
			j.fail(err)
			// In a cluster, any partition could execute a late attempt of a job without keys.
			known := j.partition != nil || !ws.runner.Node.Clustered() || j.slot != request.NoSlot && ws.view != nil
			if j.outcome == outcomeFailed && j.session != nil && !j.readOnly && known {
				j.outcome = outcomeErrorToStore
			}
			ws.messages = ws.messages[:messages]
			if ws.writes != writes {
				return n + 1, true
			}
		}
	}
	return n, false
}

// mayJoin reports whether the job at index n can share a commit with those before it.
func (b *batch) mayJoin(n int) bool {
	ws, j := b.ws, b.taken[n]
	switch {
	case j.slow, j.reservation != nil, j.request.IsReplay(), b.taken[0].request.IsReplay():
		return false
	case j.partition != ws.partition: // without declared keys, ws.home is known after the first job
		return false
	case ws.memory.bytes > batchBytes:
		return false
	case ws.claim != memory.Claim{}: // the job must not fail for the memory that the others need
		return false
	}
	return j.session == nil || !slices.ContainsFunc(b.taken[:n], j.repeats)
}

// leaveLane lets the other jobs of the lane go on while the first one runs.
func (b *batch) leaveLane() {
	if b.leftLane {
		return
	}
	b.leftLane = true
	b.taken[0].slow = true
	b.ws.runner.lanes.handOver(b.lane, b.taken)
	b.taken = b.taken[:1:1]
}

// MayContinue implements command.Checkpoint. It is also called for other work of a job. steps may be
// still to come. After false, the attempt ends without a write.
func (ws *workspace) MayContinue(steps int) bool {
	if ws.direct != nil { // only its reads have a Checkpoint
		return ws.call.Used().Work <= ws.call.Limits.Work
	}
	if steps < slowSteps && !ws.runsLong() {
		return true
	}
	err := ws.batch.noteSlow()
	if ws.runner.Ctx.Err() != nil {
		err = dataset.ErrShuttingDown
	}
	return ws.endAttempt(err) == nil
}

// runsLong reports whether the present job has run for longer than slowAfter.
func (ws *workspace) runsLong() bool { return time.Since(ws.began)-ws.view.excused() > slowAfter }

// noteSlow is called while the present job has run for longer than slowAfter. It returns errPostponed
// if earlier jobs wait for their commit, or if the job must wait for its turn.
func (b *batch) noteSlow() error {
	if b.running > 0 {
		b.taken[b.running].slow = true
		return errPostponed
	}
	if !b.ws.pipeline.drain() || !b.continueAsSlow() {
		return errPostponed
	}
	return nil
}

// continueAsSlow is leaveLane, unless the first job must wait for its turn. A job with a reservation does
// not, because other writes wait for it.
func (b *batch) continueAsSlow() bool {
	ws, j := b.ws, b.taken[0]
	j.slow = true
	if !b.leftLane && b.keys == nil && b.partitions == nil && !ws.runner.lanes.semaphoreOf(j).tryAcquire(j) {
		return false
	}
	b.leaveLane()
	return true
}

// runJob runs one job on the copies.
func (b *batch) runJob(j *job) error {
	ws := b.ws
	ws.job = j
	ws.caller = j.request.Caller
	ws.caller.User = ws.runner.Users.Current(j.request.User) // the job may have waited
	if j.request.User != nil && ws.caller.User == nil {
		return request.ErrUserRemoved
	}
	j.w.Buf = j.w.Buf[:0]
	j.statistics = statistics{calls: j.statistics.calls[:0]}
	ws.jobState = jobState{began: time.Now()}
	ws.applier.SetCheckpoint(ws)
	if ws.view != nil {
		ws.view.beginJob(j)
		defer ws.view.endJob(j)
	}
	if err := b.takeSnapshotForReader(); err != nil {
		return err
	}

	writes, messages := ws.writes, len(ws.messages)
	ws.sample.Begin(j.request.Clustered && ws.view == nil)
	err := j.run(ws, j)
	ws.sample.End(ws.runner.Dataset, &j.request.Request)
	if ws.abortErr == nil && !endsAttempt(err) && ws.keyless.mayHaveRunElsewhere(j) {
		return cmp.Or(ws.runner.answerFromAnyPartition(j, errMayHaveRun), errEnded) // without its writes
	}
	if err == nil {
		err = ws.chargeReply(j)
	}
	if err == nil && ws.view == nil && ws.partition == nil && j.session != nil && len(ws.messages) != messages {
		// A partition must remember the job, or a retry would publish again.
		err = ws.pinPartition(ws.runner.Partitions[0], 0)
	}
	j.hasEffects = err == nil && (ws.writes != writes || len(ws.messages) != messages)
	if ws.listed && b.listingExpired() {
		ws.abortErr = reserve.ErrTooLong
	}
	if ws.abortErr != nil && (err == nil || errors.Is(err, errRolledBack) || endsAttempt(ws.abortErr)) {
		err = ws.abortErr
	}
	if err == nil && ws.writes != writes {
		err = ws.claimMemory()
	}
	if ws.wasSplit(j) {
		return errSplitMeanwhile
	}
	return err
}
