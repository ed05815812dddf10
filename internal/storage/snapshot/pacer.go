package snapshot

import (
	"context"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Pacer is a rate limit, in bytes per second, for all the snapshot writes that share it. A nil *Pacer does
// not wait.
type Pacer struct {
	clock func() time.Time

	mu     sync.Mutex
	perSec int64     // guarded by mu; 0 means no limit
	free   time.Time // guarded by mu: when the next byte may be written
}

// NewPacer returns a Pacer with a limit in bytes per second (0: none).
func NewPacer(bytesPerSec int64, clock func() time.Time) *Pacer {
	return &Pacer{clock: clock, perSec: max(bytesPerSec, 0)}
}

// Wait waits until the rate limit allows n more bytes.
func (p *Pacer) Wait(ctx context.Context, n int) error {
	if err := ctx.Err(); err != nil || p == nil {
		return err
	}
	if d := p.reserve(n); d > 0 && !timeutil.Sleep(ctx, d) {
		return ctx.Err()
	}
	return nil
}

// reserve books n bytes and returns how long to wait before writing them. Unused time does not accumulate:
// a pause is not followed by a burst.
func (p *Pacer) reserve(n int) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.perSec == 0 {
		return 0
	}
	now := p.clock()
	if p.free.Before(now) {
		p.free = now
	}
	wait := p.free.Sub(now)
	p.free = p.free.Add(time.Duration(float64(n) / float64(p.perSec) * float64(time.Second)))
	return wait
}
