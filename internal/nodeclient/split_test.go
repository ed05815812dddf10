package nodeclient_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests calls that the client splits across partitions: write batches, read batches and
// scans. Each test runs in virtual time against a fakeCluster, which clusterBubble creates with the
// given numbers of nodes and partitions. fc.lead(node, partitions...) moves partitions to a new
// leader, where node -1 means no leader. Setting fc.pushing to false stops the cluster from
// notifying the client of such moves.

// In a cluster with 3 nodes and 8 partitions, a write batch is sent as one request per partition
// and a read batch as one request per node. The results must come back in the caller's order.
func TestBatch_IsSplitAndItsResultsAreInOrder(t *testing.T) {
	clusterBubble(t, 3, 8, func(t *testing.T, fc *fakeCluster, c *Client) {
		ctx := context.Background()
		requestsByOp := map[wire.Op]int{}
		var mu sync.Mutex
		fc.setHooks(func(_ int, _ *fakeSession, r *wire.Request) bool {
			mu.Lock()
			defer mu.Unlock()
			requestsByOp[r.Op]++
			return false
		}, nil)
		var b Batch
		var keys []string
		for i := range 100 {
			key := fmt.Sprint("key-", i)
			keys = append(keys, key)
			if i%2 == 0 {
				b.Put(key, []byte(key))
			} else {
				b.Increment(key, int64(i))
			}
		}
		// The last item, at index 100, fails on its own without failing the batch.
		b.Delete("absent")
		var receipt Receipt
		results, err := c.Batch(ctx, &b, WithReceipt(&receipt))
		must(t, err)
		if len(results) != 101 || receipt.Node == "" {
			t.Fatalf("Batch() returned %d results and receipt %+v, want 101 and a node", len(results), receipt)
		}
		for i, r := range results[:100] {
			if r.Version == 0 || r.Err() != nil || (i%2 == 1 && r.Int != int64(i)) {
				t.Errorf("Batch() result %d = %+v, want success with a version and, for an "+
					"increment, the new value", i, r)
			}
		}
		wantErr(t, results[100].Err(), ErrNotFound)
		keys = append(keys, "absent")
		results, err = c.GetBatch(ctx, keys)
		must(t, err)
		for i, r := range results[:100] {
			want := keys[i]
			if i%2 == 1 {
				want = fmt.Sprint(i)
			}
			if string(r.Value) != want || !r.Found() {
				t.Errorf("GetBatch() result %d = %+v, want value %q", i, r, want)
			}
		}
		wantErr(t, results[100].Err(), ErrNotFound)
		if requestsByOp[wire.OpWriteBatch] != 8 || requestsByOp[wire.OpGetBatch] != 3 || fc.rejections() != 0 {
			t.Errorf("requests by op = %v with %d rejected, want 8 write batches, 3 read batches and no rejections",
				requestsByOp, fc.rejections())
		}
	})
}

// Successive reads share one BatchBuffer. Results from an earlier read must never show through, and
// repeating a read must reuse the same memory.
func TestGetBatchInto_ReusesBufferWithoutStaleResults(t *testing.T) {
	clusterBubble(t, 3, 6, func(t *testing.T, fc *fakeCluster, c *Client) {
		ctx := context.Background()
		fc.pushing = false
		var keys []string
		for p := range 6 {
			keys = append(keys, fc.keysIn(p, 3)...)
		}
		for _, key := range keys {
			_, err := c.Put(ctx, key, []byte(key))
			must(t, err)
		}
		var buf BatchBuffer
		read := func(keys ...string) []Result {
			t.Helper()
			results, err := c.GetBatchInto(ctx, keys, &buf)
			must(t, err)
			if len(results) != len(keys) {
				t.Fatalf("GetBatchInto() returned %d results, want %d", len(results), len(keys))
			}
			for i, r := range results {
				if found := keys[i] != "absent"; r.Found() != found || (found && string(r.Value) != keys[i]) ||
					(!found && r.Value != nil) {
					t.Errorf("result for key %s = %+v, want a value equal to the key, or not found "+
						"for the absent key", keys[i], r)
				}
			}
			return results
		}
		read(keys...)
		// Missing keys now land in result slots that held values, and must not inherit those
		// values.
		read("absent", keys[7])
		read(slices.Repeat([]string{"absent"}, len(keys))...)
		// Move two leaders, so that some keys need a second request while the results for the other
		// keys are retained.
		fc.lead(2, 0, 1)
		read(keys...)

		first := read(keys[0])
		result := &first[0]
		value := &first[0].Value[0]
		if second := read(keys[0]); &second[0] != result || &second[0].Value[0] != value {
			t.Error("repeating the read allocated new memory, want the buffer to be reused")
		}
	})
}

