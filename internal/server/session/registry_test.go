package session

import (
	"net/netip"
	"testing"

	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

var here, there = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")

func TestAccept_KeepsToItsLimits(t *testing.T) {
	var d registry[int]
	enter := func(from netip.Addr, id int, want metrics.CloseReason) {
		t.Helper()
		entered := false
		c, refused := d.Admit(from, 3, 2, func() int { entered = true; return id })
		if refused != want || entered != (want == metrics.ClosedNot) || (entered && c != id) {
			t.Fatalf("connection %d from %s: %d, refused %q (made: %v), want %q", id, from, c, refused, entered, want)
		}
	}
	enter(here, 1, metrics.ClosedNot)
	enter(here, 2, metrics.ClosedNot)
	enter(here, 3, metrics.ClosedTooManyFromAddress)
	enter(there, 4, metrics.ClosedNot)
	enter(there, 5, metrics.ClosedTooMany)
	if n := len(d.Open()); n != 3 {
		t.Fatalf("%d connections are in, want 3", n)
	}
	if !d.Leave(1, here) || d.Leave(1, here) || d.Leave(3, here) {
		t.Fatal("who leaves is not counted once")
	}
	enter(here, 6, metrics.ClosedNot)
	if d.Closed() {
		t.Fatal("the door is closed")
	}
	d.Close()
	enter(there, 7, metrics.ClosedShutdown)
	if !d.Closed() {
		t.Fatal("the door is open")
	}
	for _, left := range []struct {
		c    int
		from netip.Addr
	}{{2, here}, {4, there}, {6, here}} {
		if !d.Leave(left.c, left.from) {
			t.Errorf("%d was not in", left.c)
		}
	}
	if len(d.perAddress) != 0 || len(d.Open()) != 0 {
		t.Errorf("what is left: %v", d.perAddress)
	}
}

func TestAccept_AdmitsEverybodyWithoutLimits(t *testing.T) {
	var d registry[int]
	for i := range 1000 {
		if _, refused := d.Admit(here, 0, 0, func() int { return i }); refused != metrics.ClosedNot {
			t.Fatalf("connection %d: %s", i, refused)
		}
	}
}

func TestAccept_RefusalsAreLoggedOncePerSecond(t *testing.T) {
	var d registry[int]
	logged := 0
	for now := int64(5000); now < 7500; now += 10 {
		if d.WorthLogging(now) {
			logged++
		}
	}
	if logged != 3 {
		t.Errorf("logged %d times in 2.5 s, want 3", logged)
	}
}
