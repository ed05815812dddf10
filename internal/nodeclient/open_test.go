package nodeclient_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unicode"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests how Open chooses among its addresses and reports failures. newFakeServer starts
// an in-process TCP server, whose hello field lets a test replace the reply to the client's
// handshake. clusterBubble(t, nodes, partitions, f) provides a fake cluster fc on a simulated
// clock, and fc.open opens another client for it.

// silentAddress returns the address of a listener that never accepts connections, so that they wait
// in its backlog without ever receiving a reply.
func silentAddress(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}

func TestOpen_RejectsInvalidOptions(t *testing.T) {
	// The cases have no addresses, an address without a port, and more than maxConnections
	// connections.
	for _, opts := range []Options{{}, {Addresses: []string{"nohost"}}, {Addresses: []string{"h:1"}, Connections: 17}} {
		if _, err := Open(context.Background(), opts); err == nil {
			t.Errorf("Open(%+v) succeeded, want an error", opts)
		}
	}
}

func TestOpen_ReportsWhyItFailed(t *testing.T) {
	s := newFakeServer(t)
	ctx := context.Background()
	s.Hello = func(h wire.ClientHello) wire.ServerHello {
		if h.Auth != wire.AuthPassword || h.Username != "ann" || h.Password != "right" || h.ClientName != "tests" {
			return wire.ServerHello{Status: wire.Unauthenticated, Message: "wrong password"}
		}
		return wire.ServerHello{Version: 1, Limits: wire.DefaultLimits()}
	}
	opts := Options{Addresses: []string{s.address()}, Username: "ann", Password: "wrong", Name: "tests"}
	// A wrong password is reported with the server's message, and must not be quoted in the error.
	_, err := Open(ctx, opts)
	if e := wantErr(t, err, ErrUnauthenticated); e.Message != "wrong password" || strings.Contains(err.Error(), "wrong\"") {
		t.Fatalf("Open() = %v, want the server's message without the password", e)
	}
	opts.Password = "right"
	c, err := Open(ctx, opts)
	must(t, err)
	must(t, c.Close())

	// It is a protocol error if the server rejects the client's protocol version, or selects one
	// that the client does not support (9).
	s.Hello = func(wire.ClientHello) wire.ServerHello { return wire.ServerHello{Status: wire.UnsupportedVersion} }
	_, err = Open(ctx, opts)
	wantErr(t, err, ErrProtocol)
	s.Hello = func(wire.ClientHello) wire.ServerHello {
		return wire.ServerHello{Version: 9, Limits: wire.DefaultLimits()}
	}
	_, err = Open(ctx, opts)
	wantErr(t, err, ErrProtocol)
	s.Stop()
	_, err = Open(ctx, opts)
	wantErr(t, err, ErrUnavailable)
}

func TestOpen_FailsWhenItsContextExpires(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
	defer cancel()
	_, err := Open(ctx, Options{Addresses: []string{silentAddress(t)}})
	wantErr(t, err, ErrTimeout)
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
}

func TestOpen_UsesTheFirstAddressThatResponds(t *testing.T) {
	dead := newFakeServer(t)
	dead.Stop()
	s := newFakeServer(t)
	c := open(t, s, func(o *Options) { o.Addresses = []string{dead.address(), s.address()} })
	must(t, c.Ping(context.Background()))
	if s.Requests.Load() != 1 {
		t.Fatalf("the second server received %d requests, want 1", s.Requests.Load())
	}
}

