//go:build integration || long

package server_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

// batchOfPuts returns a request, in VegaDB's native binary protocol, that writes 64-byte values to
// n random keys out of 100,000. The body is an item count followed by the items. Each Begin call
// reserves space for a count or a length, which the matching Finish call fills in.
func batchOfPuts(n int) []byte {
	body := wire.BeginBatch(nil)
	for i := range n {
		start := len(body)
		body = wire.BeginWriteItem(body, wire.OpPut, 0)
		// The zeros passed to wire.AppendPut request a plain write, with no flags, no expiry and no
		// version condition.
		body = wire.AppendPut(body, 0, fmt.Sprintf("key:%012d", rand.IntN(100_000)), fmt.Sprintf("%064d", i), 0, 0)
		wire.FinishWriteItem(body, start)
	}
	wire.FinishBatch(body, 0, n)
	// The arguments are the request ID, the operation, its flags and the body.
	return harness.Frame(1, wire.OpWriteBatch, 0, body)
}

// batchOfGets returns a native-protocol frame that reads n random keys from the same range as
// batchOfPuts.
func batchOfGets(n int) []byte {
	body := wire.BeginBatch(nil)
	for range n {
		body = wire.AppendSized(body, fmt.Sprintf("key:%012d", rand.IntN(100_000)))
	}
	wire.FinishBatch(body, 0, n)
	return harness.Frame(2, wire.OpGetBatch, 0, body)
}

// BenchmarkNativeBatchOf100 measures the cost per key of batched reads and writes. It feeds frames
// directly to a session (the server-side state of one connection) and discards the replies, so it
// excludes network I/O.
func BenchmarkNativeBatchOf100(b *testing.B) {
	for name, makeBatch := range map[string]func(int) []byte{"GET": batchOfGets, "PUT": batchOfPuts} {
		b.Run(name, func(b *testing.B) {
			c := harness.New(b, harness.Options{}).ConnectNative()
			// Populate the store first, so that most of the measured requests find their keys.
			for range 1000 {
				c.Session.Input(batchOfPuts(100))
				c.Discard()
			}
			var frames [64][]byte
			for i := range frames {
				frames[i] = makeBatch(100)
			}
			b.ReportAllocs()
			i := 0
			for b.Loop() {
				c.Session.Input(frames[i%len(frames)])
				c.Discard()
				i++
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/100, "ns/key")
		})
	}
}
