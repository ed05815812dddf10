package nodeclient_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests an optimization for callers that pass the same context to many calls. After
// sharedAfter consecutive calls with one context, the connection treats it as "shared": it
// registers a single cancellation callback for it, so that each call does not have to wait on the
// context separately.
//
// bubble(t, f, changes...) runs f in virtual time with a client c that has one connection to a fake
// server s. withholdReplies(s, op) makes the server accept requests for op without replying, until
// the returned function is called. The sweeper is the client's background check for timeouts, which
// runs at least once every maxTick while calls are active.

// startPuts starts n concurrent writes and returns a channel that receives their results. Each
// write is blocked before the next one starts, so they are queued in order.
func startPuts(ctx context.Context, c *Client, n int) <-chan error {
	errs := make(chan error, n)
	for range n {
		go func() { _, err := c.Put(ctx, "k", nil); errs <- err }()
		synctest.Wait()
	}
	return errs
}

// When many calls use the same context, the connection watches that context once on behalf of all
// of them. Canceling it must fail exactly those calls: writes that were already sent report an
// unknown outcome, and writes that were still queued report a plain cancellation or timeout.
func TestSharedContext_CancellationFailsOnlyItsOwnCalls(t *testing.T) {
	// A context is treated as shared after sharedAfter consecutive calls. MaxInFlight is set to
	// sent+1 below, so calls beyond that number are queued.
	const sent, unsent = 2 * nodeclient.SharedAfter, 10
	for _, cause := range []error{context.Canceled, context.DeadlineExceeded} {
		bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
			release := withholdReplies(s, wire.OpPut)
			shared, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			inWindow := startPuts(shared, c, sent)
			// The first of these two calls fills the in-flight window, and the second has to wait.
			others := startPuts(t.Context(), c, 2)
			waiting := startPuts(shared, c, unsent)
			// Give the sweeper time to run. It must keep watching a context that is in use.
			time.Sleep(time.Second / 2)
			if inner(c).WatchedContext() != shared.Done() {
				t.Fatal("the connection is not watching the shared context")
			}
			wantUnsent := ErrTimeout
			if cause == context.Canceled {
				wantUnsent = ErrCanceled
				cancel()
			}
			<-shared.Done()
			synctest.Wait()
			if len(inWindow) != sent || len(waiting) != unsent || len(others) != 0 {
				t.Fatalf("finished calls: %d sent, %d queued, %d with another context; want %d, %d, 0",
					len(inWindow), len(waiting), len(others), sent, unsent)
			}
			for range sent {
				if err := <-inWindow; !errors.Is(err, ErrUnknownOutcome) || !errors.Is(err, cause) {
					t.Errorf("Put() that was already sent returned %v, want "+
						"ErrUnknownOutcome wrapping %v",
						err, cause)
				}
			}
			for range unsent {
				wantErr(t, <-waiting, wantUnsent)
			}
			// The two calls with another context must still succeed once the server replies.
			s.clearIntercept()
			release()
			must(t, <-others)
			must(t, <-others)
		}, func(o *Options) { o.MaxInFlight = sent + 1 })
	}
}

func TestSharedContext_IsWatchedOnlyWhileCallsUseIt(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		// Run twice, to check that the connection can watch a new context after it has released the
		// first.
		for range 2 {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for range nodeclient.SharedAfter {
				_, err := c.Put(ctx, "k", nil)
				must(t, err)
			}
			if inner(c).WatchedContext() != ctx.Done() {
				t.Error("the connection is not watching the shared context")
			}
			// Let the sweeper, the client's periodic timeout check, notice that the context is
			// idle.
			time.Sleep(2 * nodeclient.MaxTick)
			if inner(c).WatchedContext() != nil {
				t.Error("the connection is still watching a context that no call uses")
			}
		}
	})
}