func TestOpen_DoesNotWaitForASilentAddress(t *testing.T) {
	t.Parallel()
	s := newFakeServer(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	c, err := Open(ctx, Options{Addresses: []string{silentAddress(t), s.address()}, DialTimeout: time.Hour})
	must(t, err)
	defer c.Close()
	must(t, c.Ping(ctx))
}

// The first address rejects the login, and Open then waits for the second, which never replies. The
// client must not keep redialing the first in the meantime, because servers limit failed logins.
func TestOpen_DoesNotRetryAWrongPassword(t *testing.T) {
	t.Parallel()
	s := newFakeServer(t)
	var logins atomic.Int32
	s.Hello = func(wire.ClientHello) wire.ServerHello {
		logins.Add(1)
		return wire.ServerHello{Status: wire.Unauthenticated}
	}
	_, err := Open(t.Context(), Options{Addresses: []string{s.address(), silentAddress(t)}, Username: "ann", DialTimeout: 3 * time.Second})
	wantErr(t, err, ErrUnauthenticated)
	if errors.Is(err, ErrUnavailable) {
		t.Errorf("Open() = %v, want only the authentication error and no error from the silent address", err)
	}
	if n := logins.Load(); n > 3 { // on a busy machine, the link may redial before Open retires it
		t.Errorf("the client tried to log in %d times, want at most 3", n)
	}
}

func TestOpen_RejectsAServerFromAnotherCluster(t *testing.T) {
	first := newFakeServer(t)
	second := newFakeServer(t)
	second.Hello = func(wire.ClientHello) wire.ServerHello {
		return wire.ServerHello{Version: 1, Limits: wire.DefaultLimits(), ClusterID: "another"}
	}
	c := open(t, first, func(o *Options) {
		o.Addresses = append(o.Addresses, second.address())
		o.Timeout = 200 * time.Millisecond
	})
	first.Stop()
	// The only reachable server now has a different cluster ID, so the client must not use it.
	if err := c.Ping(context.Background()); err == nil || second.Requests.Load() != 0 {
		t.Fatalf("Ping() = %v, and the other cluster received %d requests, want an error and no requests",
			err, second.Requests.Load())
	}
}

func TestClusterReplaced_NeedsAMajorityOrAllSeeds(t *testing.T) {
	// In nodes, "-" is a member that is down, "+" is one that is up, and a letter names the cluster
	// of a foreign node. The first nodes are the seeds.
	for _, test := range []struct {
		nodes    string
		seeds    int
		replaced bool
	}{
		{"x-", 1, false}, {"x--", 1, false}, {"xy-", 3, false}, {"xx---", 3, false}, {"xx+--", 2, false},
		{"+xx", 1, true}, {"xx---", 2, true},
	} {
		withSeeds := func(o *Options) {
			for i := 1; i < test.seeds; i++ {
				o.Addresses = append(o.Addresses, fakeAddress(i))
			}
		}
		clusterBubble(t, len(test.nodes), 1, func(t *testing.T, fc *fakeCluster, c *Client) {
			for i, state := range test.nodes {
				if state != '+' {
					fc.kill(i)
				}
			}
			for i, state := range test.nodes {
				if unicode.IsLetter(state) {
					synctest.Wait()
					fc.nodes[i].Hello = func(wire.ClientHello) wire.ServerHello {
						return wire.ServerHello{Version: 1, Limits: wire.DefaultLimits(),
							ClusterID: string(state), NodeID: fakeAddress(i)}
					}
					fc.revive(i)
				}
			}
			time.Sleep(time.Hour)
			if _, err := c.Put(t.Context(), "k", nil); errors.Is(err, ErrClusterReplaced) != test.replaced {
				t.Errorf("%+v: Put() = %v", test, err)
			}
		}, withSeeds)
	}
}

// Node 0, the first address, is still loading its data and rejects every request, and its partition
// has moved to node 1. Open must fetch the cluster's layout from the second address instead, so
// that writes to all three partitions succeed.
func TestOpen_SkipsANodeThatIsLoading(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, _ *Client) {
		fc.lead(1, 0)
		fc.setHooks(func(node int, fs *fakeSession, r *wire.Request) bool {
			if node == 0 {
				fs.Out = wire.AppendErrorReply(fs.Out, r.ID, wire.Loading, 0, "loading")
			}
			return node == 0
		}, nil)
		c := fc.open(t, func(o *Options) { o.Addresses = []string{fakeAddress(0), fakeAddress(2)} })
		defer c.Close()
		for partition := range 3 {
			_, err := c.Put(t.Context(), fc.keyIn(partition), nil)
			must(t, err)
		}
	})
}

// A node that is starting up rejects logins with LOADING. A negative Timeout means no limit, so
// Open must keep trying until the node is ready.
func TestOpen_WithoutATimeoutWaitsForANodeThatIsLoading(t *testing.T) {
	clusterBubble(t, 1, 1, func(t *testing.T, fc *fakeCluster, _ *Client) {
		readyAt := time.Now().Add(time.Minute)
		server := fc.nodes[0]
		accept := server.Hello
		server.Hello = func(h wire.ClientHello) wire.ServerHello {
			reply := accept(h)
			if time.Now().Before(readyAt) {
				reply.Status = wire.Loading
			}
			return reply
		}
		c := fc.open(t, func(o *Options) { o.Timeout = -1 })
		defer c.Close()
		if early := time.Until(readyAt); early > 0 {
			t.Errorf("Open returned %v before the node was ready", early)
		}
	})
}
