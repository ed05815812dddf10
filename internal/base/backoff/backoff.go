package backoff

import (
	"context"
	"math/bits"
	"math/rand/v2"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Bounds holds the initial delay (First) and the maximum delay (Last) of an exponential backoff.
type Bounds struct{ First, Last time.Duration }

// Pause tracks the state of an exponential backoff, in which the delay doubles after each attempt.
// The zero value is ready to use and starts at the initial delay.
type Pause struct{ next time.Duration }

// Next returns the current delay and doubles it for the next call, up to b.Last. If the bounds
// change between calls, the delay continues from its current value instead of starting over.
func (p *Pause) Next(b Bounds) time.Duration {
	delay := max(p.next, b.First)
	p.next = min(2*delay, max(b.Last, delay))
	return delay
}

// NextJittered is like Next but applies Jitter to the delay, so that many clients do not all retry
// at the same moment.
func (p *Pause) NextJittered(b Bounds, random uint64) time.Duration { return Jitter(p.Next(b), random) }

// Sleep waits for the next jittered delay. It returns false if ctx is done before the delay has
// elapsed.
func (p *Pause) Sleep(ctx context.Context, b Bounds) bool {
	return timeutil.Sleep(ctx, p.NextJittered(b, rand.Uint64()))
}

// After returns the delay that follows the given number of consecutive failures. It is for callers
// that count failures instead of keeping a Pause.
func (b Bounds) After(failures int) time.Duration {
	var p Pause
	// The first failure uses the initial delay. Stop early once the delay has reached its maximum.
	for ; failures > 1 && p.next < b.Last; failures-- {
		p.Next(b)
	}
	return p.Next(b)
}

// Reset restarts the backoff at the initial delay.
func (p *Pause) Reset() { p.next = 0 }

// Jitter maps random, a uniformly distributed 64-bit value, to a duration between d/2 and d.
func Jitter(d time.Duration, random uint64) time.Duration {
	// The high 64 bits of the product scale random to the range [0, d/2] without a division.
	extra, _ := bits.Mul64(random, uint64(d/2)+1)
	return d/2 + time.Duration(extra)
}
