//go:build unix && (integration || long)

package faults

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file holds two helpers that prepare a cluster's data before a test injects a fault. fill
// grows the log and returns the values that must survive the fault, and snapshotAll moves that data
// into snapshot files.

// fill writes n keys, with values of about size bytes, from concurrent writers. It returns the keys
// and values that were acknowledged. A failed write fails the test, unless its outcome is unknown
// or ctx is done.
func fill(ctx context.Context, t *testing.T, cl *client.Client, n, size int) map[string]string {
	t.Helper()
	const writers = 8
	written := make([]map[string]string, writers)
	var wg sync.WaitGroup
	for w := range writers {
		written[w] = make(map[string]string)
		wg.Go(func() {
			// Writer w handles every eighth key and records it in its own map, so no lock is
			// needed.
			for i := w; i < n; i += writers {
				key := fmt.Sprint("fill-", i)
				value := fmt.Sprintf("%d-%s", i, strings.Repeat("x", size))
				if _, err := cl.Put(ctx, key, []byte(value)); err == nil {
					written[w][key] = value
					// A write whose reply was lost may or may not have been applied, so it is left out
					// of the result.
				} else if ctx.Err() == nil && !errors.Is(err, client.ErrUnknownOutcome) {
					t.Errorf("Put failed: %v", err)
				}
			}
		})
	}
	wg.Wait()
	all := make(map[string]string)
	for _, m := range written {
		for k, v := range m {
			all[k] = v
		}
	}
	return all
}

// snapshotAll makes every running node write snapshots, so that it can truncate its log.
func snapshotAll(t *testing.T, c *clustertest.Cluster) {
	t.Helper()
	for _, n := range c.Nodes() {
		if !n.Running() {
			continue
		}
		// Ask sends the request to this node only. SnapshotWait delays the reply until the
		// snapshots are complete.
		if r, err := n.Ask(waitCtx(t), wire.Request{Op: wire.OpSnapshot, OpFlags: wire.SnapshotWait}); err != nil ||
			r.Status != wire.OK {
			t.Fatalf("%s: snapshot request = %s %s, %v; want OK", n, r.Status, r.Body, err)
		}
	}
}
