package metrics

import (
	"sync/atomic"
	"time"
)

// Rates are the speeds of the last seconds that INFO shows.
type Rates struct {
	at             time.Time
	calls, in, out uint64

	Calls, KBIn, KBOut atomic.Int64 // per second
}

// ratesEvery is the shortest time that a rate is measured over.
const ratesEvery = time.Second

// Update measures the rates since the last call. Only one goroutine may call it.
func (r *Rates) Update(c *Counters) {
	now := time.Now()
	took := now.Sub(r.at).Seconds()
	if took < ratesEvery.Seconds() {
		return
	}
	calls := uint64(0)
	c.eachCommand(func(command *Calls) { calls += command.calls.Load() })
	in, out := c.BytesIn.Load(), c.BytesOut.Load()
	if !r.at.IsZero() && calls >= r.calls { // otherwise CONFIG RESETSTAT has set them to zero
		r.Calls.Store(int64(float64(calls-r.calls) / took))
		r.KBIn.Store(int64(float64(in-r.in) / 1024 / took))
		r.KBOut.Store(int64(float64(out-r.out) / 1024 / took))
	}
	r.at, r.calls = now, calls
	r.in, r.out = in, out
}
