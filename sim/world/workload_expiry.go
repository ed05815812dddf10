//go:build simulated

package world

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/client"
)

// expiry is a workload that checks when entries expire. An entry must be visible until the clock of
// at least one node has reached its expiry time, and must be invisible once all clocks have reached
// it. In addition, once a write has found the entry to be expired according to log time (the
// timestamps in the replicated log), the entry must never reappear.
type expiry struct {
	*user
	entries []*expiring
}

type expiring struct {
	key  string
	at   time.Time
	gone bool // whether a write has found it expired
}

// skew holds the largest errors observed so far on any wall clock, in each direction.
type skew struct{ ahead, behind time.Duration }

// total returns an upper bound on the difference between any two readings taken at the same time.
func (s skew) total() time.Duration { return s.ahead + s.behind }

// observe records a reading of a wall clock, and returns it unchanged.
func (s *skew) observe(wall time.Time) time.Time {
	ahead := time.Until(wall).Truncate(time.Millisecond)
	s.ahead = max(s.ahead, ahead)
	s.behind = max(s.behind, -ahead)
	return wall
}

// run repeatedly creates an entry or checks one of the eight newest, until ctx is done.
func (l *expiry) run(ctx context.Context) {
	l.repeat(ctx, func(ctx context.Context) {
		if len(l.entries) == 0 || l.rng.IntN(3) == 0 {
			l.put(ctx)
			return
		}
		recent := l.entries[max(0, len(l.entries)-8):]
		_ = l.checkEntry(ctx, pick(l.rng, recent), l.rng.IntN(2) == 0) // may fail during faults
	})
}

func (l *expiry) put(ctx context.Context) {
	ttl := l.upTo(pick(l.rng, []time.Duration{2 * time.Second, 2 * time.Second, time.Hour}))
	e := &expiring{key: "expiring-" + l.value(), at: time.Now().Add(ttl).Truncate(time.Millisecond)}
	if _, err := l.client.Put(ctx, e.key, nil, client.WithExpireAt(e.at)); err == nil {
		l.entries = append(l.entries, e)
	}
}

// checkEntry reads or conditionally writes e, and checks that its presence or absence is consistent
// with its expiry time. The simulator knows the true time, and l.w.skew bounds the error of the
// nodes' clocks. For example, if a clock has been up to 2 s ahead and none has been behind, the
// entry may disappear up to 2 s early, but must not be found late. A violation fails the run,
// whereas a returned error only means that the request failed.
func (l *expiry) checkEntry(ctx context.Context, e *expiring, write bool) (err error) {
	const rounding = 3 * time.Millisecond
	began := time.Now()
	if write {
		_, err = l.client.Put(ctx, e.key, []byte(l.value()), client.IfPresent(), client.KeepTTL())
	} else {
		_, err = l.client.Get(ctx, e.key, client.WithConsistency(client.Linearizable))
	}
	switch {
	case err == nil:
		l.w.countEvent("expiry: found")
		if late := began.Sub(e.at); e.gone || late > l.w.skew.behind+rounding {
			l.w.fail("%s still exists %v after its expiry (clocks were at most %v behind; already expired "+
				"for a write: %v)",
				e.key, late, l.w.skew.behind, e.gone)
		}
	case errors.Is(err, client.ErrNotFound), errors.Is(err, client.ErrConditionFailed):
		l.w.countEvent("expiry: gone")
		e.gone = e.gone || write
		if early := time.Until(e.at); early > l.w.skew.ahead+rounding {
			l.w.fail("%s is missing %v before its expiry (clocks were at most %v ahead)",
				e.key, early, l.w.skew.ahead)
		}
	default:
		return err
	}
	return nil
}

func (l *expiry) check(ctx context.Context) {
	for _, e := range l.entries {
		l.w.eventually(ctx, "reading "+e.key, func() error { return l.checkEntry(ctx, e, false) })
	}
}
