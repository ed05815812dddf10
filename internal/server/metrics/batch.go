package metrics

import (
	"time"
)

// Batch counts the commands of one pipelined batch and measures the time of the whole batch. Updating
// shared counters and reading the clock for every command would cost as much as the command.
// One goroutine at a time may use it.
type Batch struct {
	Began   time.Time // zero between batches
	runs    [batchRuns]Run
	n       int
	calls   uint64
	lastRun *Run

	// Keys that the reads have found, and not found.
	Hits, Misses uint64
}

// Run counts one command in a batch.
type Run struct {
	Command       *Calls
	Calls, Errors uint64
	Late          bool // native protocol: a reply waits for the log
}

const batchRuns = 8 // number of different commands in a batch before the counters are written

// Begin starts a batch.
func (b *Batch) Begin() {
	b.Began = time.Now()
}

// Calls returns the number of commands in the batch so far.
func (b *Batch) Calls() uint64 { return b.calls }

// Arrival returns when the current request has arrived: at the start of its batch, or now if it is
// not part of one.
func (b *Batch) Arrival() time.Time {
	if b.Began.IsZero() {
		return time.Now()
	}
	return b.Began
}

// Count counts one call of a command.
func (b *Batch) Count(st *Calls) {
	b.calls++
	if b.lastRun != nil && b.lastRun.Command == st {
		b.lastRun.Calls++
		return
	}
	b.find(st).Calls++
}

func (b *Batch) find(st *Calls) *Run {
	for i := range b.runs[:b.n] {
		if b.runs[i].Command == st {
			b.lastRun = &b.runs[i]
			return b.lastRun
		}
	}
	if b.n == batchRuns {
		b.flush(b.Each(time.Since(b.Began)))
	}
	b.runs[b.n] = Run{Command: st}
	b.lastRun = &b.runs[b.n]
	b.n++
	return b.lastRun
}

func (b *Batch) flush(each time.Duration) {
	for i := range b.runs[:b.n] {
		r := &b.runs[i]
		if r.Calls > 0 {
			r.Command.Add(r.Calls, each)
		}
		if r.Errors > 0 {
			r.Command.Fail(r.Errors)
		}
	}
	b.n = 0
	b.lastRun = nil
}

// Fail counts an error reply of a command.
func (b *Batch) Fail(st *Calls) { b.find(st).Errors++ }

// MarkLate records that a reply of the command that was counted last waits for the log.
func (b *Batch) MarkLate() {
	if b.lastRun != nil {
		b.lastRun.Late = true
	}
}

// Runs returns the counts that End will add. The caller may set some to zero, to add them later.
func (b *Batch) Runs() []Run { return b.runs[:b.n] }

// Each returns the share of one command in the duration of the batch.
func (b *Batch) Each(took time.Duration) time.Duration {
	return took / time.Duration(max(b.calls, 1))
}

// End adds the batch to the counters. each is the latency of one command.
func (b *Batch) End(c *Counters, each time.Duration) {
	b.flush(each)
	b.calls = 0
	b.Began = time.Time{}
	b.EndReads(c)
}

// EndReads adds only the hits and misses to the counters.
func (b *Batch) EndReads(c *Counters) {
	if b.Hits > 0 {
		c.Hits.Add(b.Hits)
	}
	if b.Misses > 0 {
		c.Misses.Add(b.Misses)
	}
	b.Hits = 0
	b.Misses = 0
}
