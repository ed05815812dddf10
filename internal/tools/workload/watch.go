package workload

import (
	"fmt"
	"sync"
	"time"
)

// phaseMonitor monitors a running phase of the benchmark. On each tick it collects the callers'
// measurements, reports progress, and checks that requests are still succeeding.
type phaseMonitor struct {
	run         *run
	name        Phase
	total       int64
	start       time.Time
	lastTick    time.Time
	lastSuccess time.Time
	interval    tally
	out         *phaseResult
}

// tick collects the measurements taken since the previous tick. It returns an error if the run
// should be aborted.
func (w *phaseMonitor) tick(now time.Time, last bool) error {
	w.interval.reset()
	w.run.recorder.drain(&w.interval)
	w.out.total.add(&w.interval)

	elapsed := now.Sub(w.lastTick).Seconds()
	ops := w.interval.totalOps()
	t := Tick{
		Phase: w.name, Elapsed: now.Sub(w.start), Done: w.out.total.totalOps(), Total: w.total,
		Errors: w.out.total.totalErrors(), Last: last,
	}
	if elapsed > 0 {
		t.Rate = float64(ops) / elapsed
	}
	if ops > 0 {
		all := w.interval.all()
		t.P50 = time.Duration(all.ValueAtPercentile(50))
		t.P99 = time.Duration(all.ValueAtPercentile(99))
		w.lastSuccess = now
	}
	w.lastTick = now
	// Leave a very short interval, such as the last one, out of the series unless it is the only
	// one.
	if elapsed >= tickInterval.Seconds()/2 || len(w.out.series) == 0 {
		w.out.series = append(w.out.series, Point{
			Seconds: seconds(t.Elapsed), PerSecond: round(t.Rate),
			P50: micros(t.P50), P99: micros(t.P99), Errors: w.interval.totalErrors(),
		})
	}
	if w.run.cfg.OnTick != nil {
		w.run.cfg.OnTick(t)
	}
	if idle := now.Sub(w.lastSuccess); idle >= giveUpAfter && t.Errors > 0 {
		err := w.run.lastError.Load()
		return fmt.Errorf("%w in phase %s: no request has succeeded for %v: %w",
			errGaveUp, w.name, idle.Round(time.Second), *err)
	}
	return nil
}

// violations counts verification failures and retains the first few messages. It is safe for
// concurrent use.
type violations struct {
	mu         sync.Mutex
	Violations // guarded by mu
}

const violationsShown = 10

func (v *violations) add(format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.Count++
	if len(v.First) < violationsShown {
		v.First = append(v.First, fmt.Sprintf(format, args...))
	}
}
