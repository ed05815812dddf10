//go:build faketime

package world

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/history"
	"github.com/prakashpandey/vegadb/internal/history/redo"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// feed is a workload that replays the history of the cluster, with the writes of all other workloads, on tables
// of its own. These must end with the cluster's data. It also sets keys in all partitions to one value, so that it
// sees a torn transaction: in its tables, and in a client.Feed that begins in the middle of the run.
type feed struct {
	*user
	keys    []string
	source  *client.History
	merger  *history.Merger
	applier *redo.Applier
	tables  map[int]*store.Table
	lost    bool // no node has the next records
	stop    context.CancelFunc
}

func newFeed(w *World) *feed {
	l := &feed{user: w.newUser(featureFeed, 1), applier: redo.NewApplier(types.Table()), tables: map[int]*store.Table{}}
	const keys = 4
	for i := range keys {
		l.keys = append(l.keys, keyBetween("feed", i*ring.Slots/keys, (i+1)*ring.Slots/keys-1))
	}
	var start history.Position
	for number := range w.cfg.Partitions {
		start = append(start, history.Cursor{Partition: number})
		l.tables[number] = store.New(store.Options{Stripes: 1})
	}
	l.source = &client.History{Client: l.client, Wait: time.Second}
	l.merger = history.NewMerger(start)
	return l
}

func (l *feed) run(ctx context.Context) {
	reading, stop := context.WithCancel(context.Background())
	l.stop = stop
	go func() { l.lost = l.ended(reading, history.Follow(reading, l.source, l.merger, l.replay, nil)) }()
	go func() {
		for sleepAbout(reading, l.rng, 500) {
			l.ended(reading, l.readCommands(reading))
		}
	}()
	l.repeat(ctx, func(ctx context.Context) {
		args, value := []string{"mset"}, l.value()
		for _, key := range l.keys {
			args = append(args, key, value)
		}
		l.w.happened("feed: writes " + string(l.send(ctx, l.keys[0], false, args...).Outcome))
	})
}

// ended checks the reason why a reader has ended, and reports whether that is a gap.
func (l *feed) ended(ctx context.Context, err error) (gap bool) {
	w := l.w
	// The last copy of a record can be lost with its disk or node, or be deleted by a wrong clock.
	mayLose := slices.ContainsFunc([]string{kindDisk, kindFull, kindDamage, kindDescriptors}, w.has) ||
		slices.ContainsFunc([]string{featureMembers, featureWiped, featureWrongClock}, w.cfg.uses) || w.skew != skew{}
	switch {
	case ctx.Err() != nil, errors.Is(err, client.ErrClosed):
	case errors.Is(err, client.ErrCompacted) && mayLose:
		w.happened("feed: gaps")
		return true
	default:
		w.fail("a reader of the history ends: %v", err)
	}
	return false
}

// replay applies a transaction to the tables.
func (l *feed) replay(t *history.Transaction) error {
	l.w.happened("feed: transactions")
	for _, part := range t.Parts {
		if err := l.applier.Apply(l.tables[part.Partition], part.Record); err != nil {
			return err
		}
		if part.Split.At != 0 {
			l.split(l.tables[part.Partition], part.Split)
		}
	}
	var values []string
	for _, key := range l.keys {
		value := ""
		for _, table := range l.tables {
			withEntry(table, []byte(key), func(_ *store.Stripe, _ uint64, e *store.Entry) { value = string(e.Value) })
		}
		values = append(values, value)
	}
	if t.Partial || len(slices.Compact(slices.Clone(values))) > 1 {
		return fmt.Errorf("at %v, it has half of a transaction: %q are %q", l.merger.Position(), l.keys, values)
	}
	return nil
}

// withEntry calls f if a table has a key.
func withEntry(t *store.Table, key []byte, f func(s *store.Stripe, h uint64, e *store.Entry)) {
	h := t.Hash(key)
	s := t.Stripe(h)
	s.Lock()
	defer s.Unlock()
	var e store.Entry
	if s.Find(h, key, &e) {
		f(s, h, &e)
	}
}

