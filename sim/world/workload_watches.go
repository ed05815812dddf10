//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/monoclock"
)

// watches is a workload that tests the Go client's watches under faults. It observes the ledger
// workload, whose writes increment pairs of counters. One watcher follows a single counter by key,
// and another follows all counters by prefix. Each watcher must see every increment exactly once
// and in order.
type watches struct {
	ledger   *ledger
	watchers []*watcher
	stop     context.CancelFunc
}

// A watcher follows one key or prefix, and tracks the values that its changes imply.
type watcher struct {
	*user
	key string
	// pairs lists the watched pairs. A watch by key covers only the first key of its pair.
	pairs    []pair
	watch    func(context.Context, string, ...client.Option) (*client.Watcher, error)
	initial  map[string]client.Entry // entries read just after the watch was established
	values   map[string]int64        // current values, according to the changes seen
	versions map[string]uint64       // version of each key's last change
}

// run starts the watchers. They ignore the caller's context and keep running until check stops
// them, because they must catch up with the last writes.
func (l *watches) run(context.Context) {
	ctx, stop := context.WithCancel(context.Background())
	keyUser := l.ledger.w.newUser("watches", 1)
	prefixUser := l.ledger.w.newUser("watches", 2)
	pairs := l.ledger.pairs[:]
	l.stop = stop
	l.watchers = []*watcher{
		{user: keyUser, key: pairs[0].keys[0], pairs: pairs[:1], watch: keyUser.client.Watch},
		{user: prefixUser, key: pairPrefix, pairs: pairs, watch: prefixUser.client.WatchPrefix},
	}
	for _, f := range l.watchers {
		go func() {
			for sleepAbout(ctx, f.rng, 100) {
				watch, err := f.begin(ctx)
				f.w.log.Debug("WATCH", "key", f.key, "err", err)
				if err == nil {
					f.checkError(ctx, f.follow(ctx, watch))
				}
			}
		}()
	}
}

// begin starts the watch and then reads the initial values, in the order that docs/watch.md
// recommends.
func (f *watcher) begin(ctx context.Context) (*client.Watcher, error) {
	f.initial = map[string]client.Entry{}
	f.values = map[string]int64{}
	f.versions = map[string]uint64{}
	watch, err := f.watch(ctx, f.key)
	if err != nil {
		return nil, err
	}
	for _, p := range f.pairs {
		for _, key := range p.keys {
			e, err := f.client.GetEntry(ctx, key, client.WithConsistency(client.Linearizable))
			if err != nil && !errors.Is(err, client.ErrNotFound) {
				return nil, err
			}
			f.initial[key] = e
			f.values[key] = counterValue(e.Value)
		}
	}
	return watch, nil
}

// follow checks changes until an error occurs. It occasionally resumes from its position with a new
// watch, as a restarted application would.
func (f *watcher) follow(ctx context.Context, watch *client.Watcher) error {
	for {
		for c, err := range watch.Changes(ctx) {
			if err != nil {
				return err
			}
			f.checkChange(c)
			if f.rng.IntN(20) == 0 {
				break
			}
		}
		sleepAbout(ctx, f.rng, 200)
		if next, err := f.watch(ctx, f.key, client.After(watch.Position())); err == nil {
			watch = next
		}
	}
}

// checkChange verifies that c is newer than the key's previous change and increments the counter by
// exactly one. It then records the new value.
func (f *watcher) checkChange(c client.Change) {
	f.w.countEvent("watches: changes")
	if c.Version <= f.versions[c.Key] {
		f.w.fail("the watch on %s reported version %d of %s after version %d",
			f.key, c.Version, c.Key, f.versions[c.Key])
	}
	f.versions[c.Key] = c.Version
	// Skip changes that the initial read already reflects.
	if c.Version <= f.initial[c.Key].Version {
		return
	}
	if last := f.values[c.Key]; counterValue(c.Previous.Value) != last || counterValue(c.Value) != last+1 {
		f.w.fail("the watch on %s reported that %s was %v from %q to %q, but its last reported value was %d",
			f.key, c.Key, c.Type, c.Previous.Value, c.Value, last)
	}
	f.values[c.Key] = counterValue(c.Value)
}

// checkError checks the error that stopped a watch, and fails the run if the error is unexpected.
// The cluster may discard old changes only if it has not heard from the watcher for watchRetention,
// or if a clock was so wrong that the log time has to step back.
func (f *watcher) checkError(ctx context.Context, err error) {
	const watchRetention = 9 * time.Minute // ten minutes after a renewal, which happens once per minute
	mayDiscard := f.w.longestOutage > watchRetention || f.w.skew.total().Milliseconds() > monoclock.Tolerance
	switch {
	case ctx.Err() != nil, errors.Is(err, client.ErrClosed):
	case errors.Is(err, client.ErrCompacted) && mayDiscard:
		f.w.countEvent("watches: restarted")
	default:
		f.w.fail("the watch on %s stopped: %v", f.key, err)
	}
}

// check waits until each watcher has caught up with the counters' final values, and then stops the
// watchers.
func (l *watches) check(ctx context.Context) {
	defer l.stop()
	for _, f := range l.watchers {
		for i := range f.pairs {
			p := &f.pairs[i]
			f.w.eventually(ctx, "the watch on "+f.key, func() error {
				want, err := l.ledger.readPair(ctx, p)
				if got := f.values[p.keys[0]]; got != want || err != nil {
					return errors.Join(fmt.Errorf("the watch reported %d for %s, want %d",
						got, p.keys[0], p.lowerBound()),
						err)
				}
				return nil
			})
		}
	}
}
