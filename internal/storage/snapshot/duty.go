package snapshot

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/scheduler"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// DutyCycle limits background work to about half of a core (its duty cycle): after a slice of work it rests for
// as long as the work took. On a busy machine a slice takes longer, and so does the rest. A nil *DutyCycle does
// not rest. It belongs to one goroutine.
type DutyCycle struct {
	clock func() time.Time
	begun time.Time // start of the current slice; zero: the next call starts a slice
	busy  time.Time // no yield before this time
}

const (
	// dutySlice is the length of a slice of work: short compared with the time that an operating system
	// lets other threads wait.
	dutySlice = time.Millisecond
	// dutyRest is the longest rest, in case the work was blocked for a long time.
	dutyRest = 100 * time.Millisecond
	// dutyEntries is the least number of entries between two looks at the clock.
	dutyEntries = 64
)

// NewDutyCycle returns a DutyCycle that measures time with clock.
func NewDutyCycle(clock func() time.Time) *DutyCycle { return &DutyCycle{clock: clock} }

// Rest is called between two pieces of the work, as often as the caller likes. It sleeps only when a slice
// is over. Within a slice, it lets requests go first that wait for this processor.
func (d *DutyCycle) Rest(ctx context.Context) error {
	if d == nil {
		return nil
	}
	rest := d.due()
	if rest == 0 {
		d.yield()
		return nil
	}
	if !timeutil.Sleep(ctx, rest) {
		return ctx.Err()
	}
	d.begun = d.clock()
	return nil
}

// yield gives the processor away for a moment. That time is no work. If it was long, the machine is
// saturated: then there is no yield for a while, or the work would hardly advance.
func (d *DutyCycle) yield() {
	before := d.clock()
	if before.Before(d.busy) {
		return
	}
	scheduler.Yield()
	away := d.clock().Sub(before)
	d.begun = d.begun.Add(away)
	if away > dutySlice {
		d.busy = before.Add(4 * away)
	}
}

// due returns how long to rest now: 0 within a slice. A new slice begins with the first call and after each
// rest.
func (d *DutyCycle) due() time.Duration {
	now := d.clock()
	if d.begun.IsZero() || now.Before(d.begun) {
		d.begun = now
		return 0
	}
	if worked := now.Sub(d.begun); worked >= dutySlice {
		return min(worked, dutyRest)
	}
	return 0
}

// Sink returns a Sink that passes entries to sink and rests in between.
func (d *DutyCycle) Sink(ctx context.Context, sink Sink) Sink {
	if d == nil {
		return sink
	}
	n := 0
	return func(entries []store.Entry) error {
		n += len(entries)
		if n >= dutyEntries {
			n = 0
			if err := d.Rest(ctx); err != nil {
				return err
			}
		}
		return sink(entries)
	}
}
