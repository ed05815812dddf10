package optimistic

import "github.com/prakashpandey/vegadb/internal/protocol/resp"

// A batch is the supervisor of its workspace. It lets a job run for as long as the job needs. But a job that
// has run for slowAfter must not delay the other jobs any more: it keeps the goroutine and the batch for
// itself, and another goroutine takes over the lane.

// mayRunFirstJob returns false if the first job is known to be slow, and must wait for the semaphore.
func (b *batch) mayRunFirstJob() bool { return !b.taken[0].slow || b.continueAsSlow() }

// whyStop implements supervisor. Each read of a transaction has a work-limit of its own, so nothing else would
// bound the time of all of them together.
func (b *batch) whyStop() error {
	if !b.runsLong() {
		return nil
	}
	err := b.runner.Running.whyStop(b, b.jobBegan)
	if err == nil || endsAttempt(err) {
		return err
	}
	return resp.Errorf("ERR", "%s", err)
}

// endCommand implements supervisor. A reply can contain an element of a large collection, whose size no copy
// has shown. The memory limit of the script must allow for it.
func (b *batch) endCommand(reply []byte) {
	if len(b.used) > 0 {
		b.ws.memory.noteValue(len(reply))
	}
}

// beforeSideEffect implements supervisor. A job holds no lock, so it may take any step.
func (b *batch) beforeSideEffect() error { return nil }
