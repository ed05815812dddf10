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

// A batch is the supervisor of its workspace. It lets a job run for as long as the job needs. But a job that
// has run for slowAfter must not delay the other jobs any more: it keeps the goroutine and the batch for
// itself, and another goroutine takes over the lane.

// MayContinue implements supervisor. steps is the work that the job is about to do.
func (b *batch) MayContinue(steps int) bool {
	if steps < slowSteps && !b.runsLong() {
		return true
	}
	err := b.noteSlow()
	if b.runner.Ctx.Err() != nil {
		err = dataset.ErrShuttingDown
	}
	return b.ws.endAttempt(err) == nil
}

// runsLong reports whether the running job has run for longer than slowAfter. A short wait for another node
// does not count, because it would delay any other job just as much.
func (b *batch) runsLong() bool {
	excused := min(b.cluster.Waited-b.waitedBefore, longBatchTime)
	return time.Since(b.jobBegan)-excused > slowAfter
}

// noteSlow is called when the running job has become slow. It returns errPostponed if the job must start again
// later: because earlier jobs of the batch wait for their commit, or because too many slow jobs are running.
func (b *batch) noteSlow() error {
	if b.running > 0 {
		b.taken[b.running].slow = true
		return errPostponed
	}
	if !b.pipeline.drain() || !b.continueAsSlow() {
		return errPostponed
	}
	return nil
}

// mayRunFirstJob returns false if the first job is known to be slow, and must wait for the semaphore.
func (b *batch) mayRunFirstJob() bool { return !b.taken[0].slow || b.continueAsSlow() }

// continueAsSlow leaves the lane, unless the first job must wait for the semaphore of slow jobs. A job with a
// reservation does not wait for it, because other writes wait for that job.
func (b *batch) continueAsSlow() bool {
	j := b.taken[0]
	j.slow = true
	if !b.leftLane && b.keys == nil && b.partitions == nil && !b.runner.lanes.semaphoreOf(j).tryAcquire(j) {
		return false
	}
	b.leaveLane()
	return true
}

// leaveLane lets another goroutine run the other jobs of the lane, while this one stays with the first job.
func (b *batch) leaveLane() {
	if b.leftLane {
		return
	}
	b.leftLane = true
	b.budget.refreshes = maxRefreshes
	b.taken[0].slow = true
	b.runner.lanes.handOver(b.lane, b.taken)
	b.taken = b.taken[:1:1]
}

// whyStop implements supervisor. Each read of a transaction has its own work-limit, so nothing else would
// bound the time of all of them together.
func (b *batch) whyStop() error {
	if !b.runsLong() {
		return nil
	}
	err := b.whyStopSince(b.jobBegan)
	if err == nil || endsAttempt(err) {
		return err
	}
	return resp.Errf("%s", err)
}

// whyStopSince returns an error if the running job, or its script, which began at the given time, must stop.
func (b *batch) whyStopSince(began time.Time) error {
	if b.ws.job.request.IsBundle() && time.Since(b.jobBegan) > request.MaxBundleTime {
		return command.ErrWorkLimit
	}
	return b.runner.Running.whyStop(b, began)
}

// endCommand implements supervisor. A reply can contain an element of a large collection, whose size no copy
// has shown. The memory limit of the script must allow for it.
func (b *batch) endCommand(reply []byte) {
	if len(b.used) > 0 {
		b.ws.memory.noteValue(len(reply))
		b.ws.memory.received += len(reply)
	}
}

// beforeSideEffect implements supervisor. A job holds no lock, so it may take any step.
func (b *batch) beforeSideEffect() error { return nil }

// abort implements supervisor.
func (b *batch) abort(err error) error {
	if control := b.ws.memory.control; control != nil {
		control.Stop(err)
	} else {
		b.ws.abortErr = err
	}
	return err
}

// runLua implements supervisor. A script that raises an error keeps its earlier writes, as in Redis. A script
// that is killed does not.
func (b *batch) runLua(w *resp.Writer, s *script.Script, in script.Input, call request.Command) error {
	if !b.MayContinue(argumentSteps * len(call.Args)) { // the script cannot be interrupted while it fills KEYS and ARGV
		return b.ws.abortErr
	}
	e := b.runner
	m := &b.ws.memory
	run := &b.scriptRun
	control := &b.scriptRun.Control
	run.Function = ""
	run.Command = call.Args
	if call.Spec.Has(command.CallsFunction) {
		run.Function = s.Digest()
	}
	run.Account = &b.budget.account
	e.Running.begin(run)
	b.ws.scriptBegan = e.Clock()
	m.control = control
	m.before = m.bytes
	m.largest = 0
	m.received = b.ws.job.request.Size()
	defer func() { m.control = nil }()
	for _, arg := range in.Args {
		m.noteValue(len(arg))
	}

	in.Seed = b.ws.keyless.seed(b.ws.job, b.ws.clusterVersion)
	in.Control = control
	err := e.Scripts.Run(w, s, in)
	e.Running.end(run)

	stop, stopped := err.(*script.StopError)
	switch {
	case errors.Is(err, request.ErrShutdown), request.LacksBuffers(err), endsAttempt(err):
		return stop.Cause
	case b.ws.stopReason != nil && control.Cause() == error(b.ws.stopReason):
		return b.ws.stopReason
	case stopped:
		return errEnded
	case control.Cause() == nil:
		return nil
	case endsAttempt(control.Cause()):
		return control.Cause()
	}
	b.ws.stopReason = resp.Errf("%s", control.Cause()) // the script has returned before it could notice
	return b.ws.stopReason
}
