package optimistic

import (
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/coordinator"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/request"
)

// In a cluster, a job with keys of several partitions runs like any other: on copies, in a batch. Only the
// source of the copies and the commit differ, and package remote has both. All jobs that may write share
// one lane on the coordinator, so they never conflict with each other. Jobs that only read run on any node.
//
//	attempt   reserves                       so that
//	first     nothing                        a batch costs one round of the logs. But for a second after
//	                                         any conflict, it reserves its declared keys
//	second    also the keys of the last one
//	fourth    their whole partitions         no stream of writes can starve a job
//
// A job that cannot run now, because a partition does not answer or a slow job has its keys, gets a pause
// and leaves its batch. See docs/decisions/0062.

// Scope says which partitions a job in a cluster can use.
type Scope uint8

const (
	// OnePartition is the scope of most jobs. On a single node, it includes all partitions.
	OnePartition Scope = iota
	// Coordinated jobs can read and write all partitions. They run on the leader of partition 0.
	Coordinated
	// TwoStep jobs can read all partitions.
	TwoStep
)

const (
	// maxTimeouts ends a job whose partitions answer the probes, but never the job itself in time.
	maxTimeouts = 10
	// reserveTime is how long all batches reserve their keys after a conflict.
	reserveTime = time.Second
	// A job whose keys are reserved by others tries again after retryDelay. After maxRefusals it counts
	// as slow, and waits for its turn.
	retryDelay  = 10 * time.Millisecond
	maxRefusals = 3
	// maxReadAttempts is the number of attempts of a TwoStep job. Then the coordinator reserves its keys.
	maxReadAttempts = 2
)

// crossPartitionState is the state of a job whose scope is not OnePartition.
type crossPartitionState struct {
	scope Scope
	used  []string // the keys of its last attempt
	// listsKeys is set if it needs all partitions, whole.
	listsKeys      bool
	delay          *remote.Delay // nil: none
	timeouts       int
	refusals       int
	deadlineIsNear bool // see pauses
}

// commitAcross is commitHere for jobs across partitions. For TwoStep jobs, confirmEach must follow.
func (b *batch) commitAcross(again bool) error {
	ws, n := b.ws, len(b.jobs)
	ws.position = 0       // the leaders confirm what the replies depend on
	if n < len(b.taken) { // that job may have met a partition that does not answer
		b.taken[n].delayIfStalled(ws.view)
	}
	switch {
	case again, !ws.view.Intact():
		return errRunAgain
	case b.jobs[0].scope == TwoStep:
		return nil
	case n == 1 && ws.memory.bytes > 4*batchBytes: // its commit delays only the jobs of its partitions
		b.leaveLane()
	}
	err := b.lookUpSessions()
	if err == nil {
		err = b.commit()
	}
	switch {
	case errors.Is(err, remote.ErrStalled):
		ws.runner.noteConflict() // a reservation finds all silent partitions at once
		return errRunAgain
	case errors.Is(err, coordinator.ErrMoved): // this node learns of the split in a moment
		return b.delayAll()
	}
	return err
}

func (e *Runner) noteConflict() { e.reserveUntil.Store(time.Now().Add(reserveTime).UnixNano()) }

// delayAll lets the jobs of the attempt run again in a moment.
func (b *batch) delayAll() error {
	delay := b.ws.runner.remote.NewDelay(retryDelay)
	for _, j := range b.jobs {
		j.refusals++
		j.delay = delay
		if j.refusals > maxConflicts {
			return errSplitMeanwhile
		}
	}
	return errPostponed
}

// moveToFront moves those of the first n taken jobs for which chosen is true to the front, and returns
// their number. Both groups keep their order.
func (b *batch) moveToFront(n int, chosen func(*job) bool) (count int) {
	var others []*job
	for _, j := range b.taken[:n] {
		if chosen(j) {
			b.taken[count] = j
			count++
		} else {
			others = append(others, j)
		}
	}
	copy(b.taken[count:], others)
	return count
}

// failUnreachable lets the jobs fail whose partition has not answered during their pause.
func (b *batch) failUnreachable() (ended int) {
	return b.moveToFront(len(b.taken), func(j *job) bool {
		delay := j.delay
		j.delay = nil
		if delay == nil || delay.Failure() == nil || delay.Ended() && !delay.Failed() && j.timeouts <= maxTimeouts {
			return false
		}
		b.ws.runner.endJobs([]*job{j}, nil, 0, delay.Failure())
		if k := j.takeReservation(); k != nil {
			k.Release()
		}
		return true
	})
}

// isDelayed reports whether a job waits for the end of a pause. A job whose client would give up meanwhile
// does not: it fails at once, so that the client knows that nothing was written.
func (j *job) isDelayed() bool {
	if j.delay == nil || j.delay.Ended() {
		return false
	}
	return j.delay.Failure() == nil || !j.deadlineIsNear
}

