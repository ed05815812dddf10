//go:build unix

package clustertest

import (
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
)

// Client returns a client of the cluster, which is closed at the end of the test.
func (c *Cluster) Client(t testing.TB) *client.Client {
	t.Helper()
	return openClient(t, c.ClientOptions())
}

func openClient(t testing.TB, o client.Options) *client.Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), readyWithin)
	defer cancel()
	cl, err := client.Open(ctx, o)
	if err != nil {
		t.Fatalf("clustertest: %v", err)
	}
	t.Cleanup(func() { cl.Close() })
	return cl
}

// Addrs returns the addresses of the nodes' client ports.
func (c *Cluster) Addrs() (addresses []string) {
	for _, n := range c.Nodes() {
		addresses = append(addresses, n.Addr)
	}
	return addresses
}

// ClientOptions returns the options for a client of the cluster.
func (c *Cluster) ClientOptions() client.Options {
	// A short timeout, because tests often connect to dead nodes.
	return client.Options{Addresses: c.Addrs(), DialTimeout: 2 * time.Second, NoSessions: !c.options.Sessions}
}

// lossyDial opens connections that break after about this time, at any point, so that replies are lost.
func lossyDial(
	rng *rand.Rand, life time.Duration,
) func(ctx context.Context, network, address string) (net.Conn, error) {
	var mu sync.Mutex
	var dialer net.Dialer
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		mu.Lock()
		defer mu.Unlock()
		time.AfterFunc(around(rng, life), func() { conn.Close() })
		return conn, nil
	}
}
