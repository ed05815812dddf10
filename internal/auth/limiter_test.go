package auth

import (
	"encoding/binary"
	"net/netip"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// These tests cover Limiter, which limits failed logins with one token bucket per client address.
// Each failed login takes a token. An address without tokens is
// locked out until its bucket refills.

func TestLimiter_ZeroDisablesTheLimit(t *testing.T) {
	l := NewLimiter(0, time.Now, nil)
	for range 1000 {
		if err := l.Take(netip.MustParseAddr("192.0.2.1")); err != nil {
			t.Fatal(err)
		}
	}
}

// IPv4 addresses are limited individually, whereas all IPv6 addresses in a /64 network share one
// bucket.
func TestLimiter_AddressesOfOneNetworkShareALimit(t *testing.T) {
	for _, tc := range []struct {
		a, b string
		same bool
	}{
		// Each row lists two addresses and whether they share a bucket.
		{"192.0.2.1", "192.0.2.2", false},
		{"192.0.2.1", "::ffff:192.0.2.1", true},
		{"2001:db8::1", "2001:db8::ffff:1", true},
		{"2001:db8::1", "2001:db8:0:1::1", false},
		{"fe80::1%eth0", "fe80::2%eth1", true},
	} {
		l := NewLimiter(1, func() time.Time { return time.Unix(0, 0) }, nil)
		// The bucket holds one token and never refills, so b is rejected only if it shares a's
		// bucket.
		l.Take(netip.MustParseAddr(tc.a))
		if limited := l.Take(netip.MustParseAddr(tc.b)) != nil; limited != tc.same {
			t.Errorf("%s and %s share a limit: %v, want %v", tc.a, tc.b, limited, tc.same)
		}
	}
}

// A flood of distinct addresses must neither grow the limiter without bound nor evict an address
// that is locked out.
func TestLimiter_MemoryIsBounded(t *testing.T) {
	now := time.Unix(0, 0)
	l := NewLimiter(10, func() time.Time { return now }, nil)
	// Lock one address out by taking all 10 of its tokens.
	attacker := netip.MustParseAddr("192.0.2.1")
	for range 10 {
		l.Take(attacker)
	}
	// Flood the limiter with addresses in 10.0.0.0/8 (0x0a000000 is 10.0.0.0).
	var ip [4]byte
	for i := range uint32(3 * maxTracked) {
		binary.BigEndian.PutUint32(ip[:], i|0x0a000000)
		l.Take(netip.AddrFrom4(ip))
	}
	if len(l.buckets) > maxTracked {
		t.Errorf("the limiter tracks %d addresses, want at most %d", len(l.buckets), maxTracked)
	}
	if l.Take(attacker) == nil {
		t.Error("a flood of other addresses evicted the locked-out address from the limiter")
	}
}

// An address must never be allowed more failed logins than its initial token bucket plus the tokens
// refilled since, for any sequence of attempts, successes and clock jumps.
func TestLimiter_AddressNeverExceedsItsRate(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		perMinute := rapid.IntRange(1, 20).Draw(t, "perMinute")
		now := time.Unix(1_000_000, 0)
		l := NewLimiter(perMinute, func() time.Time { return now }, nil)
		addr := netip.MustParseAddr("192.0.2.1")
		failures := 0
		elapsed := time.Duration(0)
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			// A negative step moves the clock backward. Only forward steps count toward the refill.
			step := time.Duration(rapid.IntRange(-5, 10).Draw(t, "seconds")) * time.Second
			now = now.Add(step)
			elapsed += max(0, step)
			l.Try(addr, func() error {
				if rapid.Bool().Draw(t, "right") {
					return nil
				}
				failures++
				return ErrWrong
			})
		}
		if maxFailures := float64(perMinute) * (1 + elapsed.Minutes()); float64(failures) > maxFailures+1e-6 {
			t.Fatalf("the limiter allowed %d failed logins, want at most %.1f", failures, maxFailures)
		}
	})
}

// The callback runs for every rejected attempt, but its report argument is true at most once a
// minute, which makes three reports in 150 seconds.
func TestLimiter_ReportsALockoutOnceAMinute(t *testing.T) {
	now := time.Unix(0, 0)
	rejections := 0
	reports := 0
	l := NewLimiter(2, func() time.Time { return now }, func(_ netip.Addr, report bool) {
		rejections++
		if report {
			reports++
		}
	})
	allowed := 0
	for range 150 {
		now = now.Add(time.Second)
		if l.Take(netip.MustParseAddr("192.0.2.1")) == nil {
			allowed++
		}
	}
	if rejections != 150-allowed || reports != 3 {
		t.Errorf("150 s of attempts produced %d rejections and %d reports, want %d and 3",
			rejections, reports, 150-allowed)
	}
}
