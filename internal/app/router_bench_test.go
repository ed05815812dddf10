//go:build integration || long

package app_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// instantCluster is a fake cluster that replies to every forwarded command immediately with the
// same value. It embeds fakeProxyClient, the tests' in-memory fake, for the rest of the interface
// between a router and its cluster.
type instantCluster struct{ fakeProxyClient }

var instantReply = []byte("$5\r\nhello\r\n")

func (*instantCluster) Forward(_ context.Context, _ int, _ *wire.Request, reply *wire.Response) error {
	reply.Body = instantReply
	return nil
}

// BenchmarkPipelinedGet measures the overhead of a router, the proxy that forwards clients'
// commands to a cluster. It sends pipelines of 100 GETs for different keys over one connection, to
// a cluster that replies immediately. One benchmark operation is one GET.
func BenchmarkPipelinedGet(b *testing.B) {
	const depth = 100
	// Start a router in front of the fake and open a Redis connection to it. ring.Even(64) divides
	// the hash slots among 64 partitions (shards), so the pipeline's keys are spread over many of
	// them.
	c := startRouter(b, &instantCluster{fakeProxyClient{t: b, slots: ring.Even(64)}}).dial()
	var pipeline bytes.Buffer
	for i := range depth {
		pipeline.WriteString(resptest.Command("GET", fmt.Sprint("key:", i)))
	}
	got := make([]byte, depth*len(instantReply))
	b.ReportAllocs()
	b.ResetTimer()
	for n := 0; n < b.N; n += depth {
		if _, err := c.Write(pipeline.Bytes()); err != nil {
			b.Fatal(err)
		}
		if _, err := io.ReadFull(c, got); err != nil {
			b.Fatal(err)
		}
	}
}
