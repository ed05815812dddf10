package snapshot

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/scheduler"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// DutyCycle limits background work to about half of a CPU core. After each slice of work, it sleeps
// for as long as the slice took. On a busy machine the slices take longer, so the pauses grow as
// well.
//
// A nil *DutyCycle never pauses. A DutyCycle is not safe for concurrent use.
type DutyCycle struct {
	clock      func() time.Time
	sliceStart time.Time // zero before the first call
	nextYield  time.Time // do not yield before this time
}

const (
	// dutySlice is the length of one slice of work. It is short compared with how long an operating
	// system may keep other threads waiting.
	dutySlice = time.Millisecond
	// maxDutyPause caps the length of a pause, in case the work was blocked for a long time.
	maxDutyPause = 100 * time.Millisecond
	// dutyEntries is the minimum number of entries processed between reads of the clock.
	dutyEntries = 64
)

// NewDutyCycle returns a DutyCycle that measures time with clock.
func NewDutyCycle(clock func() time.Time) *DutyCycle { return &DutyCycle{clock: clock} }

// Throttle should be called between units of work, and may be called as often as is convenient. If
// the current slice has been used up, it sleeps. Otherwise it yields to any requests that are
// waiting for this processor.
func (d *DutyCycle) Throttle(ctx context.Context) error {
	if d == nil {
		return nil
	}
	pause := d.pauseDue()
	if pause == 0 {
		d.yield()
		return nil
	}
	if !timeutil.Sleep(ctx, pause) {
		return ctx.Err()
	}
	d.sliceStart = d.clock()
	return nil
}

// yield briefly gives up the processor. The time spent waiting does not count as work. A long wait
// means that the machine is saturated, in which case yielding is suspended for about three times as
// long as the wait, so that the work can still make progress.
func (d *DutyCycle) yield() {
	before := d.clock()
	if before.Before(d.nextYield) {
		return
	}
	scheduler.Yield()
	waited := d.clock().Sub(before)
	d.sliceStart = d.sliceStart.Add(waited)
	if waited > dutySlice {
		// One of the four periods has already been spent waiting.
		d.nextYield = before.Add(4 * waited)
	}
}

// pauseDue returns how long to pause now, which is 0 until the current slice has been used up. A
// new slice begins on the first call, after each pause, and if the clock moves backward.
func (d *DutyCycle) pauseDue() time.Duration {
	now := d.clock()
	if d.sliceStart.IsZero() || now.Before(d.sliceStart) {
		d.sliceStart = now
		return 0
	}
	if worked := now.Sub(d.sliceStart); worked >= dutySlice {
		return min(worked, maxDutyPause)
	}
	return 0
}

// Sink wraps sink so that the calls to it are throttled by d.
func (d *DutyCycle) Sink(ctx context.Context, sink Sink) Sink {
	if d == nil {
		return sink
	}
	n := 0
	return func(entries []store.Entry) error {
		n += len(entries)
		if n >= dutyEntries {
			n = 0
			if err := d.Throttle(ctx); err != nil {
				return err
			}
		}
		return sink(entries)
	}
}
