//go:build integration || long

package session

import (
	"net/netip"
	"testing"

	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

var addrA, addrB = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")

func newRegistry() *registry {
	return &registry{open: map[*Session]struct{}{}, perAddress: map[netip.Addr]int{}}
}

// The registry allows three connections in total and two per address. The test hits both limits,
// checks that Leave frees a place, and checks that a closed registry rejects new connections. A
// reason of NotClosed means that the connection was admitted.
func TestRegistry_EnforcesItsLimits(t *testing.T) {
	d := newRegistry()
	// admit tries to connect from an address and checks the outcome. The registry must create and
	// return a session if and only if it admits the connection.
	admit := func(from netip.Addr, want metrics.CloseReason) *Session {
		t.Helper()
		ses := &Session{RemoteAddr: netip.AddrPortFrom(from, 1)}
		created := false
		got, refused := d.Admit(from, 3, 2, func() *Session { created = true; return ses })
		if refused != want || created != (want == metrics.NotClosed) || created != (got == ses) {
			t.Fatalf("Admit(%s) = %p, %q (created: %v), want reason %q", from, got, refused, created, want)
		}
		return ses
	}
	// The third connection from addrA exceeds the per-address limit.
	first := admit(addrA, metrics.NotClosed)
	second := admit(addrA, metrics.NotClosed)
	refused := admit(addrA, metrics.ClosedTooManyFromAddress)
	// Another address may still connect, but only until the total reaches three.
	third := admit(addrB, metrics.NotClosed)
	admit(addrB, metrics.ClosedTooMany)
	if n := len(d.Open()); n != 3 {
		t.Fatalf("Open returned %d connections, want 3", n)
	}
	// Remove one connection. Removing it again, or removing a rejected one, must have no effect.
	if !d.Leave(first) || d.Leave(first) || d.Leave(refused) {
		t.Fatal("Leave must return true exactly once, and only for an admitted connection")
	}
	// That made space under both limits.
	fourth := admit(addrA, metrics.NotClosed)
	if d.Closed() {
		t.Fatal("Closed() = true before Close")
	}
	// After Close, the reason for a rejection is the shutdown, even though the registry is also
	// full.
	d.Close()
	admit(addrB, metrics.ClosedShutdown)
	if !d.Closed() {
		t.Fatal("Closed() = false after Close")
	}
	// Open connections can still leave a closed registry, and must leave no per-address entries
	// behind.
	for _, ses := range []*Session{second, third, fourth} {
		if !d.Leave(ses) {
			t.Errorf("Leave(%s) = false for an open connection", ses.RemoteAddr)
		}
	}
	if len(d.perAddress) != 0 || len(d.Open()) != 0 {
		t.Errorf("per-address counts = %v after all connections left, want an empty registry", d.perAddress)
	}
}

func TestRegistry_AdmitsAllConnectionsWithoutLimits(t *testing.T) {
	d := newRegistry()
	for i := range 1000 {
		// Zero disables both the total limit and the per-address limit.
		if _, reason := d.Admit(addrA, 0, 0, func() *Session { return new(Session) }); reason != metrics.NotClosed {
			t.Fatalf("Admit rejected connection %d with %q, want no limit", i, reason)
		}
	}
}

// The test simulates a rejection every 10 ms for 2.5 seconds. Only those at 0, 1 and 2 seconds may
// be logged.
func TestAccept_RejectionsAreLoggedOncePerSecond(t *testing.T) {
	var connections Connections
	logged := 0
	// now is in milliseconds, and its starting value is arbitrary. rejectLog is the rate limiter
	// that Connections.reject consults before it logs.
	for now := int64(5000); now < 7500; now += 10 {
		if _, ok := connections.rejectLog.MayLog(now); ok {
			logged++
		}
	}
	if logged != 3 {
		t.Errorf("logged %d rejections in 2.5 s, want 3", logged)
	}
}
