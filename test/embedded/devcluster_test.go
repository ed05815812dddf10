//go:build integration || long

package embedded

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// startDevCluster starts a development cluster: n nodes inside the test process, which sync every
// write to disk.
func startDevCluster(t *testing.T, n int) *vegadb.DevCluster {
	t.Helper()
	return vegadbtest.StartCluster(t, n, func(cfg *vegadb.Config) { cfg.Partitions, cfg.Fsync = suite.Size(6, 16), "always" })
}

func TestDevCluster_NeedsNoConfiguration(t *testing.T) {
	t.Parallel()
	c, err := vegadb.StartDevCluster(t.Context(), 1, vegadb.DevConfig{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	db := inprocess.Open(t, client.Options{Addresses: c.Addrs()})
	if _, err := db.Put(t.Context(), "k", []byte("v")); err != nil {
		t.Fatal(err)
	}
}

func TestDevCluster_ServesClientsFromEveryNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startDevCluster(t, 3)
		for i, addr := range c.Addrs() {
			db := inprocess.Open(t, client.Options{Addresses: []string{addr}})
			for j := range 50 {
				key := fmt.Sprintf("key-%d-%d", i, j)
				if _, err := db.Put(t.Context(), key, []byte(key)); err != nil {
					t.Fatalf("Put(%s) through %s failed: %v", key, addr, err)
				}
				if value, err := db.Get(t.Context(), key); err != nil || string(value) != key {
					t.Fatalf("Get(%s) through %s = %q, %v; want the key as its value", key, addr, value, err)
				}
			}
		}
	})
}

// A receipt reports the acknowledgment level that a write actually received. A conditional write
// waits for a quorum even if the client asked only for the leader's acknowledgment.
func TestReceipt_ReportsTheGuaranteesAWriteReceived(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startDevCluster(t, 3)
		db := inprocess.Open(t, client.Options{Addresses: c.Addrs()})
		var r client.Receipt
		for _, step := range []struct {
			asked, got client.Acks
			opts       []client.Option
		}{
			// Each row gives the requested level, the level that the receipt must report, and extra
			// options.
			{client.AcksQuorum, client.AcksQuorum, nil},
			{client.AcksLeader, client.AcksLeader, nil},
			{client.AcksLeader, client.AcksQuorum, []client.Option{client.IfPresent()}},
		} {
			opts := append(step.opts, client.WithAcks(step.asked), client.WithReceipt(&r))
			if _, err := db.Put(t.Context(), "k", []byte("v"), opts...); err != nil {
				t.Fatal(err)
			}
			if r.Acks != step.got || r.Version == 0 || r.Term == 0 || r.Durability != client.SyncAlways {
				t.Errorf("receipt for acks %v = %+v, want acks %v, a version, a term and SyncAlways",
					step.asked, r, step.got)
			}
		}
	})
}

// The test restarts each node in turn while clients increment counters. A node transfers its
// leadership before a graceful shutdown, so no request should fail, and every increment must be
// applied exactly once.
func TestRollingRestart_CausesNoFailedRequests(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startDevCluster(t, 3)
		db := inprocess.Open(t, client.Options{Addresses: c.Addrs()})
		var stop atomic.Bool
		var acked atomic.Int64
		var wg sync.WaitGroup
		for w := range suite.Size(4, 8) {
			wg.Add(1)
			go func() {
				defer wg.Done()
				for i := 0; !stop.Load(); i++ {
					key := fmt.Sprintf("key-%d-%d", w, i%100)
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					_, err := db.Increment(ctx, key, 1)
					cancel()
					if err != nil && !errors.Is(err, context.Canceled) {
						t.Errorf("Increment(%s) failed: %v", key, err)
						return
					}
					acked.Add(1)
				}
			}()
		}
		for i := range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			if err := c.Stop(ctx, i); err != nil {
				t.Errorf("stopping node %d failed: %v", i, err)
			}
			if _, err := c.Restart(i); err != nil {
				t.Fatal(err)
			}
			if err := c.WaitSettled(ctx); err != nil {
				t.Fatal(err)
			}
			cancel()
		}
		stop.Store(true)
		wg.Wait()
		var sum int64
		for w := range suite.Size(4, 8) {
			for i := range 100 {
				// Adding zero reads the counter, and returns 0 for a key that was never written.
				n, err := db.Increment(t.Context(), fmt.Sprintf("key-%d-%d", w, i), 0)
				if err != nil {
					t.Fatal(err)
				}
				sum += n
			}
		}
		if sum != acked.Load() {
			t.Errorf("%d increments were acknowledged, but the counters add up to %d", acked.Load(), sum)
		}
	})
}
