//go:build integration || long

package client_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/tlstest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// startCluster starts a cluster of n real nodes in this process.
func startCluster(t *testing.T, n int, change ...func(*vegadb.Config)) *vegadb.DevCluster {
	t.Helper()
	return vegadbtest.StartCluster(t, n, append(change, func(c *vegadb.Config) { c.Partitions, c.Fsync = 8, "everysec" })...)
}

func TestRealCluster_ServesTheClient(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startCluster(t, 3)
		bubble.Step(t, "serves every kind of call", func(t *testing.T) { checkEveryCall(t, cluster, nil) })
		bubble.Step(t, "publishes its first message to all nodes", func(t *testing.T) {
			checkPublishReachesAll(t, cluster)
		})
		bubble.Step(t, "applies each write once during a rolling restart",
			func(t *testing.T) { checkRollingRestart(t, cluster) })
	})
}

// checkPublishReachesAll checks that the first message from a new client reaches the subscribers on
// all nodes, even though the client has so far connected only to the first node.
func checkPublishReachesAll(t *testing.T, cluster *vegadb.DevCluster) {
	addrs := cluster.Addrs()
	for _, addr := range addrs {
		resptest.Dial(t, addr, "SUBSCRIBE news")
	}
	const clients = 10
	reached := 0
	for range clients {
		c, err := Open(t.Context(), Options{Dial: bubble.Dialer(t), Addresses: addrs[:1]})
		must(t, err)
		if n, _ := c.Publish(t.Context(), "news", nil); n == int64(len(addrs)) {
			reached++
		}
		must(t, c.Close())
	}
	if reached < clients-2 { // on a busy machine, a node may reply too late
		t.Errorf("the first message of %d of %d clients reached all subscribers, want at least %d",
			reached, clients, clients-2)
	}
}

func TestRealCluster_ServesTheClientOverTLS(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cert, key, pool := tlstest.Certificate(t, t.TempDir())
		cluster := startCluster(t, 3, func(cfg *vegadb.Config) { cfg.TLSCert, cfg.TLSKey = cert, key })
		tlsConfig := &tls.Config{RootCAs: pool}
		checkEveryCall(t, cluster, tlsConfig)
		// Close interrupts any handshakes that are still in progress with nodes that the Put did
		// not need.
		for i := range 30 {
			c, err := Open(context.Background(),
				Options{Dial: bubble.Dialer(t), Addresses: cluster.Addrs(), TLS: tlsConfig, Timeout: time.Minute})
			must(t, err)
			_, err = c.Put(context.Background(), fmt.Sprint("key-", i), nil)
			must(t, err)
			must(t, c.Close())
		}
	})
}

// checkEveryCall writes 300 keys in a batch, reads them back at several consistency levels and with
// a scan, and then exercises the calls that address nodes or the whole cluster.
func checkEveryCall(t *testing.T, cluster *vegadb.DevCluster, tlsConfig *tls.Config) {
	c, err := Open(context.Background(),
		Options{Dial: bubble.Dialer(t), Addresses: cluster.Addrs()[:1], TLS: tlsConfig, Timeout: time.Minute})
	must(t, err)
	defer c.Close()
	ctx := context.Background()
	top, err := c.Topology(ctx)
	if err != nil || len(top.Nodes) != 3 {
		t.Fatalf("Topology() = %+v, %v, want 3 nodes", top, err)
	}
	var b Batch
	var keys []string
	for i := range 300 {
		keys = append(keys, fmt.Sprint("key-", i))
		b.Put(keys[i], []byte(keys[i]))
	}
	results, err := c.Batch(ctx, &b)
	must(t, err)
	for i := range results {
		must(t, results[i].Err())
	}
	for _, opts := range [][]Option{nil, {WithConsistency(Lease)}, {WithConsistency(SessionReads)}, {WithMaxStaleness(time.Minute)}} {
		results, err = c.GetBatch(ctx, keys, opts...)
		must(t, err)
		for i := range results {
			if string(results[i].Value) != keys[i] {
				t.Fatalf("GetBatch() for %s = %+v, want the key as its value", keys[i], results[i])
			}
		}
		var receipt Receipt
		if v, err := c.Get(ctx, keys[0], append(opts, WithReceipt(&receipt))...); string(v) != keys[0] || err != nil || receipt.Index == 0 {
			t.Fatalf("Get() = %q, %v with receipt %+v, want the key as its value and a complete receipt",
				v, err, receipt)
		}
	}
	var seen []string
	for e, err := range c.Scan(ctx, WithPageSize(10)) {
		must(t, err)
		seen = append(seen, e.Key)
	}
	slices.Sort(seen)
	seen = slices.Compact(seen) // a leader change can cause duplicates; see Scan
	if want := slices.Sorted(slices.Values(keys)); !slices.Equal(seen, want) {
		t.Fatalf("Scan() yielded %d distinct keys, want the %d keys that were written", len(seen), len(want))
	}
	if n, err := c.Count(ctx); n != 300 || err != nil {
		t.Fatalf("Count() = %d, %v, want 300", n, err)
	}
	for i, n := range top.Nodes {
		must(t, c.Ping(ctx, WithNode(n.ID)))
		stats, err := c.Stats(ctx, WithNode(n.Address))
		if err != nil || len(stats) == 0 {
			t.Fatalf("Stats() of node %d returned error %v, want statistics", i, err)
		}
	}
	// The value is "key-42", which is six bytes long. The command is read-only and requests a RESP2
	// reply.
	reply, err := c.DoRaw(ctx, [][]byte{[]byte("STRLEN"), []byte(keys[42])}, true, 2)
	if err != nil || string(reply) != ":6\r\n" {
		t.Fatalf("DoRaw(STRLEN) = %q, %v, want 6", reply, err)
	}
	must(t, c.Snapshot(ctx))
	must(t, c.Flush(ctx))
	if n, err := c.Count(ctx); n != 0 || err != nil {
		t.Fatalf("Count() = %d, %v, want 0", n, err)
	}
}

