package checker

import (
	"context"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// countingStore wraps a history.Store to count the outcomes of operations and to measure the
// longest period without a successful one.
type counting struct {
	store history.Store
	now   func() time.Duration
	began time.Duration

	mu      sync.Mutex
	counts  Counts        // guarded by mu
	lastOK  time.Duration // guarded by mu
	silence time.Duration // guarded by mu; longest time between successes
}

func newCounting(store history.Store, now func() time.Duration) *counting {
	return &counting{store: store, now: now, began: now(), lastOK: now()}
}

// Do implements history.Store.
func (c *counting) Do(ctx context.Context, op history.Op) history.Reply {
	reply := c.store.Do(ctx, op)
	c.observe(reply.Outcome)
	return reply
}

func (c *counting) observe(outcome history.Outcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts.add(outcome)
	if outcome == history.OK {
		now := c.now()
		c.silence = max(c.silence, now-c.lastOK)
		c.lastOK = now
	}
}

func (c *Counts) add(outcome history.Outcome) {
	switch outcome {
	case history.OK:
		c.OK++
	case history.Failed:
		c.Failed++
	default:
		c.Unknown++
	}
}

// longestGap returns the longest period without a successful operation, including the period that
// is still running at the time now.
func (c *counting) longest(now time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.silence, now-c.lastOK)
}

// tick returns the current counts for a progress report. It includes the time since the last
// success only if that is at least one second.
func (c *counting) tick() Tick {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	t := Tick{Elapsed: now - c.began, Counts: c.counts}
	if silent := now - c.lastOK; silent >= time.Second {
		t.Silent = silent
	}
	return t
}
