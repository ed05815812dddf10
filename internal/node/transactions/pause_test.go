package transactions

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// These tests cover the gate, through which a search temporarily holds back cross-partition
// transaction batches. They run under synctest, so all durations are exact.

// requestPause requests a pause, and returns a channel that is closed when the gate replies.
func requestPause(g *gate, owner uint64, partitions int) <-chan struct{} {
	paused := make(chan struct{})
	g.handle(pauseRequest(exchange.Pause, owner, partitions), func([]byte, *wire.Error) { close(paused) })
	return paused
}

// batchDelay returns how long the gate blocks a batch.
func batchDelay(g *gate) time.Duration {
	start := time.Now()
	g.enter()
	g.leave()
	return time.Since(start)
}

// Two searches each request a pause for three partitions while a batch is running. The pause is
// granted when that batch leaves, and lasts until both searches have resumed all three partitions.
func TestGate_PausesFromTheLastBatchUntilAllPartitionsAreResumed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGate()
		start := time.Now()
		g.enter()
		time.AfterFunc(10*time.Millisecond, g.leave)
		first := requestPause(g, 1, 3)
		second := requestPause(g, 2, 3)
		<-first
		<-second
		if got := time.Since(start); got != 10*time.Millisecond {
			t.Errorf("pause started after %v, want 10ms (when the running batch left)", got)
		}
		// Search 1 resumes all three partitions. Search 2 resumes two now and the last one 5 ms
		// later.
		g.handle(pauseRequest(exchange.Resume, 1, 3), nil)
		g.handle(pauseRequest(exchange.Resume, 2, 2), nil)
		time.AfterFunc(5*time.Millisecond, func() { g.handle(pauseRequest(exchange.Resume, 2, 1), nil) })
		if got := batchDelay(g); got != 5*time.Millisecond {
			t.Errorf("batch waited %v, want 5ms (until the last Resume)", got)
		}
	})
}

// A pause that is never resumed ends after maxPause. Batches then run freely for at least as long
// before the next pause is granted.
func TestGate_AbandonedPauseTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGate()
		<-requestPause(g, 1, 1)
		if got := batchDelay(g); got != maxPause {
			t.Errorf("batch waited %v, want %v", got, maxPause)
		}
		// A second search requests a pause immediately, but the cooldown must let batches through
		// first.
		ended := time.Now()
		next := requestPause(g, 2, 1)
		if got := batchDelay(g); got != 0 {
			t.Errorf("batch waited %v after the pause, want 0", got)
		}
		<-next
		if got := time.Since(ended); got < maxPause {
			t.Errorf("next pause started after %v, want at least %v", got, maxPause)
		}
	})
}