// Leaders move without the client being notified. The client must resend only the rejected items,
// so that every counter is incremented exactly once.
func TestBatch_ResendsOnlyItemsWhoseLeaderMoved(t *testing.T) {
	clusterBubble(t, 3, 6, func(t *testing.T, fc *fakeCluster, c *Client) {
		ctx := context.Background()
		fc.pushing = false
		var b Batch
		var keys []string
		for p := range 6 {
			for _, key := range fc.keysIn(p, 3) {
				keys = append(keys, key)
				b.Increment(key, 1)
			}
		}
		fc.lead(2, 0, 1)
		results, err := c.Batch(ctx, &b)
		must(t, err)
		for i, r := range results {
			if r.Int != 1 {
				t.Errorf("Batch() result %d = %+v, want counter value 1", i, r)
			}
		}
		// Move two more leaders, so that the read batch also starts from stale routes.
		fc.lead(0, 1)
		time.Sleep(time.Second)
		fc.lead(1, 3)
		got, err := c.GetBatch(ctx, keys)
		must(t, err)
		for i, r := range got {
			if string(r.Value) != "1" {
				t.Errorf("GetBatch() result %d = %+v, want value 1", i, r)
			}
		}
		if len(results) != len(keys) || len(got) != len(keys) {
			t.Errorf("got %d write results and %d read results, want %d of each",
				len(results), len(got), len(keys))
		}
		if fc.rejections() == 0 {
			t.Error("no request was rejected, so no item had to be resent")
		}
	})
}

// One node hangs or dies, and its partitions fail over 500 ms later. Batches that include those
// partitions must complete soon after the failover.
func TestBatch_WaitsForFailoverOfAPartition(t *testing.T) {
	for _, hang := range []bool{true, false} {
		clusterBubble(t, 3, 6, func(t *testing.T, fc *fakeCluster, c *Client) {
			if hang {
				fc.hang(1)
			} else {
				fc.kill(1)
			}
			var b Batch
			var keys []string
			for p := range 6 {
				keys = append(keys, fc.keyIn(p))
				b.Increment(keys[p], 1)
			}
			began := time.Now()
			var wg sync.WaitGroup
			wg.Go(func() {
				results, err := c.Batch(context.Background(), &b)
				must(t, err)
				for i, r := range results {
					if r.Int != 1 {
						t.Errorf("Batch() result %d = %+v, want counter value 1", i, r)
					}
				}
			})
			wg.Go(func() {
				_, err := c.GetBatch(context.Background(), keys)
				must(t, err)
			})
			time.Sleep(500 * time.Millisecond)
			fc.failOver(1)
			wg.Wait()
			if took := time.Since(began); took > 1300*time.Millisecond {
				t.Errorf("the batches took %v, want at most 1.3s", took)
			}
		})
	}
}

// One of three partitions has no reachable leader. A batch that spans all three returns an error
// together with per-item results that identify the failed items.
func TestBatch_ResultsShowWhichItemsFailed(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		fc.kill(1)
		synctest.Wait()
		var b Batch
		for p := range 3 {
			b.Put(fc.keyIn(p), nil)
		}
		results, err := c.Batch(ctx, &b)
		e := wantErr(t, err, ErrUnknownOutcome)
		if len(results) != 3 || results[0].Err() != nil || results[2].Err() != nil {
			t.Fatalf("Batch() = %+v, want 3 results with the first and last successful", results)
		}
		wantErr(t, results[1].Err(), ErrUnavailable)
		if !errors.Is(e, ErrUnavailable) { // the underlying cause
			t.Errorf("Batch() error = %v, want it to wrap ErrUnavailable", e)
		}
		// If none of the writes was executed, the outcome is known and the error is plain
		// ErrUnavailable.
		b.Reset()
		b.Put(fc.keyIn(1), nil)
		ctx, cancel = context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		results, err = c.Batch(ctx, &b)
		wantErr(t, err, ErrUnavailable)
		if results != nil {
			t.Errorf("Batch() = %+v, want no results", results)
		}
		ctx, cancel = context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		results, err = c.GetBatch(ctx, []string{fc.keyIn(0), fc.keyIn(1), fc.keyIn(2)})
		wantErr(t, err, ErrUnavailable)
		if len(results) != 3 || results[0].Err() != nil || results[1].Err() == nil {
			t.Errorf("GetBatch() = %+v, want 3 results with the first successful and the second failed",
				results)
		}
	})
}

func TestBatches_RejectInapplicableOptions(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		// A TTL applies only to writes, and a consistency level only to reads.
		_, err := c.GetBatch(context.Background(), []string{"a", "b"}, WithTTL(time.Second))
		wantErr(t, err, ErrInvalidArgument)
		var b Batch
		b.Put("a", nil)
		b.Put("b", nil)
		_, err = c.Batch(context.Background(), &b, WithConsistency(Lease))
		wantErr(t, err, ErrInvalidArgument)
		canceled, cancel := context.WithCancel(context.Background())
		cancel()
		_, err = c.Batch(canceled, &b)
		wantErr(t, err, ErrCanceled)
	})
}

