package backoff

import (
	"context"
	"math/bits"
	"math/rand/v2"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Bounds are the first and the longest pause of an exponential backoff.
type Bounds struct{ First, Last time.Duration }

// Pause is an exponential backoff: the pause doubles each time. The zero value starts with the first pause.
type Pause struct{ next time.Duration }

// Next returns the current pause, and doubles the next one. If the bounds change between calls, the
// pause continues to grow from its current value.
func (p *Pause) Next(b Bounds) time.Duration {
	now := max(p.next, b.First)
	p.next = min(2*now, max(b.Last, now))
	return now
}

// Take is Next with Jitter, so that a thousand clients do not retry at the same moment.
func (p *Pause) Take(b Bounds, random uint64) time.Duration { return Jitter(p.Next(b), random) }

// Sleep waits for the result of Take. It returns false if ctx ends first.
func (p *Pause) Sleep(ctx context.Context, b Bounds) bool {
	return timeutil.Sleep(ctx, p.Take(b, rand.Uint64()))
}

// After returns the pause after a number of failures, for a caller that counts them.
func (b Bounds) After(failures int) time.Duration {
	var p Pause
	for ; failures > 1 && p.next < b.Last; failures-- {
		p.Next(b)
	}
	return p.Next(b)
}

// Reset starts again with the first pause.
func (p *Pause) Reset() { p.next = 0 }

// Jitter returns a random duration between d/2 and d.
func Jitter(d time.Duration, random uint64) time.Duration {
	extra, _ := bits.Mul64(random, uint64(d/2)+1)
	return d/2 + time.Duration(extra)
}
