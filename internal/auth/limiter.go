package auth

import (
	"fmt"
	"net/netip"
	"sync"
	"time"
)

const (
	// maxTracked is the maximum number of addresses that a Limiter tracks. A full Limiter uses
	// about 1 MiB.
	maxTracked = 8192
	// evictSample is the number of addresses that are sampled to choose one for eviction.
	evictSample = 16
)

// LimitedError is returned when a login is rejected because too many logins from the same address
// have failed.
type LimitedError struct{ RetryAfter time.Duration }

func (e *LimitedError) Error() string {
	return fmt.Sprintf("too many failed logins from this address (auth-failures-per-minute): try again in %s",
		e.RetryAfter.Round(time.Second))
}

// Limiter limits the rate of failed logins from each client address. Each address has a token
// bucket that starts full and refills continuously. IPv6 addresses with the same /64 prefix share a
// bucket, because a single host or household usually controls an entire /64.
//
// Memory use is bounded. Once maxTracked addresses are being tracked, each new address evicts the
// one with the fewest failures in a small sample.
//
// A Limiter is safe for concurrent use. A nil Limiter allows every attempt.
type Limiter struct {
	perMinute float64
	clock     func() time.Time
	onReject  RejectFunc

	mu      sync.Mutex
	buckets map[netip.Addr]bucket // guarded by mu
	queues  map[netip.Addr]*queue // guarded by mu; only for addresses with calls to Try in progress
}

// A queue tracks the calls to Try for one address. It is guarded by Limiter.mu.
type queue struct {
	calls   int // running or waiting
	running int
	turn    sync.Cond // signaled when a call returns
}

// RejectFunc is called for every attempt that a Limiter rejects. report is true at most once a
// minute per address, so that a lockout cannot flood the log. The function runs with the Limiter's
// lock held and must not call the Limiter.
type RejectFunc func(addr netip.Addr, report bool)

// bucket is the token bucket for one address. Each failed login consumes one token.
type bucket struct {
	tokens   float64
	updated  time.Time // when tokens was last updated
	reported time.Time // when RejectFunc was last called with report set
}

// NewLimiter returns a Limiter that allows perMinute failures per address per minute. If perMinute
// is 0, it returns nil, which imposes no limit. onReject may be nil.
func NewLimiter(perMinute int, clock func() time.Time, onReject RejectFunc) *Limiter {
	if perMinute <= 0 {
		return nil
	}
	return &Limiter{
		perMinute: float64(perMinute), clock: clock, onReject: onReject,
		buckets: map[netip.Addr]bucket{}, queues: map[netip.Addr]*queue{},
	}
}

// Take consumes one of addr's tokens. It returns a *LimitedError if none is available.
func (l *Limiter) Take(addr netip.Addr) error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.spend(limiterKey(addr), 1)
}

// Try runs a login from addr and returns its error, consuming a token only if it fails. If addr is
// locked out, Try returns a *LimitedError instead.
//
// No more logins run concurrently than addr has tokens, and the others wait for their outcome. A burst
// of guesses therefore cannot exceed the limit, and a burst of correct logins is never rejected.
func (l *Limiter) Try(addr netip.Addr, login func() error) error {
	if l == nil {
		return login()
	}
	addr = limiterKey(addr)
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.queues[addr]
	if q == nil {
		q = &queue{turn: sync.Cond{L: &l.mu}}
		l.queues[addr] = q
	}
	q.calls++
	defer func() {
		q.calls--
		if q.calls == 0 {
			delete(l.queues, addr)
		}
		q.turn.Signal()
	}()
	for q.running > 0 && l.level(addr, l.clock()) < float64(q.running+1) {
		q.turn.Wait()
	}
	if err := l.spend(addr, 0); err != nil {
		return err
	}
	q.running++
	l.mu.Unlock()
	err := login()
	l.mu.Lock()
	q.running--
	if err != nil {
		_ = l.spend(addr, 1) // the login started with a token to spare
	}
	return err
}

// spend removes the given number of tokens from addr's bucket, or returns a *LimitedError if the
// bucket holds less than one token. Zero checks for a lockout without consuming anything. The caller
// must hold l.mu.
func (l *Limiter) spend(addr netip.Addr, tokens float64) error {
	now := l.clock()
	b := bucket{l.level(addr, now), now, l.buckets[addr].reported}
	if b.tokens >= 1 {
		b.tokens -= tokens
		l.store(addr, b)
		return nil
	}
	report := now.Sub(b.reported) >= time.Minute
	if report {
		b.reported = now
		l.store(addr, b)
	}
	if l.onReject != nil {
		l.onReject(addr, report)
	}
	// The client can retry once the bucket has refilled to one whole token.
	return &LimitedError{RetryAfter: time.Duration((1 - b.tokens) / l.perMinute * float64(time.Minute))}
}

// level returns the number of tokens in addr's bucket at time now. The caller must hold l.mu.
func (l *Limiter) level(addr netip.Addr, now time.Time) float64 {
	b, ok := l.buckets[addr]
	if !ok {
		return l.perMinute
	}
	elapsed := max(0, now.Sub(b.updated).Minutes()) // the clock may have moved backward
	return min(l.perMinute, b.tokens+elapsed*l.perMinute)
}

// store saves addr's bucket. A full bucket is deleted instead, because it is equivalent to an
// untracked address. The caller must hold l.mu.
func (l *Limiter) store(addr netip.Addr, b bucket) {
	if b.tokens >= l.perMinute {
		delete(l.buckets, addr)
		return
	}
	if _, ok := l.buckets[addr]; !ok && len(l.buckets) >= maxTracked {
		l.evict(b.updated)
	}
	l.buckets[addr] = b
}

// evict removes the fullest of evictSample arbitrary buckets. The caller must hold l.mu.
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

// limiterKey returns the key under which an address is tracked: the whole address for IPv4, or the
// /64 prefix for IPv6.
func limiterKey(addr netip.Addr) netip.Addr {
	addr = addr.Unmap()
	if addr.Is6() {
		return netip.PrefixFrom(addr, 64).Masked().Addr() // also strips the zone
	}
	return addr
}
