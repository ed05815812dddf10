package optimistic

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// SHORTCUT. On the plain path, a lane waits for each commit before it runs the next batch. In a cluster that is a
// Raft round, so the lane proposes the entry and runs the next batch immediately. This saves 20 to 30 % of the CPU,
// and more time on slow disks. The plain path gives the same result.
//
// The next batch must see the writes of the batches in flight, and must not take effect without them. Ordinary
// checks of versions ensure both, because the version of a key is the index of the entry that has changed it:
//
//	index 7  [check n: 3]            [INCR n] [DEL lock]
//	index 9  [check n: 7] [lock: 0]  [SET lock me]
//
//   - The copies that a batch has changed stay in the copySet until its entry is applied.
//   - The next batch begins when Raft has given that entry its index, and is accepted only in the same term. In a
//     later term, the index may belong to the entry of another leader.
//   - The next entry checks a key that has this index as its version: the guard key, here n. It does so even if
//     its own jobs do not use the key. The check of lock is not enough, because another client may have deleted
//     that key. So an entry fails if the one before it has failed, for whatever reason.
//   - A batch that has only read or deleted leaves no guard key. The next batch waits for its outcome.
//   - But nothing depends on a batch that has only stored replies, such as "the queue is empty", unless the lane
//     must keep the order of its jobs. The order of a stream is in the entries: command.Session.After.
//
// In every unusual case, the lane first waits for all batches in flight (drain) and takes the plain path: after a
// conflict, for a slow script, for a reservation, and for a batch that needs no entry. See docs/decisions/0056.

const (
	// maxInFlight limits the batches in flight of one lane. With more of them, each would have fewer jobs, and
	// the fixed cost of a commit would count more.
	maxInFlight = 8
	// maxInFlightBytes limits the memory of these batches. When they have reached it, the next batch waits.
	maxInFlightBytes = 4 << 20
)

// pipeline has the batches of a lane that are in flight: proposed to Raft, but not applied yet. Only the
// goroutine that serves the lane uses it.
type pipeline struct {
	runner    *Runner
	partition *partition.Partition // of all batches in flight

	// Batches are numbered from 0. Those with the numbers from ended to proposed-1 are in flight.
	ended, proposed uint64
	inFlight        [maxInFlight]inFlightBatch
	bytes           int // of the batches in flight
	// dependOn is the number of the newest batch on which later ones depend, plus one. 0 means that there is
	// none.
	dependOn uint64
	// grown is how much the copies have grown since the pipeline was last empty. It counts towards
	// maxInFlightBytes, so that the pipeline drains now and then. Otherwise the copy of a busy collection would
	// live forever, and share fewer and fewer nodes with its original.
	grown int
	// changed has the keys whose copies are newer than the node's tables, each with the number of the
	// last batch that has changed it. It may also have keys of batches that have ended.
	changed map[string]uint64

	// failed is set from the failure of a batch until takeBack. returned are the jobs that must run again.
	failed   bool
	returned []*job

	// signal wakes the lane's goroutine when a batch has its outcome, or when the lane has a new job. While
	// wantsIndex is set, it also does when a batch has got its index.
	signal     chan struct{}
	wantsIndex atomic.Bool
}

// inFlightBatch is a batch whose entry is proposed. It implements partition.OrderedWaiter.
type inFlightBatch struct {
	pipeline *pipeline
	jobs     []*job
	position uint64
	bytes    int
	guardKey usedKey // has no version; its Partition is nil if the batch has no guard key
	onlyTerm uint64

	// The node's goroutines write these fields. They write an atomic field last, which makes the others visible.
	outcome  [1]commitOutcome
	err      error
	term     uint64
	index    atomic.Uint64
	complete atomic.Bool
}

var _ partition.OrderedWaiter = (*inFlightBatch)(nil)

func (p *pipeline) init(e *Runner) {
	p.runner = e
	p.changed = map[string]uint64{}
	p.signal = make(chan struct{}, 1)
}

func (p *pipeline) numbered(number uint64) *inFlightBatch { return &p.inFlight[number%maxInFlight] }

func (p *pipeline) empty() bool { return p.ended == p.proposed }

// newest returns the batch that was proposed last. The pipeline must not be empty.
func (p *pipeline) newest() *inFlightBatch { return p.numbered(p.proposed - 1) }

// dependency returns the batch in flight without which the next one must not take effect, or nil.
func (p *pipeline) dependency() *inFlightBatch {
	if p.dependOn <= p.ended {
		return nil
	}
	return p.numbered(p.dependOn - 1)
}

// changesKey reports whether a batch in flight has changed a key.
func (p *pipeline) changesKey(key string) bool {
	number, ok := p.changed[key]
	return ok && number >= p.ended
}

// acceptsBatch reports whether another batch may follow as soon as the newest one has its index.
func (p *pipeline) acceptsBatch() bool {
	before := p.dependency()
	guarded := before == nil || before.guardKey.Partition != nil
	return guarded && p.proposed-p.ended < maxInFlight && p.bytes+p.grown < maxInFlightBytes
}

// awaitJobs answers batches as they end, until the lane has jobs that can follow those in flight. It
// returns false when none is in flight any more.
func (p *pipeline) awaitJobs(l *lane) bool {
	defer p.wantsIndex.Store(false)
	for p.collect(); !p.empty(); p.collect() {
		// If other lanes wait for an idle batch, this lane takes no new jobs, and so returns its batch soon.
		if !p.failed && p.acceptsBatch() && p.runner.lanes.starved.Load() == 0 && l.hasRunnableOrWakes(p) {
			p.wantsIndex.Store(true)
			if p.newest().index.Load() != 0 {
				return true
			}
		}
		<-p.signal
	}
	return false
}

