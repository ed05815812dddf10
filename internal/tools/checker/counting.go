package checker

import (
	"context"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// countingStore wraps a lincheck.Store to count the outcomes of operations and to measure the
// longest period without a successful one.
type countingStore struct {
	store lincheck.Store
	now   func() time.Duration
	began time.Duration

	mu     sync.Mutex
	counts Counts        // guarded by mu
	lastOK time.Duration // guarded by mu
	maxGap time.Duration // guarded by mu; longest time between successes
}

func newCountingStore(store lincheck.Store, now func() time.Duration) *countingStore {
	return &countingStore{store: store, now: now, began: now(), lastOK: now()}
}

// Do implements lincheck.Store.
func (c *countingStore) Do(ctx context.Context, op lincheck.Op) lincheck.Reply {
	reply := c.store.Do(ctx, op)
	c.observe(reply.Outcome)
	return reply
}

func (c *countingStore) observe(outcome lincheck.Outcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts.add(outcome)
	if outcome == lincheck.OK {
		now := c.now()
		c.maxGap = max(c.maxGap, now-c.lastOK)
		c.lastOK = now
	}
}

func (c *Counts) add(outcome lincheck.Outcome) {
	switch outcome {
	case lincheck.OK:
		c.OK++
	case lincheck.Failed:
		c.Failed++
	default:
		c.Unknown++
	}
}

// longestGap returns the longest period without a successful operation, including the period that
// is still running at the time now.
func (c *countingStore) longestGap(now time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.maxGap, now-c.lastOK)
}

// tick returns the current counts for a progress report. It includes the time since the last
// success only if that is at least one second.
func (c *countingStore) tick() Tick {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	t := Tick{Elapsed: now - c.began, Counts: c.counts}
	if silent := now - c.lastOK; silent >= time.Second {
		t.Silent = silent
	}
	return t
}
