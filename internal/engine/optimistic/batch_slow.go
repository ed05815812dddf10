package optimistic

import (
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
)

// This file implements the supervisor interface for jobBatch. The supervisor decides how long a
// running job, such as a script, may continue.
//
// Jobs wait in queues called lanes, and each lane runs one job at a time. A job may run for as long
// as it needs, but once it has run for slowAfter, it counts as slow and must stop holding up its
// lane. The slow job then keeps the current goroutine and batch to itself, and another goroutine
// takes over the lane.

// MayContinue implements supervisor. It reports whether the running job may continue, and moves the
// job out of its lane if it is slow or about to become slow. The steps argument is the amount of
// work that the job is about to do.
func (b *jobBatch) MayContinue(steps int) bool {
	if steps < slowSteps && !b.runsLong() {
		return true
	}
	err := b.handleSlowJob()
	if b.runner.Ctx.Err() != nil {
		err = dataset.ErrShuttingDown
	}
	return b.ws.endAttempt(err) == nil
}

// runsLong reports whether the running job has been running for longer than slowAfter. A short wait
// for another node does not count, because any other job would be delayed by it too.
func (b *jobBatch) runsLong() bool {
	remoteWait := min(b.cluster.Waited-b.waitedBefore, longBatchTime)
	return time.Since(b.jobStart)-remoteWait > slowAfter
}

// handleSlowJob is called when the running job has become slow, and tries to move it out of its
// lane. It returns errPostponed if the job must instead restart later, either because earlier jobs
// in the batch are waiting to be committed or because too many slow jobs are already running. It
// returns request.ErrNeedsCoordinator if the job must restart with a reservation.
func (b *jobBatch) handleSlowJob() error {
	// Earlier jobs of this attempt must commit first. This job then restarts at the front of a
	// batch.
	if b.running > 0 {
		b.taken[b.running].slow = true
		return errPostponed
	}
	if !b.pipeline.drain() || !b.continueAsSlow() {
		return errPostponed
	}
	b.extraTime() // called to determine b.isBulk, which a single command can become too
	if j := b.taken[0]; b.isBulk && j.isRedirectedRead() {
		j.restartedEarly = true
		return request.ErrNeedsCoordinator
	}
	return nil
}

// mayRunFirstJob reports whether the first job can start now. It returns false if the job is
// already known to be slow and must wait for the slow-job semaphore, or if it must wait for memory.
func (b *jobBatch) mayRunFirstJob() bool {
	j := b.taken[0]
	return !j.memory.mustWait() && (!j.slow || b.continueAsSlow())
}

// continueAsSlow marks the first job as slow and moves it out of its lane. It returns false if the
// job must wait for the slow-job semaphore first. A job that holds a reservation bypasses the
// semaphore, because other writes are waiting for that job.
func (b *jobBatch) continueAsSlow() bool {
	j := b.taken[0]
	j.slow = true
	if !b.leftLane && b.keys == nil && b.partitions == nil && !b.runner.lanes.semaphoreOf(j).tryAcquire(j) {
		return false
	}
	b.leaveLane()
	return true
}

// leaveLane hands the lane and the remaining jobs to another goroutine. The calling goroutine
// continues with only the first job.
func (b *jobBatch) leaveLane() {
	if b.leftLane {
		return
	}
	b.leftLane = true
	b.budget.refreshes = maxRefreshes
	b.taken[0].slow = true
	b.runner.lanes.detachSlowJob(b.lane, b.taken)
	b.taken = b.taken[:1:1]
}

// checkStop implements supervisor. It bounds the total running time of a transaction. Nothing else
// does, because work-limit applies to each of its reads separately.
func (b *jobBatch) checkStop() error {
	if !b.runsLong() {
		return nil
	}
	err := b.checkStopSince(b.jobStart)
	if err == nil || endsAttempt(err) {
		return err
	}
	return resp.Errf("%s", err)
}

// checkStopSince returns an error if the running job must stop. The began argument is the start
// time of its transaction or script.
func (b *jobBatch) checkStopSince(began time.Time) error {
	if b.ws.job.request.Bundled && time.Since(b.jobStart) > request.MaxBundleTime {
		return command.ErrWorkLimit
	}
	return b.runner.Running.checkStop(b, began)
}

// endCommand implements supervisor. It counts the command's work, and raises the script's memory limit
// to allow for the reply, which may contain an element of a large collection whose size was not apparent
// when the key was copied.
func (b *jobBatch) endCommand(reply []byte) {
	if b.ws.work >= minLongSteps {
		b.ws.longWork += b.ws.work
	}
	b.ws.work = 0
	if len(b.used) > 0 || b.listed {
		b.ws.allowForValue(len(reply))
		b.ws.scriptUsage.received += len(reply)
	}
}

// beforeSideEffect implements supervisor. A job holds no locks, so every side effect is allowed.
func (b *jobBatch) beforeSideEffect() error { return nil }

// abort implements supervisor. It stops the running script, or the job itself if no script is
// running, and returns err.
func (b *jobBatch) abort(err error) error {
	if control := b.ws.control; control != nil {
		control.Stop(err)
	} else {
		b.ws.abortErr = err
	}
	return err
}

// runLua implements supervisor. As in Redis, a script that raises an error keeps its earlier
// writes. A script that is killed does not.
func (b *jobBatch) runLua(w *resp.Writer, s *script.Script, call *request.Command) error {
	// Check up front, because the script cannot be interrupted while KEYS and ARGV are being
	// filled.
	if !b.MayContinue(argumentSteps * len(call.Args)) {
		return b.ws.abortErr
	}
	e := b.runner
	run := &b.scriptRun
	control := &b.scriptRun.Control
	run.Function = ""
	run.Command = call.Args
	if call.Spec.Has(command.CallsFunction) {
		run.Function = s.Digest()
	}
	run.Held = &b.budget.held
	e.Running.begin(run)
	b.ws.scriptBegan = e.Set.Clock.Time()
	received := b.ws.job.request.Size() + framingBytes*len(call.Args)
	b.ws.scriptUsage = scriptUsage{heldAtStart: b.ws.memory.held(), received: received}
	b.ws.control = control
	defer func() { b.ws.control = nil }()
	in := &b.ws.scriptInput
	for _, arg := range in.Args {
		b.ws.allowForValue(len(arg))
	}

	in.Seed = b.ws.keyless.seed(b.ws.job)
	in.Control = control
	// The script's meter charges for the result while it is being written, so w must not charge too.
	result := &b.ws.result
	*result = resp.Writer{Buf: w.Buf, Proto: w.Proto}
	err := e.Scripts.Run(result, s, *in)
	w.Buf = result.Buf
	result.Buf = nil
	e.Running.end(run)

	// Determine whether the script was stopped, and if so, which error ends the job.
	stop, stopped := err.(*script.StopError)
	switch {
	case errors.Is(err, request.ErrShutdown), endsAttempt(err):
		return stop.Cause
	case b.ws.stopReason != nil && control.Cause() == error(b.ws.stopReason):
		return b.ws.stopReason
	case stopped:
		return errReplyWritten
	case control.Cause() == nil:
		return nil
	case endsAttempt(control.Cause()):
		return control.Cause()
	}
	// The script was stopped, but returned before it noticed.
	b.ws.stopReason = resp.Errf("%s", control.Cause())
	return b.ws.stopReason
}