// drain waits for all batches in flight, and reports whether they have taken effect. If one has failed, the
// copies are useless, and no job may commit before the jobs that takeBack returns.
func (p *pipeline) drain() bool {
	for p.collect(); !p.empty(); p.collect() {
		<-p.signal // the node always answers, even when it stops
	}
	return !p.failed
}

// takeBack returns the jobs of the failed batches, in their order. If a batch has failed, the pipeline must be
// empty.
func (p *pipeline) takeBack() []*job {
	jobs := p.returned
	p.returned = nil
	p.failed = false
	return jobs
}

// collect ends the oldest batches, as far as they have their outcomes.
func (p *pipeline) collect() {
	for !p.empty() && p.numbered(p.ended).complete.Load() {
		f := p.numbered(p.ended)
		p.end(f)
		p.bytes -= f.bytes
		p.ended++
		clear(f.jobs)
	}
}

// end answers the jobs of a batch, or keeps them for another attempt if they were certainly not executed.
func (p *pipeline) end(f *inFlightBatch) {
	e := p.runner
	first := !p.failed
	p.failed = p.failed || f.err != nil
	switch {
	case f.err == nil:
		setOutcomes(f.jobs, outcomeStored)
	case !errors.Is(f.err, partition.ErrUnknownOutcome) && !errors.Is(f.err, wal.ErrClosed):
		if first { // later batches have failed only because this one has
			e.prepareRerun(f.jobs, f.err)
		}
		p.returned = append(p.returned, f.jobs...)
		return
	}
	e.endJobs(f.jobs, f.outcome[:], f.position, f.err)
	for _, j := range f.jobs {
		e.lanes.answer(j)
	}
}

// prepareRerun makes the next attempt of jobs take the plain path, where batch.runAttempts handles all errors.
func (e *Runner) prepareRerun(jobs []*job, err error) {
	conflict := errors.Is(err, errConflict) && !e.answerRepeated(jobs)
	for _, j := range jobs {
		j.awaitsCommit = true
		if conflict {
			j.conflicts++
		}
	}
}

// propose passes the entry of a batch to Raft. If it returns false, nothing was proposed.
func (p *pipeline) propose(c *partitionCommitter) bool {
	b := c.batch
	ws := c.ws
	f := p.numbered(p.proposed)
	*f = inFlightBatch{pipeline: p, jobs: f.jobs[:0]}
	f.outcome[0].partition = c.partition
	if p.empty() {
		p.grown = 0
	} else {
		f.onlyTerm = p.newest().term
	}
	if before := p.dependency(); before != nil {
		b.checkGuardKey(before.guardKey, before.index.Load())
	}
	s := dataset.Submission{Now: p.runner.Node.Now(), Parts: c.entries([]*partition.Partition{c.partition}, true)}
	s.Parts[0].Sink = f
	if _, err := p.runner.Commit(&s); err != nil {
		return false
	}

	c.partition.CountJobs(len(b.jobs))
	f.jobs = append(f.jobs, b.jobs...)
	f.position = b.position
	f.bytes = ws.memory.bytes
	guardKey, changes := b.noteChanges(p.changed, p.proposed)
	f.guardKey = guardKey
	if changes || slices.ContainsFunc(b.jobs, func(j *job) bool { return j.request.Ordered() }) {
		p.dependOn = p.proposed + 1
	}
	p.partition = c.partition
	p.bytes += f.bytes
	p.grown += ws.memory.grown
	p.proposed++
	return true
}

func (p *pipeline) wake() {
	select {
	case p.signal <- struct{}{}:
	default: // a signal is pending already
	}
}

// OnlyInTerm implements partition.OrderedWaiter.
func (f *inFlightBatch) OnlyInTerm() uint64 { return f.onlyTerm }

// Appended implements partition.OrderedWaiter.
func (f *inFlightBatch) Appended(index, term uint64) {
	p := f.pipeline
	f.term = term
	f.index.Store(index)
	if p.wantsIndex.Load() {
		p.wake()
	}
}

// Result implements partition.Waiter.
func (f *inFlightBatch) Result(i int, r *command.Result) { f.outcome[0].Result(i, r) }

// Done implements partition.Waiter.
func (f *inFlightBatch) Done() { f.Failed(f.outcome[0].err()) }

// Failed implements partition.Waiter.
func (f *inFlightBatch) Failed(err error) {
	p := f.pipeline // f may be used again as soon as it is complete
	f.err = err
	f.complete.Store(true)
	p.wake()
}

// checkGuardKey makes sure that the entry checks a key whose version is the index of the entry before it.
func (c *copySet) checkGuardKey(guardKey usedKey, index uint64) {
	for i := range c.used {
		if c.used[i].inFlight && c.used[i].version == index {
			return
		}
	}
	guardKey.version = index
	c.used = append(c.used, guardKey)
}

// noteChanges adds the keys that the jobs have changed to a map, with the number of their batch. It returns the
// guard key, which is the changed key that expires last, and whether any key was changed.
func (c *copySet) noteChanges(changed map[string]uint64, number uint64) (guardKey usedKey, changes bool) {
	var until uint64
	for i := range c.used {
		k := &c.used[i]
		e := &c.ws.entry
		if !k.written {
			continue
		}
		found := c.lookUp([]byte(k.key), e)
		unchanged := found && e.Version <= c.unwritten
		stillAbsent := !found && k.version == 0
		if unchanged || stillAbsent {
			continue
		}
		changed[k.key] = number
		changes = true
		// A key that never expires has the ExpireAt 0, which becomes the highest number here.
		if expiry := uint64(e.ExpireAt - 1); found && expiry >= until {
			guardKey = usedKey{key: k.key, KeyLocation: k.KeyLocation}
			until = expiry
		}
	}
	return guardKey, changes
}
