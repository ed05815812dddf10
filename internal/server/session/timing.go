package session

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/otlp"
)

// Meter counts and times the commands of a session, for the statistics, SLOWLOG and traces.
type Meter struct {
	session *Session
	Batch   metrics.Batch
	Subject Subject // of the batch
	Counts  *metrics.Counters
	// Traffic counts the connection, its bytes and its native operations. It differs from Counts if
	// another node forwards requests, because that node has counted them.
	Traffic *metrics.Counters
	Parent  *otlp.Parent // trace of the client that the commands belong to; nil: none
	// Waited is how long the current commands have waited for their read barriers. It is part of their latency.
	Waited time.Duration

	pipeline *slowPipeline // nil until a request has been slow
}

// slowPipeline remembers the session's last entry in the slow log, so that the requests that were
// pipelined behind it can share it.
type slowPipeline struct {
	id           int64
	began, ended time.Time    // of the entry's first request
	runs         request.Runs // of that request; all requests of a bundle report the same
}

// continuesPipeline reports whether a slow request was only delayed together with the session's last one.
func (m *Meter) continuesPipeline(c *metrics.LoggedCommand, runs request.Runs) bool {
	p := m.pipeline
	logsEverything := m.session.Shared.SlowLimit() == 0
	if p == nil || logsEverything || !c.Began.Before(p.ended) {
		return false
	}
	// The native protocol multiplexes independent callers, so only requests that arrived together count.
	if m.session.unordered && c.Began.Sub(p.began).Abs() > sameArrival {
		return false
	}
	ranSlowly := !c.Waited && runs != p.runs
	return !ranSlowly
}

// sameArrival is how far apart the start times of requests from one read may be.
const sameArrival = time.Millisecond

// BeginBatch starts a batch of commands.
func (m *Meter) BeginBatch() {
	m.Batch.Begin()
	m.Subject.Reset()
}

// EndBatch adds the commands of the session's batch to the counters.
func (m *Meter) EndBatch() {
	var each time.Duration
	if runs := m.Batch.Runs(); len(runs) > 0 {
		took := time.Since(m.Batch.Began)
		each = m.Batch.Each(took) + m.Waited
		took += m.Waited
		m.deferCounting(runs, each, took)
		if shared := m.session.Shared; took > min(metrics.SlowAfter, shared.SlowLimit()) || shared.tracer != nil {
			m.noteBatch(runs, took)
		}
	}
	m.Batch.End(m.Counts, each)
}

// trace sends a span for commands of the session that end now.
func (m *Meter) trace(c metrics.Traced) {
	c.Client = m.session.RemoteAddr.Addr()
	m.session.Shared.tracer.Trace(c)
}

// SlowLimit returns the duration from which on a command is logged.
func (s *Shared) SlowLimit() time.Duration {
	if limit := s.Live.Current().SlowAfter; limit >= 0 {
		return time.Duration(limit) * time.Microsecond
	}
	return math.MaxInt64
}

// OfClient reports whether the session is that of a client: not the console's, and not one on which
// a node forwards requests.
func (m *Meter) OfClient() bool { return m.Traffic == &m.session.Shared.Counters }

// describe returns the slow log's entry for some calls. Proxies send native requests with names such as vega|as, so
// it prefers the name of the request inside.
func (m *Meter) describe(subject *Subject, name string, calls uint64) metrics.LoggedCommand {
	if m.session.unordered && calls == 1 {
		name = cmp.Or(subject.innerName(), name)
	}
	return subject.Describe(name)
}

// NoteSlow logs a request of a client or of another node that has just ended. A pipeline whose requests
// were delayed together gets a single entry.
func (s *Shared) NoteSlow(ses *Session, c metrics.LoggedCommand, took time.Duration, runs request.Runs) {
	setClient(&c, ses)
	c.Seconds = took.Seconds()
	if runs.Count > 0 {
		c.SetRuns(runs.Count, runs.Time.Seconds())
	}
	c.Ended = time.Now()
	c.Began = c.Ended.Add(-took)
	c.Waited = runs.Time < min(s.SlowLimit(), took/2)
	c.Forwarded = ses.State.FromNode && len(c.Keys)+len(c.Scripts) > 0

	m := &ses.Meter
	log := &s.SlowLog.CommandLog
	maxBytes := s.Buffers.Base() / 16
	switch {
	case c.Forwarded:
		log = &s.SlowLog.Forwarded
		maxBytes /= 4
	case !m.OfClient():
		return
	}
	if m.continuesPipeline(&c, runs) {
		log.Extend(m.pipeline.id, &c)
		return
	}
	id := log.Keep(c, s.Live.Current().SlowKept, maxBytes)
	m.pipeline = &slowPipeline{id: id, began: c.Began, ended: c.Ended, runs: runs}
	if c.Forwarded || took < metrics.SlowAfter {
		return // only the slow log has it
	}
	if skipped, ok := s.SlowLog.MayLog(c.At); ok { // without the arguments, which may be secret
		s.Logger.Warn("slow command", "command", c.Command, "took", took.Round(time.Millisecond),
			"client", ses.ID, "remote", ses.RemoteAddr, "others_not_logged", skipped)
	}
}

