package snapshot

import (
	"context"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Pacer limits the combined rate, in bytes per second, of all the writes or transfers that share
// it. A nil *Pacer imposes no limit.
type Pacer struct {
	clock func() time.Time

	mu     sync.Mutex
	perSec int64     // guarded by mu; 0 means no limit
	next   time.Time // guarded by mu; when the next byte may be written
}

// NewPacer returns a Pacer that allows bytesPerSec bytes per second. Zero means no limit.
func NewPacer(bytesPerSec int64, clock func() time.Time) *Pacer {
	return &Pacer{clock: clock, perSec: max(bytesPerSec, 0)}
}

// Wait blocks until the rate limit allows n more bytes to be written, or until ctx is done.
func (p *Pacer) Wait(ctx context.Context, n int) error {
	if err := ctx.Err(); err != nil || p == nil {
		return err
	}
	if start, _ := p.reserve(n); start > 0 && !timeutil.Sleep(ctx, start) {
		return ctx.Err()
	}
	return nil
}

// WaitAfter accounts for n bytes that have already been written, and blocks until the rate limit
// allows more, or until ctx is done.
func (p *Pacer) WaitAfter(ctx context.Context, n int) {
	if _, end := p.reserve(n); end > 0 {
		timeutil.Sleep(ctx, end)
	}
}

// SetRate changes the limit. Zero means no limit.
func (p *Pacer) SetRate(bytesPerSec int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.perSec = max(bytesPerSec, 0)
}

// reserve accounts for n bytes, and returns the time until their turn starts and ends. Unused time
// does not accumulate, so an idle period is not followed by a burst.
func (p *Pacer) reserve(n int) (start, end time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.perSec == 0 {
		return 0, 0
	}
	now := p.clock()
	if p.next.Before(now) {
		p.next = now
	}
	start = p.next.Sub(now)
	p.next = p.next.Add(time.Duration(float64(n) / float64(p.perSec) * float64(time.Second)))
	return start, p.next.Sub(now)
}
