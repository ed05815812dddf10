package client

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// A probe with two completions would fill its channel, and block the connection's reader at every later probe.
func TestProbe_IsNotSentAgainWhileItsReplyIsBeingDelivered(t *testing.T) {
	c := &Client{opts: Options{MaxInFlight: 8, MaxInFlightBytes: 1 << 20}}
	c.sweeper.init(0)
	cn := newConn(&link{node: &node{client: c}}, nil, wire.ServerHello{}, nil)
	claimAll := func() []*call { return cn.endCalls(func(*call) retry.Outcome { return retry.Replied }) }

	cn.sendProbe()
	answered := claimAll()
	cn.sendProbe()
	if len(claimAll()) > 0 {
		t.Fatal("the probe was sent again before its completion")
	}
	wake(answered)
	cn.sendProbe()
	if len(claimAll()) != 1 {
		t.Error("the probe was not sent again after its completion")
	}
}
