package session

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/otlp"
)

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
}

// deferCounting takes those calls out of a batch that will be counted when their replies are sent.
// Replies to RESP requests keep their order, so one that waits holds up all of the batch.
func (m *Meter) deferCounting(runs []metrics.Run, each time.Duration) {
	s := m.session
	if s.Shared.Durability != wire.DurabilityAlways || s.Shared.Local.Safe(s.Gate.Until) {
		return
	}
	now := time.Now()
	for i := range runs {
		if r := &runs[i]; r.Calls > 0 && (r.Late || !s.unordered) {
			s.Gate.late = append(s.Gate.late, lateCalls{*r, s.Gate.Until, each, now, m.Parent})
			r.Calls, r.Errors = 0, 0
		}
	}
}

// countLate counts the calls whose replies may be sent now.
func (m *Meter) countLate() {
	s := m.session
	g, n := &s.Gate, 0
	now := time.Now()
	for ; n < len(g.late) && s.Shared.Local.Safe(g.late[n].pos); n++ {
		l := &g.late[n]
		synced := now.Sub(l.done)
		took := l.each + synced
		if took > s.Shared.SlowLimit() && !m.TimesEach() {
			s.Shared.NoteSlow(s, l.Command.Name(), nil, took)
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