// NoteLarge adds a command of a client to the log of large requests or replies, which keeps most commands.
func (s *Shared) NoteLarge(ses *Session, log *metrics.CommandLog, most int, args []string, bytes int) {
	if ses.Meter.OfClient() {
		c := metrics.LoggedCommand{Args: args, Bytes: int64(bytes)}
		setClient(&c, ses)
		log.Keep(c, most, s.Buffers.Base()/64)
	}
}

func setClient(c *metrics.LoggedCommand, s *Session) {
	c.At = s.Shared.NowMs()
	c.Remote = FormatAddr(s.RemoteAddr)
	c.Name = s.Status.Info.Load().Name
}

// RestrictSlowRequest removes the keys that a user may not see. The slice of keys is shared, so it makes a new one.
func RestrictSlowRequest(r *wire.SlowRequest, user *auth.User) {
	r.Keys = slices.DeleteFunc(slices.Clone(r.Keys), func(key wire.SlowKey) bool {
		if key.Cut { // a pattern such as *:public may match the start of a key, but not the key
			return !user.MayOnPrefix(auth.SlowLog, key.Stored)
		}
		return !user.SeesKey(key.Stored)
	})
}

// TimesEach reports whether each command of the session is timed by itself: those of the native
// protocol are not.
func (m *Meter) TimesEach() bool {
	return !m.session.unordered && m.session.Shared.Live.Current().MeasuresEach()
}

// noteBatch logs commands that were executed together, if they were slow, and traces them.
func (m *Meter) noteBatch(runs []metrics.Run, took time.Duration) {
	s := m.session
	var names []string
	var calls uint64
	failed := false
	for _, run := range runs {
		name := run.Command.Name()
		if run.Calls == 0 || name == "vega|trace" { // late, or no work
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
	if took > s.Shared.SlowLimit() && !m.TimesEach() {
		c := m.describe(&m.Subject, name, m.Batch.Calls())
		s.Shared.NoteSlow(s, c, took, request.Runs{Count: 1, Time: took - m.Waited})
	}
	if s.Shared.tracer.Wants(m.Parent, calls, took) {
		m.trace(metrics.Traced{Name: name, Calls: calls, Took: took, Failed: failed, Parent: m.Parent})
	}
}

// lateCalls are calls of one command that were executed, and whose replies wait for a sync of the
// log. Their latency includes that time. Other fsync policies than always do not let a reply wait
// for the disk.
type lateCalls struct {
	metrics.Run
	pos  uint64        // in the log, that the replies wait for
	each time.Duration // of the execution
	done time.Time     // when they had been executed
	// parent is the trace that they belong to.
	parent *otlp.Parent

	// The first lateCalls of a batch describe the whole batch for the slow log.
	batchRuns int // the number of its lateCalls; 0 in the others
	batchTime time.Duration
	subject   Subject
}

// deferCounting takes those calls out of a batch that will be counted when their replies are sent.
// Replies to RESP requests keep their order, so one that waits holds up all of the batch.
func (m *Meter) deferCounting(runs []metrics.Run, each, took time.Duration) {
	s := m.session
	if s.Shared.Durability != wire.DurabilityAlways || s.Shared.Local.Safe(s.Gate.Until) {
		return
	}
	now := time.Now()
	first := len(s.Gate.late)
	for i := range runs {
		if r := &runs[i]; r.Calls > 0 && (r.Late || !s.unordered) {
			calls := lateCalls{Run: *r, pos: s.Gate.Until, each: each, done: now, parent: m.Parent}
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

// noteLateBatch logs a slow batch whose replies have waited for a sync of the log.
func (m *Meter) noteLateBatch(batch []lateCalls, waited time.Duration) {
	var names []string
	var calls uint64
	for i := range batch {
		names = append(names, batch[i].Command.Name())
		calls += batch[i].Calls
	}
	ran := batch[0].batchTime
	c := m.describe(&batch[0].subject, strings.Join(names, " "), calls)
	m.session.Shared.NoteSlow(m.session, c, ran+waited, request.Runs{Count: 1, Time: ran})
}

// countLate counts the calls whose replies may be sent now.
func (m *Meter) countLate() {
	s := m.session
	g := &s.Gate
	n := 0
	now := time.Now()
	for ; n < len(g.late) && s.Shared.Local.Safe(g.late[n].pos); n++ {
		l := &g.late[n]
		synced := now.Sub(l.done)
		took := l.each + synced
		if l.batchRuns > 0 && l.batchTime+synced > s.Shared.SlowLimit() && !m.TimesEach() {
			m.noteLateBatch(g.late[n:n+l.batchRuns], synced)
		}
		if s.Shared.tracer.Wants(l.parent, l.Calls, took) {
			m.trace(metrics.Traced{
				Name:   l.Command.Name(),
				Calls:  l.Calls,
				Took:   took,
				Synced: synced,
				Failed: l.Errors > 0,
				Parent: l.parent,
			})
		}
		l.Command.Add(l.Calls, took)
		l.Command.Fail(l.Errors)
	}
	g.late = append(g.late[:0], g.late[n:]...)
	if len(g.late) == 0 && cap(g.late) > keepDelayed {
		g.late = nil
	}
}
