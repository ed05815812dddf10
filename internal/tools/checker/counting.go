package checker

import (
	"context"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// countingStore wraps a history.Store to count the outcomes of operations and to measure the
// longest period without a successful one.
type countingStore struct {
	store history.Store
	now   func() time.Duration
	began time.Duration

	mu     sync.Mutex
	counts Counts        // guarded by mu
	lastOK time.Duration // guarded by mu
	maxGap time.Duration // guarded by mu; longest time between successes
}

func newCountingStore(store history.Store, now func() time.Duration) *countingStore {
	return &countingStore{store: store, now: now, began: now(), lastOK: now()}
}

// Do implements history.Store.
func (c *countingStore) Do(ctx context.Context, op history.Op) history.Reply {
	reply := c.store.Do(ctx, op)
	c.observe(reply.Outcome)
	return reply
}

func (c *countingStore) observe(outcome history.Outcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts.add(outcome)
	if outcome == history.OK {
		now := c.now()
		c.maxGap = max(c.maxGap, now-c.lastOK)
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
