//go:build integration || long

package app_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// Writes through a router, the proxy in front of a cluster, must be executed exactly once while
// each of three real nodes in turn is stopped and restarted.
//
// A write whose node stops has to be retried, although it may already have been executed. Sessions
// make this safe: each write carries a session ID and a sequence number, and the cluster returns
// the stored reply if it sees that pair again. A client of VegaDB's native protocol supplies its
// own session, and the router supplies one for a Redis (RESP) client, so the test runs workers of
// both kinds.
//
// bubble.Test runs a test with a fake clock and a simulated network, so waiting takes no real time.
func TestFailover_WritesAreExecutedOnceWhileNodesStopAndStart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startDevCluster(t)
		r := startRealRouter(t, cluster.Addrs(), func(s *config.Router) { s.RequestTimeout = time.Minute })
		db, err := client.Open(t.Context(), client.Options{Dial: bubble.Dialer(t), Addresses: []string{r.Addr()}, Timeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		stop := make(chan struct{})
		stopped := func() bool {
			select {
			case <-stop:
				return true
			default:
				return false
			}
		}
		const workers = 2
		// Each worker increments its own counter and counts its writes. A lost or repeated write
		// makes the reply differ from that count.
		var nativeWrites, respWrites [workers]int
		var wg sync.WaitGroup
		for w := range workers {
			wg.Go(func() {
				for ; !stopped(); nativeWrites[w]++ {
					n, err := db.Increment(t.Context(), fmt.Sprint("native", w), 1)
					if err != nil || n != int64(nativeWrites[w]+1) {
						t.Errorf("Increment() = %d, %v; want %d", n, err, nativeWrites[w]+1)
						return
					}
				}
			})
			// The second worker uses a Redis connection, on which Next returns the next reply as
			// text.
			conn := r.dial()
			conn.Timeout = 3 * time.Minute
			wg.Go(func() {
				for ; !stopped(); respWrites[w]++ {
					conn.Send(fmt.Sprint("INCR resp", w))
					if got := conn.Next(); got != fmt.Sprint(respWrites[w]+1) {
						t.Errorf("INCR = %s, want %d", got, respWrites[w]+1)
						return
					}
				}
			})
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		// Restart the nodes one at a time, so that a majority is always available.
		for i := range 3 {
			if err := cluster.Stop(ctx, i); err != nil {
				t.Errorf("stopping node %d: %v", i, err)
			}
			if _, err := cluster.Restart(i); err != nil {
				t.Fatal(err)
			}
			if err := cluster.WaitSettled(ctx); err != nil {
				t.Fatal(err)
			}
		}
		close(stop)
		wg.Wait()
		t.Logf("increments per worker: native %v, RESP %v", nativeWrites, respWrites)
		if slices.Contains(nativeWrites[:], 0) || slices.Contains(respWrites[:], 0) {
			t.Error("a worker completed no writes during the restarts, want at least one from each")
		}
	})
}
