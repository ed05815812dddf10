package server

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/otlp"
)

// lateCalls are calls of one command that were executed, and whose replies wait for a sync of the log. Their latency includes that time. Other
// fsync policies than always do not let a reply wait for the disk.
type lateCalls struct {
	metrics.Run
	pos  uint64        // in the log, that the replies wait for
	each time.Duration // of the execution
	done time.Time     // when they had been executed
	// parent is the trace that they belong to.
	parent *otlp.Parent
}

// postpone takes those calls out of a batch that will be counted when their replies are sent. Replies to RESP requests keep their order, so one
// that waits holds up all of the batch.
func (s *Session) postpone(runs []metrics.Run, each time.Duration) {
	if s.srv.durability != wire.DurabilityAlways || s.srv.local.Safe(s.gate.until) {
		return
	}
	now := time.Now()
	for i := range runs {
		if r := &runs[i]; r.Calls > 0 && (r.Late || s.proto == metrics.ProtocolRESP) {
			s.gate.late = append(s.gate.late, lateCalls{*r, s.gate.until, each, now, s.parent})
			r.Calls, r.Errors = 0, 0
		}
	}
}

// countLate counts the calls whose replies may be sent now.
func (s *Session) countLate() {
	g, n := &s.gate, 0
	now := time.Now()
	for ; n < len(g.late) && s.srv.local.Safe(g.late[n].pos); n++ {
		l := &g.late[n]
		synced := now.Sub(l.done)
		took := l.each + synced
		if took > s.srv.slowLimit() && !s.timesEach() {
			s.srv.noteSlow(s, l.Command.Name(), nil, took)
		}
		if s.srv.tracer.Wants(l.parent, l.Calls, took) {
			s.trace(metrics.Traced{Name: l.Command.Name(), Calls: l.Calls, Took: took, Synced: synced, Failed: l.Errors > 0, Parent: l.parent})
		}
		l.Command.Add(l.Calls, took)
		l.Command.Fail(l.Errors)
	}
	if g.late = append(g.late[:0], g.late[n:]...); len(g.late) == 0 && cap(g.late) > keepHeld {
		g.late = nil
	}
}
