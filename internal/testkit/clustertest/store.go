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

// This file connects the Go client library to a test cluster of real server processes. It also
// provides a dial function that breaks connections at random, with which tests check how clients
// handle lost replies.

// Client returns a client for the cluster. It is closed when the test finishes.
func (c *Cluster) Client(t testing.TB) *client.Client {
	t.Helper()
	return openClient(t, c.ClientOptions())
}

// openClient opens a client that is closed when the test finishes. It fails the test on error.
func openClient(t testing.TB, o client.Options) *client.Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), readyTimeout)
	defer cancel()
	cl, err := client.Open(ctx, o)
	if err != nil {
		t.Fatalf("clustertest: %v", err)
	}
	t.Cleanup(func() { cl.Close() })
	return cl
}

// Addrs returns the client addresses of all nodes.
func (c *Cluster) Addrs() (addresses []string) {
	for _, n := range c.Nodes() {
		addresses = append(addresses, n.Addr)
	}
	return addresses
}

// ClientOptions returns the options for a client of the cluster. Unless Options.Sessions is set, it
// turns off client sessions, the mechanism that lets a server recognize a retried write. A write
// whose reply is lost then has an unknown outcome.
func (c *Cluster) ClientOptions() client.Options {
	// Use a short dial timeout, because tests often try to connect to dead nodes.
	return client.Options{Addresses: c.Addrs(), DialTimeout: 2 * time.Second, NoSessions: !c.options.Sessions}
}

// lossyDial returns a dial function whose connections are closed after a random time that averages
// lifetime. A connection can break in the middle of a request, so replies get lost.
func lossyDial(
	rng *rand.Rand, lifetime time.Duration,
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
		time.AfterFunc(jitter(rng, lifetime), func() { conn.Close() })
		return conn, nil
	}
}