func TestScan_WalksAllPartitions(t *testing.T) {
	clusterBubble(t, 3, 8, func(t *testing.T, fc *fakeCluster, c *Client) {
		ctx := context.Background()
		var want []string
		for i := range 200 {
			want = append(want, fmt.Sprint("key-", i))
			_, err := c.Put(ctx, want[i], nil)
			must(t, err)
		}
		for _, opts := range [][]Option{{}, {WithKeysOnly()}, {WithConsistency(LocalReads)}} {
			var got []string
			for e, err := range c.Scan(ctx, append(opts, WithPageSize(7), WithPrefix("key-"))...) {
				must(t, err)
				got = append(got, e.Key)
			}
			slices.Sort(got)
			sorted := slices.Sorted(slices.Values(want))
			if !slices.Equal(got, sorted) {
				t.Errorf("Scan() returned the wrong set of keys: got %d keys, want %d", len(got), len(sorted))
			}
		}
		if n := fc.rejections(); n != 0 {
			t.Errorf("nodes rejected %d requests, want 0", n)
		}
	})
}

// With several connections per node, a scan must send all its page requests on the same connection,
// even while other calls use the remaining connections.
func TestScan_StaysOnOneOfSeveralConnections(t *testing.T) {
	clusterBubble(t, 2, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		ctx := context.Background()
		var wg sync.WaitGroup
		// Concurrent writes fill the call pool with calls that are assigned to different
		// connections.
		for i := range 100 {
			wg.Go(func() {
				_, err := c.Put(ctx, fmt.Sprint("key-", i), nil)
				must(t, err)
			})
		}
		wg.Wait()
		for range 10 {
			n := 0
			for _, err := range c.Scan(ctx, WithPageSize(3)) {
				must(t, err)
				_, err := c.Get(ctx, "key-1") // reuses calls from the pool
				must(t, err)
				n++
			}
			if n != 100 {
				t.Fatalf("Scan() returned %d entries, want 100", n)
			}
		}
	}, func(o *Options) { o.Connections = 4 })
}

// If a scan loses its node partway through a partition, it restarts that partition. It may return a
// few keys twice, but it must not miss any.
func TestScan_RestartsPartitionWhenItsNodeIsLost(t *testing.T) {
	for name, disrupt := range map[string]func(fc *fakeCluster, node int){
		"leader changes":     func(fc *fakeCluster, node int) { fc.lead((node+1)%3, node) },
		"connection is lost": func(fc *fakeCluster, node int) { fc.nodes[node].DropConnections(); synctest.Wait() },
		"node dies":          func(fc *fakeCluster, node int) { fc.kill(node); fc.failOver(node) },
		"node hangs":         func(fc *fakeCluster, node int) { fc.hang(node); fc.failOver(node) },
		"leader becomes unknown": func(fc *fakeCluster, node int) {
			fc.lead(-1, node)
			time.AfterFunc(time.Second, func() { fc.lead(2, node) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
				ctx := context.Background()
				want := map[string]bool{}
				for i := range 120 {
					key := fmt.Sprint("key-", i)
					want[key] = true
					_, err := c.Put(ctx, key, nil)
					must(t, err)
				}
				seen := 0
				disrupted := false
				for e, err := range c.Scan(ctx, WithPageSize(10)) {
					must(t, err)
					delete(want, e.Key)
					if seen++; seen == 15 && !disrupted {
						disrupted = true
						disrupt(fc, 0) // in the middle of partition 0
					}
				}
				// The disruption comes during the second page of 10 keys, so a restart repeats at
				// most 20 keys.
				if len(want) != 0 || seen > 120+20 {
					t.Errorf("Scan() missed %d keys and returned %d entries, want none missed and at "+
						"most 140 entries", len(want), seen)
				}
			})
		})
	}
}

// A scan whose connection is dropped after every page can never finish. It must return an error
// instead of restarting forever.
func TestScan_LimitsItsRestarts(t *testing.T) {
	const maxRestarts = 16
	clusterBubble(t, 1, 2, func(t *testing.T, fc *fakeCluster, c *Client) {
		ctx := context.Background()
		for i := range 40 {
			_, err := c.Put(ctx, fmt.Sprint("key-", i), nil)
			must(t, err)
		}
		var lastErr error
		entries := 0
		for _, err := range c.Scan(ctx, WithPageSize(3)) {
			// Each page holds three entries, so this is the end of a page.
			if entries++; entries%3 == 0 {
				fc.nodes[0].DropConnections()
				synctest.Wait()
			}
			lastErr = err
		}
		if lastErr == nil || entries > 3*(maxRestarts+3) {
			t.Errorf("Scan() ended with error %v after %d entries, want an error within %d restarts",
				lastErr, entries, maxRestarts)
		}
	})
}
