package session

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/top"
)

// Meter counts and times a session's commands for the statistics, SLOWLOG and traces. To avoid
// reading the clock for every command, it times whole batches, where a batch is the commands
// executed from one piece of input, and divides the time among them.
//
// If the replies must wait for the write-ahead log to be synced, the commands are counted only when
// the replies are sent. See lateCalls.
type Meter struct {
	session *Session
	Batch   metrics.CommandTally
	Subject Subject // scripts and keys of the current batch
	Counts  *metrics.LoopCounters
	// Traffic counts the connection itself, its bytes and its native operations. It differs from
	// Counts when the peer is a forwarding node, because that node has already counted them.
	Traffic *metrics.LoopCounters
	Parent  *metrics.Parent // the client's trace for these commands, or nil
	// Waited is how long the current commands waited for their read barriers, which confirm that
	// the node's data is recent enough to read. It is included in their latency.
	Waited time.Duration

	pipeline *slowPipeline // nil until the first slow request
	account  top.Account   // see Usage
}

// slowPipeline describes the session's most recent slow log entry, so that requests that were
// pipelined behind the slow request can be merged into the same entry. For example, if 100 GETs
// wait behind one slow script, all 101 requests are slow, and separate entries would push the
// script out of the log.
//
// A request.Runs records how many times a request was executed and for how long. The rest of its
// duration was spent waiting.
type slowPipeline struct {
	id           int64
	began, ended time.Time // start and end of the entry's first request
	// runs describes how that request was executed. Requests that were forwarded together have the
	// same value.
	runs request.Runs
}

// continuesPipeline reports whether a request was slow only because it was delayed along with the
// session's previous slow request.
func (m *Meter) continuesPipeline(c *metrics.LoggedCommand, runs request.Runs) bool {
	p := m.pipeline
	logsEverything := m.session.Shared.Stats.SlowLimit() == 0
	if p == nil || logsEverything || !c.Began.Before(p.ended) {
		return false
	}
	// The native binary protocol (unordered) multiplexes independent callers on one connection, so
	// only requests that arrived together count.
	if m.session.unordered && c.Began.Sub(p.began).Abs() > sameArrivalWindow {
		return false
	}
	// A request that was slow in its own execution, separately from the previous one, gets its own
	// entry.
	ranSlowly := !c.Waited && runs != p.runs
	return !ranSlowly
}

// sameArrivalWindow is the maximum difference between the start times of requests that are
// considered to have arrived in the same read.
const sameArrivalWindow = time.Millisecond

// SetParent sets the client's trace for the following commands. nil ends it.
func (m *Meter) SetParent(parent *metrics.Parent) { m.Parent = parent }

// NoteBarrierWait adds the wait for a read barrier to the latency of the current commands.
func (m *Meter) NoteBarrierWait(d time.Duration) { m.Waited = d }

// BeginBatch starts a batch of commands.
func (m *Meter) BeginBatch() {
	m.Batch.Begin()
	m.Batch.Usage = m.Usage()
	m.Subject.Reset()
}

// EndBatch finishes the current batch of commands and adds it to the counters. The batch holds one
// metrics.Run for each distinct command, with its numbers of calls and errors.
func (m *Meter) EndBatch() {
	var perCall time.Duration
	if runs := m.Batch.Runs(); len(runs) > 0 {
		took := time.Since(m.Batch.Began)
		perCall = m.Batch.PerCommand(took) + m.Waited
		took += m.Waited
		m.deferCounting(runs, perCall, took)
		if stats := &m.session.Shared.Stats; took > min(metrics.SlowAfter, stats.SlowLimit()) || stats.tracer != nil {
			m.noteBatch(runs, took)
		}
	}
	m.Batch.End(m.Counts, perCall)
}

// trace emits a span for commands that have just finished.
func (m *Meter) trace(c metrics.Traced) {
	c.Client = m.session.RemoteAddr.Addr()
	m.session.Shared.Stats.tracer.Trace(c)
}

// ServesClient reports whether the session belongs to a real client, as opposed to the console or a
// forwarding node.
func (m *Meter) ServesClient() bool { return m.Traffic.Counters == &m.session.Shared.Stats.Counters }

// describe returns the slow log entry for a number of calls. Bundles, and requests that other nodes
// have forwarded, are counted as "native.COMMAND", so describe prefers the name of the wrapped
// request.
func (m *Meter) describe(subject *Subject, name string, calls uint64) metrics.LoggedCommand {
	if m.session.unordered && calls == 1 {
		name = cmp.Or(subject.innerName(), name)
	}
	return subject.Describe(name)
}

// RestrictSlowRequest removes from r the keys that user may not see. It replaces r.Keys with a new
// slice, because the original is shared.
func RestrictSlowRequest(r *wire.SlowRequest, user *auth.User) {
	r.Keys = slices.DeleteFunc(slices.Clone(r.Keys), func(key wire.SlowKey) bool {
		// A pattern such as "*:public" could match the truncated key without matching the full key.
		if key.Cut {
			return !user.MayOnPrefix(auth.SlowLog, key.Stored)
		}
		return !user.SeesKey(key.Stored)
	})
}