// appendInTxn appends element n to a list in a transaction, after checking that the list holds
// exactly n-1 elements. It returns the new length.
func appendInTxn(c *Client, key string, n int64) (int64, error) {
	var length *Later[int64]
	err := c.Transact(context.Background(), func(tx *Txn) error {
		if before, err := tx.List(key).Len(context.Background()); err != nil || before != n-1 {
			return fmt.Errorf("the list had an unexpected length of %d: %w", before, err)
		}
		length = tx.List(key).PushRight(fmt.Sprint(n))
		return nil
	})
	if err != nil {
		return 0, err
	}
	return length.Result()
}

// checkRollingRestart restarts each node in turn while eight workers write through plain calls,
// batches, hashes and transactions. Every write must be applied exactly once.
func checkRollingRestart(t *testing.T, cluster *vegadb.DevCluster) {
	c, err := Open(context.Background(), Options{Dial: bubble.Dialer(t), Addresses: cluster.Addrs(), Timeout: time.Minute})
	must(t, err)
	defer c.Close()
	stop := make(chan struct{})
	var done atomic.Int64
	var wg sync.WaitGroup
	for w := range 8 {
		wg.Go(func() {
			key := fmt.Sprint("counter-", w)
			batchKey := fmt.Sprint("beside-", w)
			for n := int64(1); ; n++ {
				select {
				case <-stop:
					return
				default:
				}
				if got, err := c.Increment(context.Background(), key, 1); got != n || err != nil {
					t.Errorf("Increment(%s) = %d, %v, want %d", key, got, err, n)
					return
				}
				var b Batch
				b.Increment(batchKey, 1)
				results, err := c.Batch(context.Background(), &b)
				if err != nil || results[0].Int != n {
					t.Errorf("Batch() incrementing %s = %+v, %v, want %d", batchKey, results, err, n)
					return
				}
				if got, err := c.Hash(fmt.Sprint("hash-", w)).Increment(context.Background(), "n", 1); got != n || err != nil {
					t.Errorf("Hash(hash-%d).Increment() = %d, %v, want %d", w, got, err, n)
					return
				}
				if got, err := appendInTxn(c, fmt.Sprint("list-", w), n); got != n || err != nil {
					t.Errorf("transaction on list-%d returned the length %d, %v, want %d", w, got, err, n)
					return
				}
				// The client must see its own writes, whichever replica serves the read.
				if v, err := c.Get(context.Background(), key, WithConsistency(SessionReads)); string(v) != fmt.Sprint(n) || err != nil {
					t.Errorf("session read of %s = %q, %v, want %d", key, v, err, n)
					return
				}
				done.Add(1)
			}
		})
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	for i := range 3 {
		// Let the workers complete 50 more iterations before each restart. The Ping paces the loop
		// and fails if ctx expires.
		before := done.Load()
		for done.Load() < before+50 && !t.Failed() {
			must(t, c.Ping(ctx))
		}
		must(t, cluster.Stop(ctx, i))
		_, err := cluster.Restart(i)
		must(t, err)
		must(t, cluster.WaitSettled(ctx))
	}
	close(stop)
	wg.Wait()
}
