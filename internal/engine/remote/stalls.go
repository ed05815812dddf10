package remote

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/coordinator"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// MaxDelay is how long jobs wait for a stalled partition. Then they fail, and their clients try again.
const MaxDelay = time.Second

// Delay is a time during which a job cannot run. It is safe for concurrent use.
type Delay struct {
	ended  atomic.Bool
	failed atomic.Bool
	// Failure is the error for a job that cannot wait any longer. It is nil for a Delay of a fixed length.
	// It never changes.
	Failure error
}

// Ended reports whether the job can run again.
func (p *Delay) Ended() bool { return p.ended.Load() }

// Failed reports whether the Delay has ended without an answer from its partition.
func (p *Delay) Failed() bool { return p.failed.Load() }

// NewDelay returns a Delay of a fixed length.
func (c *Client) NewDelay(d time.Duration) *Delay {
	p := new(Delay)
	time.AfterFunc(d, func() {
		p.ended.Store(true)
		c.wake()
	})
	return p
}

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

// timeout returns how long a View waits for an answer. It doubles each time that a stalled partition
// proves to be only slow, and halves every few seconds.
func (c *Client) timeout() time.Duration {
	const least, halfLife = 50 * time.Millisecond, 3 * time.Second
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.needed == 0 {
		return least
	}
	return max(least, c.needed>>min(time.Since(c.neededAt)/halfLife, 8))
}

// stall returns the Delay of a partition that has not answered within timeout, and starts a probe for it. Only a
// goroutine of the engine may call it.
func (c *Client) stall(partition int, timeout time.Duration) *Delay {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stalls[partition] == nil {
		text := (&coordinator.UnavailableError{Partition: partition}).Error()
		p := &Delay{Failure: wire.NewError(wire.Unavailable, text)}
		c.stalls[partition] = p
		c.data.Background.Go(func() { c.probe(partition, p, timeout) })
	}
	return c.stalls[partition]
}

// probe ends a Delay when the partition's leader has a majority and no pending batch, or after MaxDelay.
func (c *Client) probe(partition int, p *Delay, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(c.data.Ctx, MaxDelay)
	defer cancel()
	body := new(check{idle: true}).encode(nil)
	call := c.exchange().Start(exchange.Request{Kind: exchange.Confirm, Partition: partition, Body: body})
	answer, err := call.Wait(ctx)
	call.Drop()
	if err == nil {
		c.replicas[partition].lowWatermark.Store(exchange.NewReader(answer).Number())
	}

	c.mu.Lock()
	delete(c.stalls, partition)
	if err == nil {
		c.needed = min(2*timeout, MaxDelay)
		c.neededAt = time.Now()
	}
	c.mu.Unlock()
	p.failed.Store(err != nil)
	p.ended.Store(true)
	c.wake()
}
