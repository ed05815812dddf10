package session

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/keysample"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/top"
)

// Stats holds a server's counters, command logs and samples. Each session reports to it through a
// Meter. It is safe for concurrent use.
type Stats struct {
	process       *Process
	pubSubFailing func() bool // see bus.Bus.Failing

	Counters         metrics.Counters
	internalCounters metrics.Counters // console and forwarded traffic, excluded from the load
	Rates            metrics.Rates
	SlowLog          metrics.SlowLog
	LargeRequests    metrics.CommandLog
	LargeReplies     metrics.CommandLog
	HotKeySampler    keysample.Sampler
	tracer           *metrics.Tracer // nil if tracing is disabled
	sampler          top.Sampler
	PlainClients     atomic.Int64 // non-TLS connections allowed by tls-optional
	BlockedClients   atomic.Int64 // RESP clients that are waiting for keys
}

func (s *Stats) init(p *Process, pubSubFailing func() bool) {
	s.process = p
	s.pubSubFailing = pubSubFailing
	s.SlowLog.Init(p.Buffers)
	s.SlowLog.Forwarded.Init(p.Buffers)
	s.LargeRequests.Init(p.Buffers)
	s.LargeReplies.Init(p.Buffers)
	s.Counters.Init(p.Commands, p.Clock())
	s.internalCounters.Init(p.Commands, p.Clock())
	if p.Traces != nil {
		s.tracer = metrics.NewTracer(p.Traces, p.TraceEvery)
	}
}

// Snapshot returns the server's current statistics. It combines the command and connection
// counters with the current memory use and, if this process stores data, with figures from the
// engine that executes the commands. Engine is nil in a router, which only forwards requests.
func (s *Stats) Snapshot() metrics.Stats {
	st := s.Counters.Stats()
	st.Addr = s.process.Addr.Load().String()
	st.BudgetBytes, st.FootprintBytes = s.process.Budget.Report()
	st.OutputBytes = s.process.Buffers.Leased()
	st.Blocked = s.CountBlocked()
	st.PubSubFailing = s.pubSubFailing()
	if s.process.Engine != nil {
		st.Watching, st.ChangesSent, st.Compacted = s.process.Engine.FeedStats()
		st.Undone = s.process.Engine.UndoneAttempts()
		st.Indexes = s.process.Engine.SearchIndexes()
	}
	// s.InFlight counts every request that has no reply yet. Blocked commands, such as BLPOP, and
	// watches, which stream key changes to a client, stay pending by design, so they are not
	// reported as work in progress.
	st.InFlight = s.InFlight() - st.Blocked - st.Watching
	st.SlowCommands = s.SlowLog.Count()
	return st
}

// InFlight returns the number of requests whose replies are not in an output buffer yet.
func (s *Stats) InFlight() int64 { return s.Counters.InFlight() + s.internalCounters.InFlight() }

// CountBlocked returns the number of clients that are blocked waiting for keys. RESP clients wait
// in their connections and are counted in s.BlockedClients, while clients of the native binary
// protocol wait in the engine.
func (s *Stats) CountBlocked() int64 {
	if s.process.Engine == nil {
		return s.BlockedClients.Load()
	}
	return s.BlockedClients.Load() + s.process.Engine.AwaitingClients()
}

func (s *Stats) openConnections() (n int64) {
	for protocol := range s.Counters.Connections {
		n += s.Counters.Connections[protocol].Load() + s.internalCounters.Connections[protocol].Load()
	}
	return n
}

// SlowLimit returns the minimum duration for a command to be recorded in the slow log.
func (s *Stats) SlowLimit() time.Duration {
	if limit := s.process.Live.Current().SlowAfter; limit >= 0 {
		return time.Duration(limit) * time.Microsecond
	}
	return math.MaxInt64
}

// NoteSlow records a slow request, from a client or another node, that has just finished. Pipelined
// requests that were delayed together share a single entry.
func (s *Stats) NoteSlow(ses *Session, c metrics.LoggedCommand, took time.Duration, runs request.Runs) {
	setClient(&c, ses)
	c.Seconds = took.Seconds()
	if runs.Count > 0 {
		c.SetRuns(runs.Count, runs.Time.Seconds())
	}
	c.Ended = time.Now()
	c.Began = c.Ended.Add(-took)
	// The request counts as having waited if its execution was not slow in itself and took less
	// than half of the total time.
	c.Waited = runs.Time < min(s.SlowLimit(), took/2)
	c.Forwarded = ses.State.FromNode && len(c.Keys)+len(c.Scripts) > 0

	m := &ses.Meter
	log := &s.SlowLog.CommandLog
	// The slow log may use a sixteenth of the buffer budget, and the log of forwarded requests a
	// quarter of that.
	maxBytes := s.process.Buffers.Base() / 16
	switch {
	case c.Forwarded:
		log = &s.SlowLog.Forwarded
		maxBytes /= 4
	case !m.ServesClient():
		return
	}
	if m.continuesPipeline(&c, runs) {
		log.Extend(m.pipeline.id, &c)
		return
	}
	id := log.Add(c, s.process.Live.Current().SlowKept, maxBytes)
	m.pipeline = &slowPipeline{id: id, began: c.Began, ended: c.Ended, runs: runs}
	if c.Forwarded || took < metrics.SlowAfter {
		return // record it in the slow log only
	}
	if skipped, ok := s.SlowLog.MayLog(c.At); ok { // omit the arguments, which may be secret
		s.process.Logger.Warn("slow command", "command", c.Command, "took", took.Round(time.Millisecond),
			"client", ses.ID, "remote", FormatAddr(ses.RemoteAddr), "others_not_logged", skipped)
	}
}

// NoteLarge adds a client's command to the log of large requests or large replies. The log retains
// up to maxEntries commands.
func (s *Stats) NoteLarge(ses *Session, log *metrics.CommandLog, maxEntries int, args []string, bytes int) {
	if ses.Meter.ServesClient() {
		c := metrics.LoggedCommand{Args: args, Bytes: int64(bytes)}
		setClient(&c, ses)
		log.Add(c, maxEntries, s.process.Buffers.Base()/64)
	}
}

// setClient fills in the time and the client's address and name.
func setClient(c *metrics.LoggedCommand, s *Session) {
	c.At = s.Shared.NowMs()
	c.Remote = FormatAddr(s.RemoteAddr)
	c.Name = s.Status.Info.Load().Name
}
