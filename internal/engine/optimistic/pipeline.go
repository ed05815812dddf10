package optimistic

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// In a cluster, a lane proposes the entry of a batch and runs the next batch at once. That one must
// see the writes of the batches in flight, and must not take effect without them. Ordinary checks of
// versions ensure both, because the version of a key is the index of the entry that has changed it:
//
//	index 7  [check n: 3]            [INCR n] [DEL lock]
//	index 9  [check n: 7] [lock: 0]  [SET lock me]
//
//   - The copies that a batch has changed stay in the workspace until its entry is applied.
//   - The next batch begins when Raft has given that entry its index, and is accepted only in the same
//     term. In a later term, the index may belong to the entry of another leader.
//   - The next entry checks a key that has this index as its version: the witness, here n. It does so
//     also if its own jobs do not use the key. The check of lock would not do: somebody else may have
//     deleted it. So an entry fails if the one before it has failed, for whatever reason.
//   - A batch that has only read or deleted leaves no witness. The next batch waits for its outcome.
//   - But nothing depends on a batch that has only stored replies, such as "the queue is empty", unless
//     the lane must keep the order of its jobs. The order of a stream is in the entries: command.Session.After.
//
// Everything unusual first waits for all batches in flight (drain): a conflict, a slow script, a
// reservation, and a batch that needs no entry. See docs/decisions/0056.

const (
	// maxInFlight limits the batches in flight of one lane. More of them mean smaller commits.
	maxInFlight = 8
	// maxInFlightBytes is the memory of these batches from which on the next one waits.
	maxInFlightBytes = 4 << 20
)

// pipeline has the batches in flight of a workspace. Only the workspace's goroutine uses it.
type pipeline struct {
	runner    *Runner
	partition *partition.Partition // of all batches in flight

	// Batches are numbered from 0. Those from ended to proposed-1 are in flight.
	ended, proposed uint64
	inFlight        [maxInFlight]inFlightBatch
	bytes           int // of the batches in flight
	// dependOn is one more than the number of the newest batch on which later ones depend; 0: none.
	dependOn uint64
	// grown is what the copies have grown by since the pipeline was empty. The copy of a busy collection
	// never ends otherwise, and shares ever fewer nodes with its original.
	grown int
	// changed has the keys whose copies are newer than the node's tables, each with the number of the
	// last batch that has changed it. It may also have keys of batches that have ended.
	changed map[string]uint64

	// failed is set from the failure of a batch until takeBack. returned are the jobs that must run again.
	failed   bool
	returned []*job

	// signal wakes the goroutine: a batch has its outcome, or the lane has a new job. With wantsIndex, it
	// also tells that a batch has its index.
	signal     chan struct{}
	wantsIndex atomic.Bool
}

// inFlightBatch is a batch whose entry is proposed. It implements partition.OrderedWaiter.
type inFlightBatch struct {
	pipeline *pipeline
	jobs     []*job
	messages []dataset.Message
	position uint64
	bytes    int
	chainKey usedKey // without its version; Partition is nil if there is none
	onlyTerm uint64

	// The node's goroutines write these. The atomic fields come last, and publish the others.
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

// newest returns the batch that was proposed last. The pipeline is not empty.
func (p *pipeline) newest() *inFlightBatch { return p.numbered(p.proposed - 1) }

// dependency returns the batch in flight with which the next one must fail; nil: none.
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
	chained := before == nil || before.chainKey.Partition != nil || mutant.On(mutant.UnchainedBatch)
	return chained && p.proposed-p.ended < maxInFlight && p.bytes+p.grown < maxInFlightBytes
}

