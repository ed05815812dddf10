//go:build integration || long

package server_test

import (
	"context"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/server/local"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file contains helpers that are shared by the tests in this package. They build on package
// harness, which runs a server in the test process with a fake clock.

// beforeLoad puts the server in the state that it has during startup, when commands on keys receive
// a LOADING error. It does so by attaching the server to a new node (the storage and replication
// layer) that has not loaded its data yet. The test can end that state by calling Load on the
// returned node.
func beforeLoad(h *harness.Harness) *node.Node {
	n, err := node.Open(node.Options{Commands: types.Table(), Partitions: 8, Machine: node.Machine{Clock: h.Clock.Now}})
	if err != nil {
		h.T.Fatal(err)
	}
	h.T.Cleanup(func() { n.Close() })
	h.Server.Local = local.New(n, n.PartitionSet().Reader, n.TopologyCache())
	return n
}

// sendSplit sends data in randomly sized pieces, as TCP might deliver it, and returns the combined
// output. After each piece, it waits for the replies to the commands that are complete.
func sendSplit(c *harness.Conn, rng *rand.Rand, data string) string {
	var out string
	for len(data) > 0 {
		n := 1 + rng.IntN(len(data))
		out += c.Exchange(data[:n])
		data = data[n:]
	}
	return out
}

// fieldOf returns an unexported field of a backend, the object that executes or forwards the
// requests of one connection. Tests use it to inspect counters directly, because a leaking counter
// would not affect any reply until much later.
func fieldOf(b request.Backend, name string) reflect.Value {
	return reflect.ValueOf(b).Elem().FieldByName(name)
}

// withProxy gives the server a proxy, which is the component that forwards requests to other nodes,
// so that the server behaves like a cluster member. The proxy never actually connects to a cluster.
func withProxy(t testing.TB, o *server.Options) {
	o.Cluster = proxy.New(proxy.Options{
		Open: func(ctx context.Context) (proxy.Client, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		},
		RequestTimeout: harness.Timeout, MaxRequests: 100,
	})
	t.Cleanup(func() { o.Cluster.Close() })
}
