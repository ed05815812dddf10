package nodeclient_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// These benchmarks measure the client's own overhead. They run over loopback TCP against a
// fakeServer, an in-process implementation of the native protocol that keeps its data in a map and
// has no log or replication.

// runConcurrently calls f a total of b.N times from the given number of goroutines, passing the
// goroutine's index and the iteration number.
func runConcurrently(b *testing.B, goroutines int, f func(g, i int)) {
	b.ReportAllocs()
	b.ResetTimer()
	var next atomic.Int64
	var wg sync.WaitGroup
	for g := range goroutines {
		wg.Add(1)
		go func() {
			defer wg.Done()
			for {
				i := int(next.Add(1))
				if i > b.N {
					return
				}
				f(g, i)
			}
		}()
	}
	wg.Wait()
}

// benchClient returns a client for a fake server that holds a 64-byte value under each of the keys
// from benchKeys.
func benchClient(b *testing.B) *Client {
	s := newFakeServer(b)
	c, err := Open(context.Background(), Options{Addresses: []string{s.address()}})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { c.Close() })
	value := make([]byte, 64)
	for i := range 1000 {
		if _, err := c.Put(context.Background(), fmt.Sprintf("key%013d", i), value); err != nil {
			b.Fatal(err)
		}
	}
	return c
}

// goroutineCounts returns the concurrency levels to benchmark: a single caller, a small service and
// a heavily loaded one.
func goroutineCounts() []int { return []int{1, 50, 1000} }

func benchKeys() []string {
	keys := make([]string, 1000)
	for i := range keys {
		keys[i] = fmt.Sprintf("key%013d", i)
	}
	return keys
}

func BenchmarkGet(b *testing.B) {
	keys := benchKeys()
	for _, goroutines := range goroutineCounts() {
		b.Run(fmt.Sprintf("goroutines=%d", goroutines), func(b *testing.B) {
			c := benchClient(b)
			runConcurrently(b, goroutines, func(_, i int) {
				if _, err := c.Get(context.Background(), keys[i%1000]); err != nil {
					b.Error(err)
				}
			})
		})
	}
}

func BenchmarkPut(b *testing.B) {
	keys := benchKeys()
	value := make([]byte, 64)
	for _, goroutines := range goroutineCounts() {
		b.Run(fmt.Sprintf("goroutines=%d", goroutines), func(b *testing.B) {
			c := benchClient(b)
			runConcurrently(b, goroutines, func(_, i int) {
				if _, err := c.Put(context.Background(), keys[i%1000], value); err != nil {
					b.Error(err)
				}
			})
		})
	}
}

// BenchmarkPutInCluster measures the cost of routing each write to one of 64 partitions and, unless
// sessions are disabled (plain=true), of giving it a session ID and a sequence number, which make
// retries safe. The fake server does no work, so any difference is due to the client and to 32
// extra bytes on the wire.
func BenchmarkPutInCluster(b *testing.B) {
	keys := benchKeys()
	value := make([]byte, 64)
	for _, noSessions := range []bool{true, false} {
		b.Run(fmt.Sprintf("plain=%v", noSessions), func(b *testing.B) {
			s := newFakeServer(b)
			s.Hello = func(h wire.ClientHello) wire.ServerHello {
				return wire.ServerHello{Version: 1, Limits: wire.DefaultLimits(), ClusterID: "c", Features: h.Features, NodeID: "n"}
			}
			// The second node leads nothing. It is listed only so that the client treats the server
			// as a cluster and routes each request.
			topology := wire.Topology{Epoch: 1, ClusterID: "c", Nodes: []wire.TopologyNode{{ID: "n", Address: s.address()}, {ID: "m"}}}
			for range 64 {
				topology.Partitions = append(topology.Partitions, wire.TopologyPartition{Replicas: []uint16{0}})
			}
			encoded := topology.Append(nil)
			s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
				body := []byte(nil)
				if r.Op == wire.OpTopology {
					body = encoded
				}
				// The intercept hook sees each request first, and returning true skips its
				// execution. Reply with an arbitrary version, 7.
				fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 7, body)
				return true
			})
			c := open(b, s, func(o *Options) { o.NoSessions = noSessions })
			runConcurrently(b, 1000, func(_, i int) {
				if _, err := c.Put(context.Background(), keys[i%1000], value); err != nil {
					b.Error(err)
				}
			})
		})
	}
}

// BenchmarkGetBatch reports the time per batch of 100 keys, not per key.
func BenchmarkGetBatch(b *testing.B) {
	keys := benchKeys()
	c := benchClient(b)
	runConcurrently(b, 50, func(_, i int) {
		at := i % 10 * 100
		if _, err := c.GetBatch(context.Background(), keys[at:at+100]); err != nil {
			b.Error(err)
		}
	})
}

// BenchmarkWriteBatch reports the time per batch of 100 writes, not per write.
func BenchmarkWriteBatch(b *testing.B) {
	keys := benchKeys()
	value := make([]byte, 64)
	c := benchClient(b)
	batches := make([]Batch, 50)
	runConcurrently(b, 50, func(g, i int) {
		at := i % 10 * 100
		batch := &batches[g]
		batch.Reset()
		for _, key := range keys[at : at+100] {
			batch.Put(key, value)
		}
		if _, err := c.Batch(context.Background(), batch); err != nil {
			b.Error(err)
		}
	})
}