// awaitJobs answers batches as they end, until the lane has jobs that can follow those in flight. It
// returns false when none is in flight any more.
func (p *pipeline) awaitJobs(l *lane) bool {
	defer p.wantsIndex.Store(false)
	for p.collect(); !p.empty(); p.collect() {
		// Other lanes get their turn if there are too few workspaces.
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

// drain waits for all batches in flight, and reports whether they have taken effect. If not, the copies
// are of no use, and no job may commit before those of takeBack.
func (p *pipeline) drain() bool {
	for p.collect(); !p.empty(); p.collect() {
		<-p.signal // the node always answers, also when it stops
	}
	return !p.failed
}

// takeBack returns the jobs of failed batches, in their order. The pipeline is empty, or none has failed.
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
		clear(f.messages)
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
		e.publish(f.messages, f.position)
	case !errors.Is(f.err, partition.ErrUnknownOutcome) && !errors.Is(f.err, wal.ErrClosed):
		if first { // the others have only failed with it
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

// prepareRerun lets the next attempt of jobs wait for its commit, where batch.execute handles all errors.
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
func (p *pipeline) propose(c *localCommitter) bool {
	b, ws := c.batch, c.ws
	f := p.numbered(p.proposed)
	*f = inFlightBatch{pipeline: p, jobs: f.jobs[:0], messages: f.messages[:0]}
	f.outcome[0].partition = c.partition
	if p.empty() {
		p.grown = 0
	} else {
		f.onlyTerm = p.newest().term
	}
	if before := p.dependency(); before != nil && !mutant.On(mutant.UnchainedBatch) {
		b.checkChainKey(before.chainKey, before.index.Load())
	}
	if mutant.On(mutant.PredictedIndex) { // bug: other entries may be on their way, too
		f.index.Store(p.runner.Node.Applied(c.partition) + 1 + p.proposed - p.ended)
	}
	s := c.submission()
	s.Parts[0].Sink = f
	if _, err := p.runner.Commit(&s); err != nil {
		return false
	}

	c.partition.CountJobs(len(b.jobs))
	f.jobs = append(f.jobs, b.jobs...)
	f.messages = append(f.messages, ws.messages...)
	f.position = b.position
	f.bytes = ws.memory.bytes
	chainKey, changes := b.noteChanges(p.changed, p.proposed)
	f.chainKey = chainKey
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
	default: // it will wake up anyway
	}
}

// OnlyInTerm implements partition.OrderedWaiter.
func (f *inFlightBatch) OnlyInTerm() uint64 { return f.onlyTerm }

// Appended implements partition.OrderedWaiter.
func (f *inFlightBatch) Appended(index, term uint64) {
	if mutant.On(mutant.PredictedIndex) {
		return
	}
	p := f.pipeline
	f.term = term
	f.index.Store(index)
	if p.wantsIndex.Load() {
		p.wake()
	}
}

// Result implements partition.Waiter.
func (f *inFlightBatch) Result(i int, r *command.Result) { f.outcome[0].Result(i, r) }

// Later implements partition.Waiter.
func (f *inFlightBatch) Later() bool { return true }

// Done implements partition.Waiter.
func (f *inFlightBatch) Done() { f.Failed(f.outcome[0].err()) }

// Failed implements partition.Waiter.
func (f *inFlightBatch) Failed(err error) {
	p := f.pipeline // f may be used again as soon as it is complete
	f.err = err
	f.complete.Store(true)
	p.wake()
}

// checkChainKey makes sure that the entry checks a key whose version is the index of the entry before it.
func (c *copySet) checkChainKey(chainKey usedKey, index uint64) {
	for i := range c.used {
		if c.used[i].inFlight && c.used[i].version == index {
			return
		}
	}
	chainKey.version = index
	c.used = append(c.used, chainKey)
}

// noteChanges adds the keys that the jobs have changed to a map, with the number of their batch. It
// returns the key that will be a witness for the longest time, and whether any key was changed.
func (c *copySet) noteChanges(changed map[string]uint64, number uint64) (chainKey usedKey, changes bool) {
	var until uint64
	for i := range c.used {
		k, e := &c.used[i], &c.ws.entry
		if !k.written {
			continue
		}
		_, _, found := c.lookUp([]byte(k.key), e)
		if found && e.Version <= c.unwritten || !found && k.version == 0 {
			continue
		}
		changed[k.key] = number
		changes = true
		if expiry := uint64(e.ExpireAt - 1); found && expiry >= until { // never is the highest number
			chainKey = usedKey{key: k.key, KeyLocation: k.KeyLocation}
			until = expiry
		}
	}
	return chainKey, changes
}