// prepareAttempt begins an attempt of the first jobs, and returns how many of them can run.
func (b *batch) prepareAttempt(most int) (runnable int) {
	ws, first := b.ws, b.taken[0]
	if most == 0 || first.slow && !b.continueAsSlow() {
		return 0
	}
	most = min(most, len(b.taken))
	if ws.view == nil {
		return most
	}
	if alone := slices.IndexFunc(b.taken[:most], (*job).runsAlone); alone >= 0 {
		most = max(alone, 1)
	}
	most = b.deferBlockedJobs(most, nil) // by what the last attempt has found out

	conflicts := 0
	for _, j := range b.taken[:most] {
		conflicts = max(conflicts, j.conflicts)
	}
	ws.view.Begin()
	keys := b.expectedKeys(most)
	var refused remote.Refusal
	recentConflict := time.Now().UnixNano() < ws.runner.reserveUntil.Load()
	if most > 0 && first.scope == Coordinated && (conflicts > 0 || first.slow || recentConflict) {
		refused = ws.view.Reserve(b.lockRequest(most, keys, conflicts))
	}
	ws.view.Prefetch(keys)
	b.resolveAbsenceTokens(most)
	return b.deferBlockedJobs(most, &refused)
}

func (j *job) runsAlone() bool { return j.slow || j.reservation != nil }

// expectedKeys returns the keys that the first n jobs will probably use, by partition.
func (b *batch) expectedKeys(n int) map[int][]string {
	keys, slots := map[int][]string{}, b.ws.view.Slots
	for _, j := range b.taken[:n] {
		for key := range j.expectedKeys {
			partition := slots.Of(key)
			keys[partition] = append(keys[partition], string(key))
		}
	}
	return keys
}

// expectedKeys yields the declared keys of a job, and those of its last attempt.
func (j *job) expectedKeys(yield func(key []byte) bool) {
	for key := range j.request.Keys() {
		if !yield(key) {
			return
		}
	}
	for _, key := range j.used {
		if !yield([]byte(key)) {
			return
		}
	}
}

// lockRequest returns what the first n jobs reserve.
func (b *batch) lockRequest(n int, keys map[int][]string, conflicts int) *remote.LockRequest {
	first := b.taken[0]
	w := &remote.LockRequest{Keys: keys, Whole: first.listsKeys || conflicts >= reservePartitionsAfter}
	w.Slow = first.slow && (conflicts > 0 || first.listsKeys || first.refusals >= maxRefusals)
	w.MayWrite = slices.ContainsFunc(b.taken[:n], func(j *job) bool { return j.request.Rights().MayWrite() })
	if first.listsKeys {
		w.Keys = map[int][]string{}
		for partition := range b.ws.view.Slots.Len() {
			w.Keys[partition] = nil
		}
	}
	return w
}

// resolveAbsenceTokens asks the leaders about the absent keys that the first n jobs have watched.
func (b *batch) resolveAbsenceTokens(n int) {
	var tokens []*request.Check
	for _, j := range b.taken[:n] {
		for i := range j.request.Checks {
			if check := &j.request.Checks[i]; check.Version >= request.FirstAbsenceToken {
				tokens = append(tokens, check)
			}
		}
	}
	_ = b.ws.view.ResolveAbsenceTokens(tokens) // a ticket that remains matches no version, so its EXEC does nothing
}

// deferBlockedJobs gives a pause to those of the first n jobs that cannot run now. It moves the others to the front,
// and returns their number. refused may be nil.
func (b *batch) deferBlockedJobs(n int, refused *remote.Refusal) (runnable int) {
	view := b.ws.view
	if view.Slots == nil || !view.HasStalls() && (refused == nil || refused.Empty()) {
		return n
	}
	var aside jobSet
	var retry *remote.Delay
	return b.moveToFront(n, func(j *job) bool {
		switch {
		case j.outcome.isFinal():
			return true
		case j.delayIfStalled(view):
		case refused != nil && j.isRefused(view, refused):
			if retry == nil {
				retry = b.ws.runner.remote.NewDelay(retryDelay)
			}
			j.delay = retry
			j.refusals++
			j.slow = j.slow || j.refusals >= maxRefusals
		case !aside.precedes(j):
			return true
		}
		aside.add(j, false)
		return false
	})
}

// partitions yields the partitions that a job will probably need, with repetitions.
func (j *job) partitions(slots *ring.Table) iter.Seq[int] {
	return func(yield func(int) bool) {
		for key := range j.expectedKeys {
			if !yield(slots.Of(key)) {
				return
			}
		}
		for partition := 0; j.listsKeys && partition < slots.Len(); partition++ {
			if !yield(partition) {
				return
			}
		}
		if j.key.After != 0 && !yield(int(j.request.Frame.AfterPartition)) {
			return
		}
		if j.scope == Coordinated { // no batch begins before its FENCE
			yield(0)
		}
	}
}

// delayIfStalled reports whether a job needs a partition that does not answer, and gives it the pause of that.
func (j *job) delayIfStalled(view *clusterView) bool {
	if !view.HasStalls() {
		return false
	}
	for partition := range j.partitions(view.Slots) {
		if delay := view.DelayOf(partition); delay != nil {
			j.timeouts++
			j.delay = delay
			j.deadlineIsNear = !j.deadline.IsZero() && time.Until(j.deadline) < 2*remote.MaxDelay
			return true
		}
	}
	return false
}

// isRefused reports whether other jobs have reserved what a job needs.
func (j *job) isRefused(view *clusterView, refused *remote.Refusal) bool {
	for key := range j.expectedKeys {
		if refused.Keys[string(key)] || refused.Partitions[view.Slots.Of(key)] {
			return true
		}
	}
	return j.listsKeys && !refused.Empty()
}
