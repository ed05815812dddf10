package health

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

const (
	// Interval is the time between two samples.
	Interval = time.Second
	// quietTime is how long a problem must be absent before the log says that it has ended, so that a
	// problem that comes and goes is logged once.
	quietTime = 2 * Interval
)

// A Probe examines one aspect of a server, and raises the problems that it has right now. It runs
// every Interval, and again for each report while it has findings, so it must be cheap and must not
// wait for a disk or a peer. A Monitor runs one probe at a time.
type Probe func(*Sample)

// A Sample collects the findings of one run of a probe.
type Sample struct {
	Now time.Time

	kind, name string
	found      []*Finding
	abstains   bool
}

// Raise reports a problem of this server. The text continues a sentence that begins with the
// server's name, as in "cannot write snapshots". The caller may add details to the result.
func (s *Sample) Raise(code Code, format string, args ...any) *Finding {
	return s.Add(NewFinding(code, s.name, s.kind+" "+s.name+" "+fmt.Sprintf(format, args...)))
}

// Add reports a finding that may concern another server.
func (s *Sample) Add(f Finding) *Finding {
	s.found = append(s.found, &f)
	return &f
}

// Abstain says that the probe is no longer in a position to judge. Its earlier findings are dropped
// without a log message that claims that they have ended.
func (s *Sample) Abstain() { s.abstains = true }

// A Monitor runs a server's probes, ignores brief problems, and logs when a finding begins and when
// it ends. It is safe for concurrent use. The exported fields must be set before the first call.
type Monitor struct {
	// Schedule lets the samples share their wake-ups with other periodic work. It may be nil.
	Schedule *timeutil.Schedule

	Kind   string        // "node" or "router"
	Name   func() string // returns the server's name
	Mutes  func() Mutes  // returns the current mutes
	Logger *slog.Logger

	mu     sync.Mutex
	probes []*watched // guarded by mu, including the values
}

// watched is a probe together with the problems that it has raised lately.
type watched struct {
	probe    Probe
	episodes []*episode
}

// An episode lasts from the first sample that has a problem until the problem has ended.
type episode struct {
	Finding               // from the latest sample that had the problem
	began, seen time.Time // the first and the latest sample that had the problem
	present     bool      // whether the latest sample had it
	reported    bool      // whether it has lasted for its check's Delay
}

// Add registers a probe.
func (m *Monitor) Add(p Probe) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.probes = append(m.probes, &watched{probe: p})
}

// Run samples the probes until ctx is canceled.
func (m *Monitor) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.Schedule.Next(Interval):
		}
		m.mu.Lock()
		var messages []func()
		for _, w := range m.probes {
			messages = append(messages, m.advance(w, m.sample(w))...)
		}
		m.mu.Unlock()
		// Writing to the log can block, which must not keep a report from saying why.
		for _, write := range messages {
			write()
		}
	}
}

// Report returns the current findings. It omits a problem as soon as it has been fixed, so that an
// operator sees the effect of a remedy immediately. A nil Monitor has no findings.
func (m *Monitor) Report() *Report {
	r := new(Report)
	if m == nil {
		return r
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, w := range m.probes {
		if slices.ContainsFunc(w.episodes, func(e *episode) bool { return e.reported }) {
			m.sample(w)
		}
		for _, e := range w.episodes {
			if e.reported && e.present {
				r.Findings = append(r.Findings, e.Finding)
			}
		}
	}
	return r
}

// sample runs a probe, records its findings in its episodes, and returns the time of the sample.
func (m *Monitor) sample(w *watched) time.Time {
	s := Sample{Now: time.Now(), kind: m.Kind, name: m.Name()}
	w.probe(&s)
	if s.abstains {
		w.episodes = nil
	}
	for _, e := range w.episodes {
		e.present = false
	}
	for _, f := range s.found {
		i := slices.IndexFunc(w.episodes, func(e *episode) bool { return f.Same(e.Finding) })
		if i < 0 {
			i = len(w.episodes)
			w.episodes = append(w.episodes, &episode{began: s.Now})
		}
		e := w.episodes[i]
		e.Finding = *f
		e.seen = s.Now
		e.present = true
		if f.SinceMs == 0 {
			e.SinceMs = e.began.UnixMilli()
		}
		e.MutedUntilMs = m.Mutes().until(f.Code, s.Now.UnixMilli())
	}
	return s.Now
}

// advance begins to report the problems that have lasted long enough, and forgets those that have
// ended. It returns functions that log these changes.
func (m *Monitor) advance(w *watched, now time.Time) (messages []func()) {
	var ongoing []*episode
	for _, e := range w.episodes {
		f := e.Finding
		switch {
		case e.present && !e.reported && now.Sub(e.began) >= f.Check().Delay:
			e.reported = true
			messages = append(messages, func() { m.logBeginning(&f) })
		case !e.present && !e.reported:
			continue
		case !e.present && now.Sub(e.seen) > quietTime:
			lasted := e.seen.Sub(e.began).Round(time.Second)
			messages = append(messages, func() {
				m.Logger.Info("a finding has ended", "check", f.Code, "server", f.Server, "after", lasted)
			})
			continue
		}
		ongoing = append(ongoing, e)
	}
	w.episodes = ongoing
	return messages
}

func (m *Monitor) logBeginning(f *Finding) {
	level := slog.LevelWarn
	if f.Urgency() == Notice {
		level = slog.LevelInfo
	}
	m.Logger.Log(context.Background(), level, "a health check fails", "check", f.Code, "why", f.Summary,
		"severity", f.Severity, "do", f.Remedy, "see", f.Runbook)
}

// Events turns a counter into a condition for a probe: whether the counter has increased lately.
// The zero value is ready to use.
type Events struct {
	count, before uint64 // the latest count, and the count before the current burst of events
	last          time.Time
}

// Recent returns the number of events in the current burst, which ends once the counter has not
// increased for the given time. It returns 0 between bursts.
func (e *Events) Recent(count uint64, now time.Time, quiet time.Duration) uint64 {
	if count > e.count {
		e.count = count
		e.last = now
	}
	if now.Sub(e.last) >= quiet {
		e.before = e.count
	}
	return e.count - e.before
}
