//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// feed is a simulated workload that detects torn transactions in the change log, which is the
// cluster's record of committed writes. Each partition logs its own part of a transaction, so a
// reader must merge the parts correctly.
//
// The workload uses MSET to set four keys, one in each quarter of the slot range, to the same
// unique value. It checks that the keys always change together in two readers: the replay workload,
// which applies the whole change log to its own tables and calls compareKeys after each
// transaction, and a client.Feed (the public API for the change log) that starts in the middle of
// the run.
type feed struct {
	*user
	keys   []string
	replay *replay
	stop   context.CancelFunc
}

func newFeed(r *replay) *feed {
	l := &feed{user: r.w.newUser(featureFeed, 1), replay: r}
	const keys = 4
	for i := range keys {
		l.keys = append(l.keys, keyBetween("feed", i*ring.Slots/keys, (i+1)*ring.Slots/keys-1))
	}
	r.afterEach = l.compareKeys
	return l
}

// run sends MSETs until ctx is done. The reader outlives ctx, and runs until check stops it.
// readerEnded fails the run if the reader stops with an error that the injected faults cannot
// explain.
func (l *feed) run(ctx context.Context) {
	reading, stop := context.WithCancel(context.Background())
	l.stop = stop
	go func() {
		for sleepAbout(reading, l.rng, 500) {
			l.w.readerEnded(reading, l.readCommands(reading))
		}
	}()
	l.repeat(ctx, func(ctx context.Context) {
		args := []string{"mset"}
		value := l.value()
		for _, key := range l.keys {
			args = append(args, key, value)
		}
		l.w.countEvent("feed: writes " + string(l.send(ctx, l.keys[0], false, args...).Outcome))
	})
}

// compareKeys returns an error unless all keys have the same value in the replayed change log.
func (l *feed) compareKeys() error {
	var values []string
	for _, key := range l.keys {
		values = append(values, l.replay.find(key))
	}
	if len(slices.Compact(slices.Clone(values))) > 1 {
		return fmt.Errorf("at %v, the change log contains half of a transaction: %q are %q",
			l.replay.merger.Position(), l.keys, values)
	}
	return nil
}

// readCommands reads and checks a client.Feed until an error occurs. It occasionally reopens the
// feed at its current position, as a restarted application would.
func (l *feed) readCommands(ctx context.Context) error {
	seen := map[string]bool{}
	f, err := l.client.Feed(ctx)
	for isTransient(ctx, err) && sleepAbout(ctx, l.rng, 100) {
		f, err = l.client.Feed(ctx)
	}
	for ; err == nil; f, err = l.client.Feed(ctx, client.After(f.Position())) {
		for t, err := range f.Transactions(ctx) {
			if err != nil {
				return err
			}
			writes := l.countWrites(t.Commands)
			for _, value := range slices.Sorted(maps.Keys(writes)) {
				if writes[value] != len(l.keys) || seen[value] {
					return fmt.Errorf("a transaction in the feed contains %d of the writes of %s (duplicate: %v)",
						writes[value], value, seen[value])
				}
				seen[value] = true
			}
			if len(writes) > 0 && l.rng.IntN(5) == 0 {
				break
			}
		}
	}
	return err
}

// countWrites counts the writes to the workload's keys, grouped by value. One transaction can
// contain several values, because a batch of jobs may include an earlier MSET whose client has
// timed out.
func (l *feed) countWrites(commands []client.FeedCommand) map[string]int {
	writes := map[string]int{}
	for _, c := range commands {
		if len(c.Keys) == 1 && slices.Contains(l.keys, c.Keys[0]) {
			writes[string(c.Args[2])]++
		}
	}
	return writes
}

// isTransient reports whether err means that the client could not fetch the topology, so that
// retrying may help.
func isTransient(ctx context.Context, err error) bool {
	return ctx.Err() == nil && (errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrTimeout))
}

func (l *feed) check(context.Context) { l.stop() }
