package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file checks that every feature works again after a fault. The checks use clients that are
// created once, before the first fault, and that are mostly idle while a fault lasts. See
// features.go for the features.

const (
	// recoveryLimit is how soon every feature must work after a fault has been healed. The simulator
	// enforces 6 to 12 seconds, but a lock may first have to expire, and the machine may be busy.
	recoveryLimit = 30 * time.Second
	// probePause is the pause before a probe or its client tries again.
	probePause = 200 * time.Millisecond
)

// A probe checks one feature on one client.
type probe struct {
	feature string // the row in the table of recovery times
	client  string
	// prove returns nil once the feature has worked, and otherwise keeps trying until ctx is done.
	// Rounds are numbered from 1, and each call has a higher round than the previous one.
	prove func(ctx context.Context, round int64) error
}

// persist calls try until it succeeds, and returns the last error if ctx is done first.
func persist(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil || !timeutil.Sleep(ctx, probePause) {
			return err
		}
	}
}

// An inbox records what a waiting client, such as a worker or a subscriber, has received. Probes
// send the number of their round.
type inbox struct {
	round   atomic.Int64          // the last round that was received
	lastErr atomic.Pointer[error] // the client's last error in this round, to explain a failure
}

// keepReceiving calls next until ctx is done. Like an application, it carries on after an error.
func (in *inbox) keepReceiving(ctx context.Context, next func() (round int64, err error)) {
	for ctx.Err() == nil {
		round, err := next()
		if err != nil {
			in.lastErr.Store(&err)
			timeutil.Sleep(ctx, probePause)
			continue
		}
		in.round.Store(round)
		in.lastErr.Store(nil)
	}
}

// check returns an error unless the round has been received.
func (in *inbox) check(round int64) error {
	if in.round.Load() == round {
		return nil
	}
	if err := in.lastErr.Load(); err != nil {
		return fmt.Errorf("nothing was received, and the client's last error was: %w", *err)
	}
	return errors.New("nothing was received")
}

// deliver calls send until it is acknowledged, and then waits for the round to arrive. It does not
// send again, so it fails if an acknowledged job or change is lost.
func (in *inbox) deliver(ctx context.Context, round int64, send func() error) error {
	if err := persist(ctx, send); err != nil {
		return fmt.Errorf("sending: %w", err)
	}
	return clustertest.Poll(ctx, func() error { return in.check(round) })
}

// broadcast is like deliver, but keeps sending, because a subscriber that is reconnecting may miss
// messages.
func (in *inbox) broadcast(ctx context.Context, round int64, send func() error) error {
	return persist(ctx, func() error {
		if in.check(round) == nil {
			return nil
		}
		return errors.Join(send(), in.check(round))
	})
}

// recoveryTimes holds, for each feature, how long its slowest client needed after each outage.
type recoveryTimes map[string][]time.Duration

// checkFeatures runs all probes concurrently, and records a failure for each one that does not
// succeed within recoveryLimit. It returns how long the slowest probe of each feature took.
func (r *run) checkFeatures(ctx context.Context, when string) map[string]time.Duration {
	r.round++
	began := time.Now()
	limited, cancel := context.WithTimeout(ctx, recoveryLimit)
	defer cancel()
	took := make([]time.Duration, len(r.probes))
	var probes sync.WaitGroup
	for i, p := range r.probes {
		probes.Go(func() {
			err := p.prove(limited, r.round)
			took[i] = time.Since(began).Round(100 * time.Millisecond)
			if err == nil && took[i] > recoveryLimit {
				err = fmt.Errorf("it took %v", took[i])
			}
			if err == nil {
				r.counts.add("feature checks", 1)
			} else if ctx.Err() == nil {
				r.check(fmt.Errorf("%s (%s) did not work within %v %s: %w",
					p.feature, p.client, recoveryLimit, when, err))
			}
		})
	}
	probes.Wait()
	slowest := map[string]time.Duration{}
	for i, p := range r.probes {
		slowest[p.feature] = max(slowest[p.feature], took[i])
	}
	last := slices.Index(took, slices.Max(took))
	log.Printf("%s, the slowest of %d feature checks took %v: %s (%s)",
		when, len(took), took[last], r.probes[last].feature, r.probes[last].client)
	return slowest
}

func (t recoveryTimes) print(out io.Writer) {
	fmt.Fprintf(out, "%-42s %8s %8s %8s\n", "seconds to recover", "outages", "median", "maximum")
	for _, feature := range slices.Sorted(maps.Keys(t)) {
		times := t[feature]
		fmt.Fprintf(out, "%-42s %8d %8.1f %8.1f\n",
			feature, len(times), median(times).Seconds(), slices.Max(times).Seconds())
	}
}
