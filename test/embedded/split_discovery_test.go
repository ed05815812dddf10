//go:build integration || long

package embedded

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
)

// A router learns of a split later than the nodes do. The test starts prefix watches and counts the
// keys throughout that interval, at a node and at a router. Every count must be exact, and every
// watch must receive the later writes to all partitions.
func TestSplit_IsNotMissedByNewWatchesOrCounts(t *testing.T) {
	withPool(t, func(p *pool) {
		const keys = 40
		t, ctx := p.t, p.t.Context()
		direct := inprocess.Open(t, client.Options{Addresses: p.Addrs()})
		routed := inprocess.Open(t, client.Options{Addresses: []string{p.routers[0].Addr()}})
		writeAll := func() {
			for i := range keys {
				_, err := direct.Put(ctx, fmt.Sprint("key-", i), nil)
				p.must(err)
			}
		}
		writeAll()
		_, err := direct.Admin(ctx, []byte(`{"op":"split","partition":0}`))
		p.must(err)
		var watchers []*client.Watcher
		for range 30 {
			for _, c := range []*client.Client{routed, direct} {
				w, err := c.WatchPrefix(ctx, "key-")
				p.must(err)
				watchers = append(watchers, w)
				if n, err := c.Count(ctx); n != keys || err != nil {
					t.Errorf("Count() = %d, %v, want %d", n, err, keys)
				}
			}
			time.Sleep(100 * time.Millisecond) // simulated
		}
		awaitPartitions(t, direct, 4)
		writeAll()
		for i, w := range watchers {
			if n := countChanges(ctx, w, keys); n != keys {
				t.Errorf("watch %d received %d changes, want %d", i, n, keys)
			}
		}
	})
}

// countChanges reads up to limit changes from w, and returns how many arrived within a few seconds.
func countChanges(ctx context.Context, w *client.Watcher, limit int) (n int) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	for _, err := range w.Changes(ctx) {
		if err != nil {
			break
		}
		n++
		if n == limit {
			break
		}
	}
	return n
}