func keysOf(t *store.Table) (keys [][]byte) {
	image := t.Image()
	defer image.Close()
	for some := image.Next(nil); len(some) > 0; some = image.Next(some[:0]) {
		for i := range some {
			keys = append(keys, bytes.Clone(some[i].Key))
		}
	}
	return keys
}

func (l *feed) split(parent *store.Table, split history.Split) {
	child := store.New(store.Options{Stripes: 1})
	l.tables[split.Into] = child
	for _, key := range keysOf(parent) {
		if ring.Slot(key) < split.At {
			continue
		}
		withEntry(parent, key, func(s *store.Stripe, h uint64, e *store.Entry) {
			to := child.Stripe(0)
			to.Lock()
			to.PutCopy(child.Hash(key), key, e, store.Meta{Version: e.Version, ExpireAt: e.ExpireAt, Kind: e.Kind})
			to.Unlock()
			s.Delete(h, key)
		})
	}
}

// readCommands checks a client.Feed until there is an error. Sometimes it continues from its position, as a
// restarted program does.
func (l *feed) readCommands(ctx context.Context) error {
	seen := map[string]bool{}
	f, err := l.client.Feed(ctx)
	for isPassing(ctx, err) && sleepAbout(ctx, l.rng, 100) {
		f, err = l.client.Feed(ctx)
	}
	for ; err == nil; f, err = l.client.Feed(ctx, client.After(f.Position())) {
		for t, err := range f.Transactions(ctx) {
			if err != nil {
				return err
			}
			own := slices.DeleteFunc(t.Commands, func(c client.Command) bool {
				return len(c.Keys) != 1 || !slices.Contains(l.keys, c.Keys[0])
			})
			if len(own) == 0 {
				continue
			}
			value := string(own[0].Args[2])
			if len(own) != len(l.keys) || seen[value] {
				return fmt.Errorf("it has %d of the writes of %s; a repetition: %v", len(own), value, seen[value])
			}
			seen[value] = true
			if l.rng.IntN(5) == 0 {
				break
			}
		}
	}
	return err
}

// isPassing reports whether the client could not get the topology.
func isPassing(ctx context.Context, err error) bool {
	return ctx.Err() == nil && (errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrTimeout))
}

func (l *feed) check(ctx context.Context) {
	defer l.stop()
	l.w.eventually(ctx, "the replayed history", func() error {
		if l.lost || len(l.w.result.Broken) > 0 {
			return nil
		}
		want, err := scanAll(ctx, l.client, 1000, 0)
		if err == nil {
			err = l.compare(want)
		}
		if err == nil {
			l.w.happened("feed: replays compared")
		}
		return err
	})
}

// compare returns an error unless the tables have the entries of a scan. Keys that may have expired do not count.
func (l *feed) compare(want map[string]client.Entry) (err error) {
	for number := range len(l.tables) {
		table := l.tables[number]
		for _, key := range slices.CompactFunc(keysOf(table), bytes.Equal) {
			withEntry(table, key, func(_ *store.Stripe, _ uint64, e *store.Entry) {
				w, found := want[string(key)]
				value := e.Value
				if e.Kind != store.KindString {
					value = types.Table().Dump(e)
				}
				expiresAt := time.UnixMilli(e.ExpireAt)
				switch {
				case !found && e.ExpireAt != 0 && time.Until(expiresAt) <= l.w.skew.ahead+time.Second:
				case !found || w.Version != e.Version || !bytes.Equal(w.Value, value) ||
					e.ExpireAt != 0 && !w.ExpiresAt.Equal(expiresAt):
					err = fmt.Errorf("it has %q in version %d with %.80q, and the cluster %+v", key, e.Version, value, w)
				default:
					w.Key = "" // compared
					want[string(key)] = w
				}
			})
		}
	}
	for key, e := range want {
		if e.Key != "" && err == nil {
			return fmt.Errorf("it lacks %q, and is at %v", key, l.merger.Position())
		}
	}
	return err
}
