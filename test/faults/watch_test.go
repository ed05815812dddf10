//go:build unix && long

package faults

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests watches, the Go client's streams of changes to a key or a key prefix, against
// three server processes. A watcher's Position identifies the last change that it delivered, so
// that a new watch can resume after it.
//
// A clustertest.Nemesis injects Count faults drawn at random from its list. A fault's Inject
// function starts the fault and returns the function that ends it, which is called after the time
// For.

// killAll returns a fault that kills all nodes at the same time and then restarts them.
func killAll() clustertest.Fault {
	return clustertest.Fault{Name: "kill all nodes", For: 200 * time.Millisecond,
		Inject: func(_ context.Context, c *clustertest.Cluster, _ *rand.Rand) (func(context.Context) error, error) {
			for _, n := range c.Nodes() {
				n.Kill()
			}
			return func(ctx context.Context) error {
				errs := make([]error, len(c.Nodes()))
				var all sync.WaitGroup
				for i, n := range c.Nodes() {
					all.Go(func() { errs[i] = n.Start(ctx) })
				}
				all.Wait()
				return errors.Join(errs...)
			}, nil
		}}
}

// saveAll returns a fault that makes all nodes write snapshots, so that later restarts recover from
// a snapshot.
func saveAll(cl *client.Client) clustertest.Fault {
	return clustertest.Fault{Name: "snapshot", Inject: func(ctx context.Context, _ *clustertest.Cluster, _ *rand.Rand) (func(context.Context) error, error) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		_ = cl.Snapshot(ctx, client.WithWait()) // a node may be down
		return nil, nil
	}}
}

// Counters are incremented while leaders are killed, restarted and transferred. Each watcher must
// see every value exactly once and in order, including a watcher that keeps reopening from its last
// position.
func TestWatcher_MissesNothingWhileNodesAreKilled(t *testing.T) {
	t.Parallel()
	options := threeNodes
	// Sessions let the client retry an increment after a failover without applying it twice.
	options.Sessions = true
	c := clustertest.Start(t, options)
	cl := c.Client(t)
	seed := cmp.Or(*seedFlag, suite.Seed(t))
	t.Logf("seed %d", seed)

	const counters = 4
	key := func(i int) string { return "counter-" + strconv.Itoa(i) }
	keyWatcher, err := cl.Watch(waitCtx(t), key(0))
	if err != nil {
		t.Fatal(err)
	}
	prefixWatcher, err := cl.WatchPrefix(waitCtx(t), "counter-")
	if err != nil {
		t.Fatal(err)
	}
	var watchers, writers sync.WaitGroup
	watchers.Go(func() { (&counterTracker{t: t, last: map[string]int{}, remaining: 1}).follow(keyWatcher, nil) })
	watchers.Go(func() {
		rng := rand.New(rand.NewPCG(seed, 1))
		all := &counterTracker{t: t, last: map[string]int{}, remaining: counters}
		// After about one change in 50, stop watching and reopen from the last position.
		for w := prefixWatcher; all.follow(w, func() bool { return rng.IntN(50) > 0 }); {
			var err error
			if w, err = cl.WatchPrefix(waitCtx(t), "counter-", client.After(w.Position())); err != nil {
				t.Error(err)
				return
			}
		}
	})

	// When a writer stops, it stores "end N" to tell the watchers that N was the final value.
	stop := make(chan struct{})
	for i := range counters {
		writers.Go(func() {
			last := int64(0)
			for ctx := t.Context(); ; last++ {
				select {
				case <-stop:
					if _, err := cl.Put(ctx, key(i), []byte("end "+strconv.FormatInt(last, 10))); err != nil {
						t.Error(err)
					}
					return
				case <-time.After(time.Millisecond):
				}
				if n, err := cl.Increment(ctx, key(i), 1); err != nil || n != last+1 {
					t.Errorf("Increment(%s) = %d after %d, %v; want consecutive values", key(i), n, last, err)
					return
				}
			}
		})
	}
	nemesis := clustertest.Nemesis{Seed: seed, Count: 8, Faults: []clustertest.Fault{
		clustertest.Kill(clustertest.AnyLeader, 300*time.Millisecond), clustertest.Kill(clustertest.AnyLeader, 300*time.Millisecond),
		clustertest.Transfer(), clustertest.Terminate(clustertest.AnyNode, 300*time.Millisecond), killAll(), saveAll(cl),
	}}
	duration := waitLimit
	if *lasting > 0 {
		nemesis.Count = 0
		duration = *lasting
	}
	ctx, cancel := context.WithTimeout(t.Context(), duration)
	defer cancel()
	if _, err := nemesis.Run(ctx, c); err != nil {
		t.Error(err)
	}
	close(stop)
	writers.Wait()
	c.Event("the writers have finished")
	watchers.Wait()
	c.Event("the watchers have finished")
}

// A counterTracker records the last value that a watcher has seen for each counter.
type counterTracker struct {
	t         *testing.T
	last      map[string]int
	remaining int // counters whose final value has not been seen
}

// follow checks that each change is the next value of its counter. It returns true if it stopped
// because more returned false, and false once all counters have finished or a check has failed.
func (c *counterTracker) follow(w *client.Watcher, more func() bool) (again bool) {
	for change, err := range w.Changes(c.t.Context()) {
		if err != nil {
			c.t.Errorf("Changes() failed: %v", err)
			return false
		}
		last := c.last[change.Key]
		number, isFinal := strings.CutPrefix(string(change.Value), "end ")
		if n, err := strconv.Atoi(number); err != nil || (isFinal && n != last) || (!isFinal && n != last+1) {
			c.t.Errorf("watcher saw %s = %q after %d, want no gaps or duplicates", change.Key, change.Value, last)
			return false
		}
		if isFinal {
			if c.remaining--; c.remaining == 0 {
				return false
			}
			continue
		}
		c.last[change.Key]++
		if more != nil && !more() {
			return true
		}
	}
	return false
}
