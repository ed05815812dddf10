//go:build integration || long

package embedded

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests that client-side caching (CLIENT TRACKING) survives faults in a cluster. The
// server tells a client to discard a cached key with a RESP3 push message. Client.Words sends a
// command, returns its reply as text, and appends any push messages that arrived first to
// Client.Pushes, in the form "invalidate KEY".
//
// bubble.Test runs a test on a simulated clock and network. dialRESP3 connects and runs any setup
// commands that follow the address. A router is a separate server that stores no data and forwards
// requests to the nodes. "VEGA CONSISTENCY local" lets a connection read from a replica without
// contacting the leader.

// cache is a client with a client-side cache. It rereads a key only after the server has
// invalidated it.
type cache struct {
	*resptest.Client
	values map[string]string
	hits   int
}

// get applies any pending invalidations, and then returns key's value from the cache or, on a miss,
// from the server.
func (c *cache) get(key string) string {
	c.Words("PING") // collects pending invalidation messages
	for _, push := range c.Pushes {
		for _, invalid := range strings.Fields(push)[1:] {
			// "invalidate nil" invalidates every key.
			if invalid == "nil" {
				clear(c.values)
			}
			delete(c.values, invalid)
		}
	}
	c.Pushes = nil
	if value, ok := c.values[key]; ok {
		c.hits++
		return value
	}
	value := c.Words("GET " + key)
	// Cache only real values, which all begin with "round", and not error replies.
	if strings.HasPrefix(value, "round") {
		c.values[key] = value
		c.Pushes = withoutKey(c.Pushes, key)
	}
	return value
}

// withoutKey discards the invalidations of key that arrived before its value.
func withoutKey(pushes []string, key string) (kept []string) {
	for _, push := range pushes {
		if push != "invalidate "+key {
			kept = append(kept, push)
		}
	}
	return kept
}

// breakable is a network that can close all the connections accepted on a given address.
type breakable struct {
	network.Network
	mu       sync.Mutex
	accepted []net.Conn
}

type breakableListener struct {
	net.Listener
	owner *breakable
}

func (b *breakable) Listen(address string, keepAlive net.KeepAliveConfig) (net.Listener, error) {
	l, err := b.Network.Listen(address, keepAlive)
	return breakableListener{l, b}, err
}

func (l breakableListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.owner.mu.Lock()
		defer l.owner.mu.Unlock()
		l.owner.accepted = append(l.owner.accepted, conn)
	}
	return conn, err
}

// closeConns closes all connections that were accepted on addr.
func (b *breakable) closeConns(addr string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, conn := range b.accepted {
		if conn.LocalAddr().String() == addr {
			conn.Close()
		}
	}
}

// Clients cache keys with CLIENT TRACKING, through a node and through a router. After each fault (a
// partition split, lost connections, a failover), the test overwrites all keys. Every cache must
// eventually return the new values, which it cannot do if an invalidation was lost.
func TestClientTracking_CachesAreNotStaleAfterAFault(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const keys = 24
		faultyNet := &breakable{Network: bubble.Network(t)}
		cluster := vegadbtest.StartCluster(t, 3, func(cfg *vegadb.Config) {
			cfg.Partitions = 3
			cfg.Machine = &node.Machine{Network: faultyNet}
		})
		db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs()})
		var caches []*cache
		for _, addr := range []string{cluster.Nodes()[0].Addr(), inprocess.StartRouter(t, cluster.Addrs()).Addr()} {
			// Cover both modes: tracking the keys that the client has read, and broadcasting all
			// changes.
			for _, mode := range []string{"", " BCAST"} {
				c := dialRESP3(t, addr, "VEGA CONSISTENCY local", "CLIENT TRACKING ON"+mode)
				caches = append(caches, &cache{Client: c, values: map[string]string{}})
			}
		}
		admin := func(request string) {
			suite.EventuallySucceeds(t, func() error {
				_, err := db.Admin(t.Context(), []byte(request))
				return err
			})
		}
		for _, fault := range []struct {
			name  string
			cause func()
		}{
			// The first round fills the caches, and the second checks invalidation without a fault.
			{"none", func() {}},
			{"none again", func() {}},
			{"a split", func() {
				admin(`{"op":"split","partition":1}`)
				awaitPartitions(t, db, 4)
			}},
			{"lost connections", func() {
				for i, n := range cluster.Nodes() {
					if i > 0 { // the caches are connected to the first node
						faultyNet.closeConns(n.Addr())
					}
					faultyNet.closeConns(n.PeerAddr())
				}
			}},
			{"a failover", func() { cluster.Stop(context.Background(), 1) }},
		} {
			fault.cause()
			want := "round after " + fault.name
			for i := range keys {
				suite.EventuallySucceeds(t, func() error {
					_, err := db.Put(t.Context(), fmt.Sprint("key", i), []byte(want))
					return err
				})
			}
			for n, c := range caches {
				// A pass that is served entirely from the cache proves that the values are really
				// cached.
				suite.EventuallySucceeds(t, func() error {
					c.hits = 0
					for i := range keys {
						if got := c.get(fmt.Sprint("key", i)); got != want {
							return fmt.Errorf("cache %d returned %q for key%d, want %q", n, got, i, want)
						}
					}
					if c.hits < keys {
						return fmt.Errorf("after %s, cache %d had hits for only %d of %d keys",
							fault.name, n, c.hits, keys)
					}
					return nil
				})
			}
		}
	})
}
