package nodeclient

import (
	"testing"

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
