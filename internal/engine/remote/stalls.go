package remote

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/coordinator"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file keeps one unresponsive partition from holding up unrelated jobs. A partition that does
// not reply in time is marked as stalled. The jobs that need it are set aside with a Delay, and no
// more requests are sent to it, except for a single background probe. When the probe gets a reply
// or times out, the Delay ends and the jobs either run again or fail.

// MaxDelay is how long jobs wait for a stalled partition. After that they fail, and their clients
// retry.
const MaxDelay = time.Second

// Delay represents a period during which a job cannot run, either because a partition is stalled or
// because the job is backing off. It is safe for concurrent use.
type Delay struct {
	ended  atomic.Bool
	failed atomic.Bool
	// Failure is the error to return for a job that cannot wait any longer. It is nil for a
	// fixed-length Delay, and it is never modified.
	Failure error
}

// Ended reports whether the delay is over, so that the job can run again.
func (d *Delay) Ended() bool { return d.ended.Load() }

// Failed reports whether the delay ended without a response from the stalled partition.
func (d *Delay) Failed() bool { return d.failed.Load() }

// NewDelay returns a Delay that ends after d.
func (c *Client) NewDelay(d time.Duration) *Delay {
	delay := new(Delay)
	time.AfterFunc(d, func() {
		delay.ended.Store(true)
		c.wake()
	})
	return delay
}

// stallOf returns the partition's Delay, or nil if it is not stalled.
func (c *Client) stallOf(partition int) *Delay {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stalls[partition]
}

func (c *Client) hasStalls() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.stalls) > 0
}

// timeout returns how long a View waits for a reply. The timeout adapts to the network: it doubles
// whenever a stalled partition turns out to have been merely slow, and it halves every halfLife
// until it is back at minTimeout.
func (c *Client) timeout() time.Duration {
	const minTimeout, halfLife = 50 * time.Millisecond, 3 * time.Second
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.slowTimeout == 0 {
		return minTimeout
	}
	// Each shift halves the timeout. Eight halvings bring even MaxDelay below minTimeout.
	return max(minTimeout, c.slowTimeout>>min(time.Since(c.slowTimeoutAt)/halfLife, 8))
}

// stall marks a partition as stalled because it did not reply within timeout, and returns its
// Delay. Unless the partition was already stalled, it starts a probe in the background. It may be
// called only from one of the engine's goroutines.
func (c *Client) stall(partition int, timeout time.Duration) *Delay {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stalls[partition] == nil {
		text := (&coordinator.UnavailableError{Partition: partition}).Error()
		delay := &Delay{Failure: wire.NewError(wire.Unavailable, text)}
		c.stalls[partition] = delay
		c.data.Background.Go(func() { c.probe(partition, delay, timeout) })
	}
	return c.stalls[partition]
}

// probe ends a Delay once the partition's leader has confirmed its quorum and has finished any
// prepared transaction. If that does not happen within MaxDelay, the Delay ends as failed.
func (c *Client) probe(partition int, delay *Delay, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(c.data.Ctx, MaxDelay)
	defer cancel()
	// A check without keys only passes a read barrier and waits for the prepared transaction. Its
	// reply begins with the leader's log index.
	body := new(check{awaitAnyTxn: true}).encode(nil)
	call := c.exchange().Start(exchange.Request{Kind: exchange.Confirm, Partition: partition, Body: body})
	reply, err := call.Wait(ctx)
	call.Drop()
	if err == nil {
		c.replicas[partition].lowWatermark.Store(exchange.NewReader(reply).Number())
	}

	c.mu.Lock()
	delete(c.stalls, partition)
	if err == nil {
		c.slowTimeout = min(2*timeout, MaxDelay)
		c.slowTimeoutAt = time.Now()
	}
	c.mu.Unlock()
	delay.failed.Store(err != nil)
	delay.ended.Store(true)
	c.wake()
}
