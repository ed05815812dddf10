package nodeclient

import (
	"context"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file tests edge cases in the client's timeout handling. The sweeper is a coarse clock that
// counts ticks and times out overdue calls. A probe is a request that checks whether a connection
// is still responsive.

// A connection reuses one call for all its probes. If that call were resent before its previous
// completion was delivered, it could complete twice. That would fill its channel and block the
// connection's reader on every later probe.
func TestProbe_IsNotResentDuringReplyDelivery(t *testing.T) {
	// Build a connection without a socket or goroutines, so that the test can play the part of its
	// reader one step at a time. The reader completes a call in two steps: endCalls removes it from
	// the connection, and wake then signals its channel. init(0) disables timeouts.
	c := &Client{opts: Options{MaxInFlight: 8, MaxInFlightBytes: 1 << 20}}
	c.sweeper.init(0)
	cn := newConn(&link{node: &Node{client: c}}, nil, wire.ServerHello{}, nil)
	// claimAll marks every pending call as replied to, and returns those calls. Their completions
	// are not delivered until they are passed to wake.
	claimAll := func() []*Call { return cn.endCalls(func(*Call) retry.Outcome { return retry.Replied }) }

	cn.sendProbe()
	// The probe has been replied to, but its completion is not delivered yet, so the next sendProbe
	// must do nothing.
	claimed := claimAll()
	cn.sendProbe()
	if len(claimAll()) > 0 {
		t.Fatal("the probe was resent before its previous completion was delivered")
	}
	// After the delivery, the call can be reused.
	wake(claimed)
	cn.sendProbe()
	if len(claimAll()) != 1 {
		t.Error("the probe was not resent after its previous completion was delivered")
	}
}

// A proxy uses a very distant deadline when it forwards a command that blocks forever, such as
// BRPOP q 0. If the tick count wrapped around, the attempt would time out immediately and the
// popped element would be lost.
func TestSweeper_DistantDeadlineDoesNotWrapAround(t *testing.T) {
	c := new(Client)
	c.sweeper.init(time.Minute)
	// With ForwardOptions.Extended set, attemptContext converts the context's deadline into a tick
	// count for the sweeper to enforce. At 50 ms per tick, 100 years is far more than 32 bits can
	// hold.
	ctx, cancel := context.WithTimeout(t.Context(), 100*365*24*time.Hour)
	defer cancel()
	cl := &Call{Raw: true, forwarding: ForwardOptions{Extended: t.Context(), Extra: time.Second}}
	c.attemptContext(ctx, cl)
	// Tick counts are 32 bits wide and compared by their signed difference, which is negative after
	// a wraparound.
	if left := int32(cl.expires - c.sweeper.now.Load()); left <= 0 {
		t.Errorf("the call expires in %d ticks, want a time in the future", left)
	}
}
