package auth

import (
	"fmt"
	"net/netip"
	"sync"
	"time"
)

const (
	// maxTracked is the maximum number of addresses that a Limiter remembers (about 1 MiB).
	maxTracked = 8192
	// evictSample is how many addresses it compares to remove one of them.
	evictSample = 16
)

// LimitedError refuses a login, because too many logins from the address have failed.
type LimitedError struct{ RetryAfter time.Duration }

func (e *LimitedError) Error() string {
	return fmt.Sprintf("too many failed logins from this address (auth-failures-per-minute): try again in %s",
		e.RetryAfter.Round(time.Second))
}

// Limiter allows a number of failed logins per minute for each address. It uses a token bucket per address,
// which starts full and is refilled continuously. IPv6 addresses with the same /64 prefix count as one,
// because a household or host usually gets a whole /64.
//
// The memory is limited. If maxTracked addresses are stored, a new one replaces the one with the fewest
// failures in a small sample. A nil Limiter allows everything.
type Limiter struct {
	perMinute float64
	clock     func() time.Time
	refused   RefusedFunc

	mu      sync.Mutex
	buckets map[netip.Addr]bucket // guarded by mu
}

// RefusedFunc is told of each attempt that a Limiter refuses. report is set for at most one refusal a minute of
// each address, so that a lockout cannot flood the log. The function must not use the Limiter.
type RefusedFunc func(addr netip.Addr, report bool)

type bucket struct {
	tokens   float64
	at       time.Time // time of the last update of tokens
	reported time.Time // see RefusedFunc
}

// NewLimiter returns a Limiter for perMinute failures. If perMinute is 0, it returns nil: no limit.
// refused may be nil.
func NewLimiter(perMinute int, clock func() time.Time, refused RefusedFunc) *Limiter {
	if perMinute <= 0 {
		return nil
	}
	return &Limiter{perMinute: float64(perMinute), clock: clock, refused: refused, buckets: map[netip.Addr]bucket{}}
}

// Take counts an attempt, or returns a *LimitedError.
func (l *Limiter) Take(addr netip.Addr) error { return l.spend(addr, 1) }

// Refund removes an attempt from the count, because the login succeeded.
func (l *Limiter) Refund(addr netip.Addr) { _ = l.spend(addr, -1) }

// spend removes tokens from the bucket of an address. Unless it puts one back, it returns a *LimitedError if the
// bucket has no whole token.
func (l *Limiter) spend(addr netip.Addr, tokens float64) error {
	if l == nil {
		return nil
	}
	addr = network(addr)
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock()
	b := bucket{l.level(addr, now), now, l.buckets[addr].reported}
	if b.tokens >= 1 || tokens < 0 {
		b.tokens -= tokens
		l.store(addr, b)
		return nil
	}
	report := now.Sub(b.reported) >= time.Minute
	if report {
		b.reported = now
		l.store(addr, b)
	}
	if l.refused != nil {
		l.refused(addr, report)
	}
	return &LimitedError{RetryAfter: time.Duration((1 - b.tokens) / l.perMinute * float64(time.Minute))}
}

// level returns the number of tokens in the address's bucket. The caller holds mu.
func (l *Limiter) level(addr netip.Addr, now time.Time) float64 {
	b, ok := l.buckets[addr]
	if !ok {
		return l.perMinute
	}
	elapsed := max(0, now.Sub(b.at).Minutes()) // if the clock was set back, add nothing
	return min(l.perMinute, b.tokens+elapsed*l.perMinute)
}

// store saves the bucket, or forgets the address if the bucket is full. The caller holds mu.
func (l *Limiter) store(addr netip.Addr, b bucket) {
	if b.tokens >= l.perMinute {
		delete(l.buckets, addr)
		return
	}
	if _, ok := l.buckets[addr]; !ok && len(l.buckets) >= maxTracked {
		l.evict(b.at)
	}
	l.buckets[addr] = b
}

func (l *Limiter) evict(now time.Time) {
	var victim netip.Addr
	fullest := -1.0
	seen := 0
	for addr := range l.buckets {
		if level := l.level(addr, now); level > fullest {
			victim = addr
			fullest = level
		}
		seen++
		if seen >= evictSample {
			break
		}
	}
	delete(l.buckets, victim)
}

// network returns the part of the address that counts: all of an IPv4 address, or the /64 prefix of an IPv6
// address.
func network(addr netip.Addr) netip.Addr {
	addr = addr.Unmap()
	if addr.Is6() {
		return netip.PrefixFrom(addr, 64).Masked().Addr() // without the zone
	}
	return addr
}