// TimesEach reports whether the session's commands are timed individually rather than per batch.
// Native protocol commands never are.
func (m *Meter) TimesEach() bool {
	return !m.session.unordered && m.session.Shared.Live.Current().MeasuresEach()
}

// traceCommand is the name of VEGA TRACE, which does not get a span of its own.
const traceCommand = "vega|trace"

// noteBatch traces a batch of commands, and adds it to the slow log if it was slow.
func (m *Meter) noteBatch(runs []metrics.Run, took time.Duration) {
	s := m.session
	var names []string
	var calls uint64
	failed := false
	for _, run := range runs {
		name := run.Command.Name()
		if run.Calls == 0 || name == traceCommand { // counted later, or does no work
			continue
		}
		names = append(names, name)
		calls += run.Calls
		failed = failed || run.Errors > 0
	}
	if len(names) == 0 {
		return
	}
	name := strings.Join(names, " ")
	if took > s.Shared.Stats.SlowLimit() && !m.TimesEach() {
		c := m.describe(&m.Subject, name, m.Batch.Calls())
		s.Shared.Stats.NoteSlow(s, c, took, request.Runs{Count: 1, Time: took - m.Waited})
	}
	if s.Shared.Stats.tracer.ShouldTrace(m.Parent, calls, took) {
		m.trace(metrics.Traced{Name: name, Calls: calls, Took: took, Failed: failed, Parent: m.Parent})
	}
}

// lateCalls describes calls to one command that have been executed, but whose replies are waiting
// for the log to be synced. They are counted late so that their latency includes the wait. This
// happens only with the fsync setting "always", since no other policy makes replies wait for the
// disk.
type lateCalls struct {
	metrics.Run
	pos     uint64        // log position that the replies are waiting for
	perCall time.Duration // execution time per call
	done    time.Time     // when execution finished
	// parent is the trace that the calls belong to.
	parent *metrics.Parent

	// The first lateCalls in a batch also describes the batch as a whole, for the slow log.
	batchRuns int // number of lateCalls in the batch; 0 in all but the first
	batchTime time.Duration
	subject   Subject
}

// deferCounting moves the calls whose replies must wait for the log out of the current batch, so
// that they are counted when the replies are sent. s.Gate holds such replies back until Safe
// reports that the log is synced up to Gate.Until. RESP replies stay in order, so a single waiting
// reply delays the entire batch.
func (m *Meter) deferCounting(runs []metrics.Run, perCall, took time.Duration) {
	s := m.session
	if s.Shared.Durability != wire.DurabilityAlways || s.Shared.Local.Safe(s.Gate.Until) {
		return
	}
	now := time.Now()
	first := len(s.Gate.late)
	for i := range runs {
		if r := &runs[i]; r.Calls > 0 && (r.Late || !s.unordered) {
			calls := lateCalls{Run: *r, pos: s.Gate.Until, perCall: perCall, done: now, parent: m.Parent}
			s.Gate.late = append(s.Gate.late, calls)
			r.Calls = 0
			r.Errors = 0
		}
	}
	if batch := s.Gate.late[first:]; len(batch) > 0 {
		batch[0].batchRuns = len(batch)
		batch[0].batchTime = took
		batch[0].subject = m.Subject
	}
}

// noteLateBatch adds a slow log entry for a batch of commands whose replies had to wait for a log
// sync.
func (m *Meter) noteLateBatch(batch []lateCalls, waited time.Duration) {
	var names []string
	var calls uint64
	for i := range batch {
		names = append(names, batch[i].Command.Name())
		calls += batch[i].Calls
	}
	ran := batch[0].batchTime
	c := m.describe(&batch[0].subject, strings.Join(names, " "), calls)
	m.session.Shared.Stats.NoteSlow(m.session, c, ran+waited, request.Runs{Count: 1, Time: ran})
}

// countLate counts the deferred calls whose replies may now be sent.
func (m *Meter) countLate() {
	s := m.session
	g := &s.Gate
	n := 0
	now := time.Now()
	for ; n < len(g.late) && s.Shared.Local.Safe(g.late[n].pos); n++ {
		l := &g.late[n]
		syncWait := now.Sub(l.done)
		took := l.perCall + syncWait
		if l.batchRuns > 0 && l.batchTime+syncWait > s.Shared.Stats.SlowLimit() && !m.TimesEach() {
			m.noteLateBatch(g.late[n:n+l.batchRuns], syncWait)
		}
		if l.Command.Name() != traceCommand && s.Shared.Stats.tracer.ShouldTrace(l.parent, l.Calls, took) {
			m.trace(metrics.Traced{
				Name:   l.Command.Name(),
				Calls:  l.Calls,
				Took:   took,
				Synced: syncWait,
				Failed: l.Errors > 0,
				Parent: l.parent,
			})
		}
		l.Command.Add(l.Calls, took)
		l.Command.Fail(l.Errors)
		m.Usage().Count(l.Command, l.Calls, l.Errors, took)
	}
	g.late = append(g.late[:0], g.late[n:]...)
	if len(g.late) == 0 && cap(g.late) > maxIdleDelayedCap {
		g.late = nil
	}
}
