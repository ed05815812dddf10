//go:build integration || long

package app_test

import (
	"context"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A router is a proxy that forwards clients' requests to the nodes of a cluster. A node cannot tell
// when a router's client disconnects, so only a time limit can abort a script that loops forever.
// The router must cap that limit at its request-timeout setting, even if the client's deadline is
// later. The client here uses VegaDB's native binary protocol, in which a request can carry a
// deadline.
func TestScript_NativeClientDeadlineIsCappedAtRequestTimeout(t *testing.T) {
	const timeout = time.Minute
	f := newFakeProxyClient(t)
	timeLimit := make(chan time.Duration, 1)
	// f is a fake cluster, whose before hook receives each request that the router forwards.
	// Capture the request's time limit, and return true to supply the reply in place of the fake.
	f.before = func(_ context.Context, _ int, req *wire.Request, reply *wire.Response) (bool, error) {
		if want := wire.FlagDeadline | wire.FlagTimeLimit; req.Flags&want != want {
			t.Errorf("request flags = %#x, want FlagDeadline and FlagTimeLimit", req.Flags)
		}
		timeLimit <- time.Duration(req.DeadlineMs) * time.Millisecond
		reply.Body = []byte(":1\r\n")
		return true, nil
	}
	r := startRouter(t, f, func(s *config.Router) { s.RequestTimeout = timeout })
	// The client allows an hour, far longer than the router's one minute.
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	c, err := client.Open(ctx, client.Options{Addresses: []string{r.Addr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	// Encode EVAL "return 1" 0 as a native request that expects a RESP2 reply.
	body := appendCommand(nil, 2, [][]byte{[]byte("eval"), []byte("return 1"), []byte("0")})
	// Forward sends the request exactly as given. The 0 is a partition number.
	if err := nodeclient.Of(c).Forward(ctx, 0, &wire.Request{Op: wire.OpCommand, Body: body},
		new(wire.Response)); err != nil {
		t.Fatal(err)
	}
	if got := <-timeLimit; got <= 0 || got > timeout {
		t.Errorf("script time limit = %v, want a positive duration of at most %v", got, timeout)
	}
}
