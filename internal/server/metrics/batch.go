package metrics

import (
	"time"
)

// CommandTally accumulates the statistics for one batch of pipelined commands, and adds them to the
// shared counters when the batch ends. It times the batch as a whole, because updating shared
// counters and reading the clock for every command would be as expensive as executing the command.
//
// A CommandTally can be reused after End. It is not safe for concurrent use.
type CommandTally struct {
	Began   time.Time // start of the current batch; zero between batches
	runs    [batchRuns]Run
	n       int
	calls   uint64
	lastRun *Run

	// Usage also receives the counts. It is nil unless the connection is being measured.
	Usage *Usage
	// Hits and Misses count the keys that reads did and did not find.
	Hits, Misses uint64
}

// Run holds the counts for all calls of one command within a batch.
type Run struct {
	Command       *Calls
	Calls, Errors uint64
	// Late is set if one of the replies is being held until the write-ahead log is synced. Only the
	// native protocol uses it.
	Late bool
}

// batchRuns is the number of distinct commands that a CommandTally can track. If a batch contains
// more, the counts are flushed to the shared counters early.
const batchRuns = 8

// Begin records the start time of a new batch.
func (b *CommandTally) Begin() {
	b.Began = time.Now()
}

// Calls returns the number of commands in the batch so far.
func (b *CommandTally) Calls() uint64 { return b.calls }

// Arrival returns the arrival time of the current request. This is the start of the batch, or the
// current time if no batch is in progress.
func (b *CommandTally) Arrival() time.Time {
	if b.Began.IsZero() {
		return time.Now()
	}
	return b.Began
}

// Count records one call of the command whose shared counters are st.
func (b *CommandTally) Count(st *Calls) {
	b.calls++
	// Pipelines often repeat one command, so check the most recent Run before searching.
	if b.lastRun != nil && b.lastRun.Command == st {
		b.lastRun.Calls++
		return
	}
	b.find(st).Calls++
}

// find returns the Run for st, creating it if necessary.
func (b *CommandTally) find(st *Calls) *Run {
	for i := range b.runs[:b.n] {
		if b.runs[i].Command == st {
			b.lastRun = &b.runs[i]
			return b.lastRun
		}
	}
	if b.n == batchRuns {
		b.flush(b.PerCommand(time.Since(b.Began)))
	}
	b.runs[b.n] = Run{Command: st}
	b.lastRun = &b.runs[b.n]
	b.n++
	return b.lastRun
}

// flush moves the accumulated counts to the shared counters, recording the same latency for every
// call.
func (b *CommandTally) flush(latency time.Duration) {
	for i := range b.runs[:b.n] {
		r := &b.runs[i]
		if r.Calls > 0 {
			r.Command.Add(r.Calls, latency)
		}
		if r.Errors > 0 {
			r.Command.Fail(r.Errors)
		}
		b.Usage.Count(r.Command, r.Calls, r.Errors, latency)
	}
	b.n = 0
	b.lastRun = nil
}

// Fail records an error reply for the command whose shared counters are st.
func (b *CommandTally) Fail(st *Calls) { b.find(st).Errors++ }

// MarkLate records that the reply to the most recently counted command is waiting for the log.
func (b *CommandTally) MarkLate() {
	if b.lastRun != nil {
		b.lastRun.Late = true
	}
}

// Runs returns the counts that End will add to the shared counters. The caller may zero some of
// them in order to add them itself later.
func (b *CommandTally) Runs() []Run { return b.runs[:b.n] }

// PerCommand returns the average time per command, given the elapsed time of the whole batch.
func (b *CommandTally) PerCommand(elapsed time.Duration) time.Duration {
	return elapsed / time.Duration(max(b.calls, 1))
}

// End finishes the batch and adds its counts to the shared counters. Every call is recorded with
// the given latency.
func (b *CommandTally) End(c *LoopCounters, latency time.Duration) {
	b.flush(latency)
	b.calls = 0
	b.Began = time.Time{}
	b.EndReads(c)
}

// EndReads adds only the hits and misses to c, and resets them.
func (b *CommandTally) EndReads(c *LoopCounters) {
	if b.Hits > 0 {
		c.Hits.Add(b.Hits)
	}
	if b.Misses > 0 {
		c.Misses.Add(b.Misses)
	}
	b.Hits = 0
	b.Misses = 0
}
